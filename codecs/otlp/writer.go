package otlp

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// maxDepth limits the nesting of attribute values and bodies, so that queries can read every record.
const maxDepth = 100

// writer appends the fields of messages as JSON. Its methods may append anything once err or unfit is set.
type writer struct {
	limit    int    // of a record, in bytes
	tooLarge string // the reason for a record over the limit
	err      error  // ends the request
	unfit    string // why the current item, or what it shares with others, cannot be a record
	service  []byte // the attribute service.name of the last resource, if it is a string

	// The last time that was written, without its fraction. The times of a request are close to each other.
	second     uint64
	secondText []byte
}

func (w *writer) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// stops reports whether there is no point in adding more bytes to out. A few bytes of a request can give many of JSON.
func (w *writer) stops(out []byte, more int) bool {
	if len(out)+more > w.limit && w.unfit == "" {
		w.unfit = w.tooLarge
	}
	return w.err != nil || w.unfit != ""
}

// message is members for a message that has not been parsed.
func (w *writer) message(out []byte, l *layout, message []byte) []byte {
	var m fields
	w.parse(l, message, &m)
	return w.members(out, l, &m)
}

// members appends the members for a message, each after a comma.
func (w *writer) members(out []byte, l *layout, m *fields) []byte {
	for _, c := range l.columns {
		switch {
		case c.role == inlined:
			out = w.message(out, c.message, m.bytes[c.number])
		case !m.has(c.number):
			out = append(out, c.absent...)
		case c.role == attributes:
			out = w.attributes(append(out, c.key...), m.bytes[c.number], c.number, 0, c.key == `,"resource":`)
		case c.repeated:
			out = w.list(append(out, c.key...), c, m.bytes[c.number])
		default:
			out = w.value(append(out, c.key...), c, m.scalars[c.number], m.bytes[c.number])
		}
	}
	if l.values != 0 && m.present&l.values == 0 {
		out = append(out, `,"value":null`...)
	}
	return out
}

// enclose replaces the comma at start, before the first member or element, by open, and appends end.
func enclose(out []byte, start int, open, end byte) []byte {
	if len(out) == start {
		return append(out, open, end)
	}
	out[start] = open
	return append(out, end)
}

// list appends the occurrences of a repeated field in a part of a message. Numbers may be packed or not.
func (w *writer) list(out []byte, c *column, part []byte) []byte {
	start := len(out)
	var f field
	for len(part) > 0 && !w.stops(out, 0) {
		part = w.next(part, &f)
		if f.number != c.number {
			continue
		}
		if f.wire == c.wire {
			out = w.value(append(out, ','), c, f.scalar, f.bytes)
			continue
		}
		for packed, element := f.bytes, (field{wire: c.wire}); len(packed) > 0 && !w.stops(out, 0); {
			size := element.readValue(packed)
			if size < 0 {
				w.fail(damaged("%v", protowire.ParseError(size)))
				break
			}
			out, packed = w.value(append(out, ','), c, element.scalar, nil), packed[size:]
		}
	}
	return enclose(out, start, '[', ']')
}

func (w *writer) value(out []byte, c *column, scalar uint64, b []byte) []byte {
	switch c.role {
	case timestamp:
		return w.time(out, scalar)
	case identifier:
		return w.id(out, c, b)
	case anyValue:
		return w.anyValue(out, b, 0)
	}
	switch c.kind {
	case protoreflect.StringKind:
		return w.text(out, b)
	case protoreflect.BytesKind:
		return w.base64(out, b)
	case protoreflect.MessageKind:
		return enclose(w.message(out, c.message, b), len(out), '{', '}')
	case protoreflect.BoolKind:
		return strconv.AppendBool(out, scalar != 0)
	case protoreflect.DoubleKind:
		return appendFloat(out, math.Float64frombits(scalar))
	case protoreflect.EnumKind:
		if scalar < uint64(len(c.names)) {
			return append(out, c.names[scalar]...)
		}
		if c.names != nil { // of a later version of the protocol
			return fmt.Appendf(out, `"%d"`, int32(scalar))
		}
		return strconv.AppendInt(out, int64(int32(scalar)), 10)
	case protoreflect.Sint32Kind:
		return strconv.AppendInt(out, protowire.DecodeZigZag(scalar&math.MaxUint32), 10)
	case protoreflect.Sfixed64Kind, protoreflect.Int64Kind, protoreflect.Int32Kind:
		return strconv.AppendInt(out, int64(scalar), 10)
	}
	return strconv.AppendUint(out, scalar, 10)
}

// text appends a string. Bytes that are not UTF-8 are replaced, which loses less than refusing the request would.
func (w *writer) text(out, text []byte) []byte {
	if w.stops(out, len(text)) {
		return out
	}
	return codecs.AppendJSONText(out, text)
}

