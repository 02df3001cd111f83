package otlp

import "google.golang.org/protobuf/encoding/protowire"

// field is one occurrence of a field in a message.
type field struct {
	number protowire.Number
	wire   protowire.Type
	scalar uint64
	bytes  []byte
}

// next reads the first field of a message that is not empty, and returns the rest. After damage, it returns nothing
// and the field has the number 0.
func (w *writer) next(message []byte, f *field) (rest []byte) {
	if len(message) >= 2 && message[0]&0x87 == byte(protowire.BytesType) && message[0] > 7 && message[1] < 0x80 {
		if end := 2 + int(message[1]); end <= len(message) { // most fields are short strings and messages
			f.number, f.wire, f.bytes = protowire.Number(message[0]>>3), protowire.BytesType, message[2:end]
			return message[end:]
		}
	}
	var size int
	if f.number, f.wire, size = protowire.ConsumeTag(message); size > 0 {
		message = message[size:]
		size = f.readValue(message)
	}
	if size < 0 {
		w.fail(damaged("%v", protowire.ParseError(size)))
		f.number = 0
		return nil
	}
	return message[size:]
}

// cutShort is an inlined next for a message that begins with a string or a message of less than 128 bytes in the field
// with a number below 16. Most of a request consists of these. Otherwise it returns nil and the message.
func cutShort(message []byte, number byte) (value, rest []byte) {
	tag := number<<3 | byte(protowire.BytesType)
	if len(message) < 2 || message[0] != tag || int(message[1]) > min(0x7F, len(message)-2) {
		return nil, message
	}
	end := 2 + int(message[1])
	return message[2:end], message[end:]
}

// readValue reads a value of the type f.wire, and returns its size or a negative error code of protowire.
func (f *field) readValue(b []byte) (size int) {
	switch f.wire {
	case protowire.BytesType:
		f.bytes, size = protowire.ConsumeBytes(b)
	case protowire.VarintType:
		f.scalar, size = protowire.ConsumeVarint(b)
	case protowire.Fixed64Type:
		f.scalar, size = protowire.ConsumeFixed64(b)
	case protowire.Fixed32Type:
		var narrow uint32
		narrow, size = protowire.ConsumeFixed32(b)
		f.scalar = uint64(narrow)
	default:
		size = protowire.ConsumeFieldValue(f.number, f.wire, b)
	}
	return size
}

// fields are the known fields of a message, by number. If a singular field occurs twice, the last value counts.
type fields struct {
	present uint32
	scalars [maxField]uint64
	// bytes has, for a repeated field, the part of the message from its first to its last occurrence.
	bytes [maxField][]byte
}

func (m *fields) has(number protowire.Number) bool { return m.present&(1<<number) != 0 }

// parse fills m, which has to be zero.
func (w *writer) parse(l *layout, message []byte, m *fields) {
	var f field
	for rest := message; len(rest) > 0; {
		begin := len(message) - len(rest)
		rest = w.next(rest, &f)
		if f.number >= maxField || l.byNumber[f.number] == nil {
			continue
		}
		c := l.byNumber[f.number]
		switch {
		case f.wire != c.wire && !(c.repeated && f.wire == protowire.BytesType):
			w.fail(damaged("the field %s has the wrong type; is this the path of its signal?", c.key[1:len(c.key)-1]))
			return
		case c.repeated:
			if !m.has(f.number) {
				m.scalars[f.number] = uint64(begin)
			}
			m.bytes[f.number] = message[m.scalars[f.number] : len(message)-len(rest)]
		case f.wire == protowire.BytesType:
			m.bytes[f.number] = f.bytes
		default:
			m.scalars[f.number] = f.scalar
		}
		m.present |= 1 << f.number
	}
}
