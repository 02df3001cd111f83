package log

import "encoding/binary"

// Attributes are what the producer of a record said about it besides key, value and headers. They are flags u8, then,
// each if its flag is set, the producer's timestamp in ms as a varint, and the number of headers whose value is null as
// a uvarint with the position of each. nil for none.
//
// A record has them as its first header, which has no name; other headers have one, or come later. So they are read and
// written wherever headers are.
type Attributes []byte

const (
	flagTimestamp = 1 << iota
	flagEmptyValue
	flagNullHeaders
)

// Origin is the decoded form of Attributes.
type Origin struct {
	TimestampMs int64 // by the producer's clock; -1 = it gave none
	// EmptyValue says that the record has a value of no bytes. Otherwise a value of no bytes is null: in a table it
	// deletes the key.
	EmptyValue  bool
	NullHeaders []int // positions of the headers whose value is null, ascending
}

// AppendAttributes appends encoded attributes to dst.
func AppendAttributes(dst []byte, o Origin) Attributes {
	flags := len(dst)
	dst = append(dst, 0)
	if o.TimestampMs >= 0 {
		dst[flags] |= flagTimestamp
		dst = binary.AppendUvarint(dst, uint64(o.TimestampMs))
	}
	if o.EmptyValue {
		dst[flags] |= flagEmptyValue
	}
	if len(o.NullHeaders) > 0 {
		dst[flags] |= flagNullHeaders
		dst = binary.AppendUvarint(dst, uint64(len(o.NullHeaders)))
		for _, position := range o.NullHeaders {
			dst = binary.AppendUvarint(dst, uint64(position))
		}
	}
	return dst
}

// Origin decodes the attributes. Attributes that no producer's record has, because their bytes came as an ordinary
// header without a name, decode to something without a meaning, never to an error.
func (a Attributes) Origin() Origin {
	o := Origin{TimestampMs: -1}
	if len(a) == 0 {
		return o
	}
	flags, rest := a[0], []byte(a[1:])
	next := func() int64 {
		n, after, _ := splitUvarint(rest)
		rest = after
		return int64(n)
	}
	if flags&flagTimestamp != 0 {
		o.TimestampMs = max(next(), -1)
	}
	o.EmptyValue = flags&flagEmptyValue != 0
	if flags&flagNullHeaders != 0 {
		for range min(next(), int64(len(rest))) {
			o.NullHeaders = append(o.NullHeaders, int(next()))
		}
	}
	return o
}

// LackTimestamp reports whether there are attributes, but no timestamp of the producer among them.
func (a Attributes) LackTimestamp() bool { return len(a) > 0 && a[0]&flagTimestamp == 0 }

// TimestampMs returns the producer's timestamp, or otherwise that of the append.
func (r *Record) TimestampMs() int64 {
	if len(r.Attributes) > 1 && r.Attributes[0]&flagTimestamp != 0 {
		if ms, _, ok := splitUvarint(r.Attributes[1:]); ok {
			return int64(ms)
		}
	}
	return r.TimeMs
}

// TimestampMs returns the producer's timestamp from the headers that a Cursor returns; ok is false if it gave none.
func (h Headers) TimestampMs() (ms int64, ok bool) {
	attributes, _ := h.splitAttributes()
	r := Record{TimeMs: -1, Attributes: attributes}
	ms = r.TimestampMs()
	return ms, ms >= 0
}

// AllHeaders returns the headers as a Cursor returns them, with the attributes.
func (r *Record) AllHeaders() Headers {
	if len(r.Attributes) == 0 {
		return r.Headers
	}
	all := appendPrefix(make([]byte, 0, attributesPrefix+len(r.Attributes)+len(r.Headers)), r.Attributes)
	return append(append(all, r.Attributes...), r.Headers...)
}

// attributesPrefix is the most bytes that stand in front of attributes: an empty name, and their length.
const attributesPrefix = 1 + binary.MaxVarintLen64

func appendPrefix(dst []byte, a Attributes) []byte {
	return binary.AppendUvarint(append(dst, 0), uint64(len(a)))
}

// Null reports whether the record has no value. Such a record deletes its key from a table.
func (r *Record) Null() bool {
	return len(r.Value) == 0 && (len(r.Attributes) == 0 || r.Attributes[0]&flagEmptyValue == 0)
}

// splitAttributes separates the attributes of a record from its headers.
func (h Headers) splitAttributes() (Attributes, Headers) {
	if len(h) == 0 || h[0] != 0 {
		return nil, h
	}
	attributes, rest, ok := splitBytes(h[1:])
	if !ok {
		return nil, h
	}
	if len(rest) == 0 {
		rest = nil
	}
	return attributes, rest
}