func (w *writer) base64(out, b []byte) []byte {
	if w.stops(out, len(b)) {
		return out
	}
	return append(base64.StdEncoding.AppendEncode(append(out, '"'), b), '"')
}

// id appends an ID. One that is empty or all zeros stands for none.
func (w *writer) id(out []byte, c *column, id []byte) []byte {
	var none [16]byte
	switch {
	case len(id) == 0 || bytes.Equal(id, none[:c.size]):
		return append(out, "null"...)
	case len(id) == c.size:
		return append(hex.AppendEncode(append(out, '"'), id), '"')
	case w.unfit == "":
		w.unfit = fmt.Sprintf("its %s has %d bytes instead of %d", c.key[2:len(c.key)-2], len(id), c.size)
	}
	return out
}

// time appends a time in RFC 3339 with nine decimals, and null for 0.
func (w *writer) time(out []byte, ns uint64) []byte {
	if ns == 0 {
		return append(out, "null"...)
	}
	if second := ns / 1e9; second != w.second || w.secondText == nil {
		w.second, w.secondText = second, time.Unix(int64(second), 0).UTC().AppendFormat(w.secondText[:0], time.RFC3339)
	}
	out = append(append(out, '"'), w.secondText[:len(w.secondText)-len("Z")]...)
	point := len(out)
	out = strconv.AppendUint(out, 1e9+ns%1e9, 10) // the point replaces the leading 1
	out[point] = '.'
	return append(out, `Z"`...)
}

// appendFloat appends a float so that readers do not take it for an integer. NaN and the infinities become strings.
func appendFloat(out []byte, f float64) []byte {
	if name := codecs.FloatName(f); name != "" {
		return codecs.AppendJSONString(out, name)
	}
	start := len(out)
	if out = codecs.AppendJSON(out, codecs.FloatValue(f)); !bytes.ContainsAny(out[start:], ".e") {
		out = append(out, ".0"...)
	}
	return out
}

// attributes appends as an object the messages KeyValue that have a number in a part of a message.
func (w *writer) attributes(out, part []byte, number protowire.Number, depth int, ofResource bool) []byte {
	start := len(out)
	var f field
	for len(part) > 0 && !w.stops(out, 0) {
		part = w.next(part, &f)
		if f.number != number || f.wire != protowire.BytesType {
			continue
		}
		key, pair := cutShort(f.bytes, 1)
		value, pair := cutShort(pair, 2)
		for len(pair) > 0 {
			pair = w.next(pair, &f)
			switch {
			case f.wire != protowire.BytesType:
			case f.number == 1:
				key = f.bytes
			case f.number == 2:
				value = f.bytes
			}
		}
		out = append(w.text(append(out, ','), key), ':')
		begin := len(out)
		out = w.anyValue(out, value, depth)
		if ofResource && string(key) == "service.name" && bytes.HasPrefix(out[begin:], []byte{'"'}) {
			w.service = append(w.service[:0], out[begin:]...)
		}
	}
	return enclose(out, start, '{', '}')
}

// The fields of the message AnyValue.
const (
	stringValue protowire.Number = 1 + iota
	boolValue
	intValue
	doubleValue
	arrayValue
	listValue
	bytesValue
)

var anyValueWires = [...]protowire.Type{
	stringValue: protowire.BytesType, boolValue: protowire.VarintType, intValue: protowire.VarintType,
	doubleValue: protowire.Fixed64Type, arrayValue: protowire.BytesType, listValue: protowire.BytesType,
	bytesValue: protowire.BytesType,
}

func (w *writer) anyValue(out, message []byte, depth int) []byte {
	if depth > maxDepth && w.unfit == "" {
		w.unfit = fmt.Sprintf("it has a value that is nested more than %d deep", maxDepth)
		return out
	}
	if text, rest := cutShort(message, byte(stringValue)); text != nil && len(rest) == 0 {
		return w.text(out, text)
	}
	var v, f field
	for len(message) > 0 {
		message = w.next(message, &f)
		if f.number <= bytesValue && f.wire == anyValueWires[f.number] {
			v = f
		}
	}
	switch v.number {
	case stringValue:
		return w.text(out, v.bytes)
	case boolValue:
		return strconv.AppendBool(out, v.scalar != 0)
	case intValue:
		return strconv.AppendInt(out, int64(v.scalar), 10)
	case doubleValue:
		return appendFloat(out, math.Float64frombits(v.scalar))
	case bytesValue:
		return w.base64(out, v.bytes)
	case listValue:
		return w.attributes(out, v.bytes, 1, depth+1, false)
	case arrayValue:
		start := len(out)
		for elements := v.bytes; len(elements) > 0 && !w.stops(out, 0); {
			elements = w.next(elements, &f)
			if f.number == 1 && f.wire == protowire.BytesType {
				out = w.anyValue(append(out, ','), f.bytes, depth+1)
			}
		}
		return enclose(out, start, '[', ']')
	}
	return append(out, "null"...)
}
