package protocodec

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// bits returns a number, boolean or enum value in its encoded form.
func (f *field) bits(v datum.Datum) (uint64, *codecs.MemberError) {
	switch f.kind {
	case protoreflect.BoolKind:
		if v.Value.Kind == codecs.Bool {
			return v.Value.Num, nil
		}
		return 0, misplaced(v, "bool")
	case protoreflect.EnumKind:
		return f.enum.bits(v)
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return f.floatBits(v)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return f.unsignedBits(v)
	}
	i, err := f.integer(v)
	if err != nil {
		return 0, err
	}
	switch f.kind {
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		if i != int64(int32(i)) {
			return 0, wrong("%d is out of the range of %s", i, f.kind).AsOutOfRange()
		}
	}
	switch f.kind {
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		return protowire.EncodeZigZag(i), nil
	case protoreflect.Sfixed32Kind:
		return uint64(uint32(i)), nil
	}
	return uint64(i), nil
}

// unquoted returns the number in a string, and any other value as it is.
func unquoted(v datum.Datum) datum.Datum {
	if v.Value.Kind != codecs.String {
		return v
	}
	if number, ok := codecs.ParseNumber(v.Value.Str); ok {
		return datum.Datum{Value: number, Literal: v.Value.Str}
	}
	if i, err := strconv.ParseInt(v.Value.Str, 10, 64); err == nil { // with a plus sign or leading zeros
		return datum.Datum{Value: codecs.IntValue(i)}
	}
	return v
}

// whole returns v, which may be in quotes, as an Int or a Uint.
func (f *field) whole(v datum.Datum) (codecs.Value, *codecs.MemberError) {
	switch n := datum.Whole(unquoted(v).Value); {
	case n.Kind == codecs.Int, n.Kind == codecs.Uint:
		return n, nil
	case n.IsNumber(), n.Kind == codecs.String && f.isLong():
		return n, wrong("%s is not a 64-bit integer", codecs.AppendJSON(nil, v.Value))
	}
	return v.Value, misplaced(v, f.describe())
}

func (f *field) integer(v datum.Datum) (int64, *codecs.MemberError) {
	n, err := f.whole(v)
	if err == nil && n.Kind == codecs.Uint {
		err = wrong("%d is out of the range of %s", n.Num, f.kind).AsOutOfRange()
	}
	return n.Int(), err
}

// isLong reports whether f is a 64-bit integer field.
func (f *field) isLong() bool {
	switch f.kind {
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind, protoreflect.Uint64Kind,
		protoreflect.Fixed64Kind:
		return true
	}
	return false
}

func (f *field) unsignedBits(v datum.Datum) (uint64, *codecs.MemberError) {
	n, err := f.whole(v)
	if err == nil && (n.Kind == codecs.Int && n.Int() < 0 || !f.isLong() && n.Num > math.MaxUint32) {
		err = wrong("%s is out of the range of %s", codecs.AppendJSON(nil, n), f.kind).AsOutOfRange()
	}
	return n.Num, err
}

func (f *field) floatBits(v datum.Datum) (uint64, *codecs.MemberError) {
	x, ok := unquoted(v.RestoreFloat()).Float()
	if !ok {
		return 0, misplaced(v, f.describe())
	}
	if f.kind == protoreflect.DoubleKind {
		return math.Float64bits(x), nil
	}
	single := float32(x)
	if math.IsInf(float64(single), 0) && !math.IsInf(x, 0) {
		return 0, wrong("%s is out of the range of float", codecs.AppendJSON(nil, v.Value))
	}
	return uint64(math.Float32bits(single)), nil
}

// bits returns the number of an enum value, which is given by name or number. In a closed enum, only numbers with a
// name are valid.
func (e *enum) bits(v datum.Datum) (uint64, *codecs.MemberError) {
	v.Value = datum.Whole(v.Value)
	switch {
	case e.isNull && v.Value.Kind == codecs.Null:
		return 0, nil
	case v.Value.Kind == codecs.String:
		number, known := e.numbers[v.Value.Str]
		if known {
			return uint64(int64(number)), nil
		}
		if i, err := strconv.ParseInt(v.Value.Str, 10, 32); err == nil { // SQL has a number without a name as text
			return e.bits(datum.Datum{Value: codecs.IntValue(i)})
		}
		err := wrong("%q is not a value of %s%s", v.Value.Str, e.name, codecs.Meant(v.Value.Str, e.listed))
		return 0, err.WithNewSymbol(v.Value.Str, e.cells.Symbols)
	case v.Value.Kind == codecs.Int:
		i := v.Value.Int()
		if _, known := e.names[int32(i)]; i != int64(int32(i)) || e.closed && !known {
			return 0, wrong("%d is not a value of %s", i, e.name)
		}
		return uint64(i), nil
	}
	return 0, misplaced(v, e.name)
}

// otherBase64 has the variants that ProtoJSON accepts besides the standard one.
var otherBase64 = [...]*base64.Encoding{base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding}

// raw returns the bytes of v for a string or bytes field. For a bytes field, strings are decoded from base64.
func (f *field) raw(v datum.Datum) ([]byte, *codecs.MemberError) {
	switch {
	case f.isString() && v.Value.Kind == codecs.String && utf8.ValidString(v.Value.Str):
		return viewBytes(v.Value.Str), nil
	case f.isString() && v.Value.Kind == codecs.String:
		return nil, wrong("a string that is not UTF-8")
	case f.isString():
		return nil, misplaced(v, f.describe())
	}
	raw, ok := datum.Bytes(v.Value)
	for _, other := range otherBase64 {
		if !ok && v.Value.Kind == codecs.String {
			decoded, err := other.DecodeString(v.Value.Str)
			raw, ok = decoded, err == nil
		}
	}
	switch {
	case !ok && v.Value.Kind == codecs.String:
		return nil, wrong("a string that is not base64 where the schema has bytes")
	case !ok:
		return nil, misplaced(v, f.describe())
	}
	return raw, nil
}

// The ranges of google.protobuf.Timestamp (the years 1 to 9999) and google.protobuf.Duration (about 10,000 years), in
// milliseconds.
const (
	firstTime   = -62135596800_000
	lastTime    = 253402300799_999
	maxDuration = 315576000000_000
)

// appendTime appends the fields of a Timestamp or Duration. v is a number of milliseconds, or a string: a time in RFC
// 3339 or a duration like "1.5s".
func (w *writer) appendTime(dst []byte, t *message, v datum.Datum) ([]byte, *codecs.MemberError) {
	var seconds, nanos int64
	v = v.AsTime(t.special == timestamp)
	switch {
	case v.Value.Kind != codecs.String:
		ms, err := (&field{kind: protoreflect.Int32Kind}).integer(v)
		if err != nil {
			if v.Value.IsNumber() {
				return nil, err
			}
			return nil, misplaced(v, t.name)
		}
		seconds, nanos = ms/1000, ms%1000*1_000_000+v.Nanos()
	case t.special == timestamp:
		ms, err := codecs.Instants{}.Text(v.Value.Str)
		if err != nil {
			return nil, wrong(`%v; write a time like "2024-03-05T14:07:00Z", or a number of milliseconds since 1970`, err)
		}
		seconds, nanos = ms/1000, ms%1000*1_000_000+v.Nanos()
	default:
		var ok bool
		if seconds, nanos, ok = parseDuration(v.Value.Str); !ok {
			return nil, wrong("%q is neither a duration like 1.5s nor a number of milliseconds", v.Value.Str)
		}
	}
	if t.special == timestamp && nanos < 0 {
		seconds, nanos = seconds-1, nanos+1_000_000_000
	}
	if t.special == duration && seconds < 0 && nanos > 0 { // both parts must have the same sign
		seconds, nanos = seconds+1, nanos-1_000_000_000
	}
	if t.special == timestamp && (seconds < firstTime/1000 || seconds > lastTime/1000) ||
		t.special == duration && (seconds < -maxDuration/1000 || seconds > maxDuration/1000) {
		return nil, wrong("%s is out of the range of %s", codecs.AppendJSON(nil, v.Value), t.name)
	}
	for place, part := range [2]int64{seconds, nanos} {
		if part != 0 {
			dst = binary.AppendUvarint(appendTag(dst, &t.fields[place], wireVarint), uint64(part))
		}
	}
	return dst, nil
}

// parseDuration parses a number of seconds with at most nine digits after the decimal point, followed by an s.
func parseDuration(text string) (seconds, nanos int64, ok bool) {
	body, isSeconds := strings.CutSuffix(text, "s")
	digits, negative := strings.CutPrefix(body, "-")
	whole, fraction, pointed := strings.Cut(digits, ".")
	if !isSeconds || whole == "" || len(whole) > 12 || len(fraction) > 9 || pointed && fraction == "" ||
		strings.Trim(whole+fraction, "0123456789") != "" {
		return 0, 0, false
	}
	for _, c := range whole {
		seconds = seconds*10 + int64(c-'0')
	}
	for _, c := range (fraction + "000000000")[:9] {
		nanos = nanos*10 + int64(c-'0')
	}
	if negative {
		seconds, nanos = -seconds, -nanos
	}
	return seconds, nanos, true
}

// appendValue appends a value of any kind as a google.protobuf.Value.
func (w *writer) appendValue(dst []byte, t *message, v datum.Datum) ([]byte, *codecs.MemberError) {
	name := ""
	switch v.Value.Kind {
	case codecs.Null:
		name = "null_value"
	case codecs.Bool:
		name = "bool_value"
	case codecs.Int, codecs.Float, codecs.Uint, codecs.Decimal:
		name = "number_value"
	case codecs.String, codecs.Bytes:
		name = "string_value"
	case codecs.Object:
		name = "struct_value"
	case codecs.Array:
		name = "list_value"
	}
	if v.Value.Kind == codecs.Bytes {
		v.Value = codecs.StringValue(base64.StdEncoding.EncodeToString(viewBytes(v.Value.Str)))
	}
	place, known := t.byName[name]
	if !known {
		return nil, misplaced(v, t.name)
	}
	out, err := w.appendOne(dst, &t.fields[place], v)
	return out, err
}
