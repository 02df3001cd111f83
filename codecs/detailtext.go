package codecs

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"leat/codecs/internal/jsontext"
)

// AppendDetailed is like AppendJSON, but writes the details of v and of its parts as white space. Each begins with a
// line feed.
func AppendDetailed(dst []byte, v Value) []byte {
	dst = jsontext.AppendDetail(dst, uint64(v.Detail()))
	if v.Kind == Object || v.Kind == Array {
		return jsontext.CompactDetailed(dst, viewBytes(v.Str))
	}
	return AppendJSON(dst, v)
}

// detailedParts splits a result of AppendDetailed at its details. It yields the text before each, and then the rest
// with the detail 0.
func detailedParts(text []byte) iter.Seq2[[]byte, Detail] {
	return func(yield func([]byte, Detail) bool) {
		for {
			mark := bytes.IndexByte(text, '\n')
			if mark < 0 {
				yield(text, 0)
				return
			}
			end := jsontext.SkipSpace(text, mark)
			if !yield(text[:mark], Detail(jsontext.DetailAt(text, end))) {
				return
			}
			text = text[end:]
		}
	}
}

// SplitDetails turns a result of AppendDetailed into that of AppendJSON, in place, and appends its details to list.
// Each is two uvarints: the length of the text since the previous one, and the Detail.
func SplitDetails(list, text []byte) (details, plain []byte) {
	plain = text[:0]
	for before, d := range detailedParts(text) {
		plain = append(plain, before...)
		if d != 0 {
			list = binary.AppendUvarint(binary.AppendUvarint(list, uint64(len(before))), uint64(d))
		}
	}
	return list, plain
}

// MergeDetails reverses SplitDetails, and appends the text to dst. It ignores the list from its first invalid entry on.
// The plain text may also be that of AppendFractions.
func MergeDetails(dst, details, plain []byte) []byte {
	written := uint64(0) // bytes of the text before the next detail that dst has already
	for {
		length, n := binary.Uvarint(details)
		detail, m := binary.Uvarint(details[max(n, 0):])
		if length -= written; n <= 0 || m <= 0 || length > uint64(len(plain)) {
			return append(dst, plain...)
		}
		dst = jsontext.AppendDetail(append(dst, plain[:length]...), detail)
		details, plain, written = details[n+m:], plain[length:], 0
		if ms, rest, has := cutFraction(plain, Detail(detail).Nanos()); has {
			from := len(dst)
			dst = strconv.AppendInt(dst, ms, 10)
			plain, written = rest, uint64(len(dst)-from)
		}
	}
}

// cutFraction reports whether a text begins with a result of appendFraction for some nanoseconds, which may be 0.
func cutFraction(text []byte, nanos int64) (ms int64, rest []byte, has bool) {
	if nanos == 0 {
		return 0, nil, false
	}
	rest = bytes.TrimLeft(text, "-.0123456789")
	number := text[:len(text)-len(rest)]
	whole, _, _ := bytes.Cut(number, []byte("."))
	ms, err := strconv.ParseInt(viewString(whole), 10, 64)
	if err == nil && whole[0] == '-' {
		ms--
	}
	var room [32]byte
	return ms, rest, err == nil && bytes.Equal(number, appendFraction(room[:0], ms, nanos))
}

// AppendFractions appends a result of AppendDetailed as plain JSON, in which times have the fraction of
// Value.WithFraction.
func AppendFractions(dst, text []byte) []byte { return appendResolved(dst, text, false, true) }

// AppendNamingFloats is like AppendJSON, but writes "NaN", "Infinity" or "-Infinity" in place of null where a detail
// has such a float.
func AppendNamingFloats(dst []byte, v Value) []byte {
	return appendResolved(dst, AppendDetailed(nil, v), true, false)
}

// AppendLossless is like AppendNamingFloats, and also writes times with the fraction of Value.WithFraction.
func AppendLossless(dst []byte, v Value) []byte {
	return appendResolved(dst, AppendDetailed(nil, v), true, true)
}

func appendResolved(dst, text []byte, names, fractions bool) []byte {
	var first Detail // of the value with which the next part begins
	for part, d := range detailedParts(text) {
		if rest, isNull := bytes.CutPrefix(part, []byte("null")); isNull && names && first.FloatName() != "" {
			dst, part = AppendJSONString(dst, first.FloatName()), rest
		} else if fractions && first.Nanos() != 0 {
			rest = bytes.TrimLeft(part, "-0123456789")
			if ms, ok := ParseNumber(viewString(part[:len(part)-len(rest)])); ok && ms.Kind == Int {
				dst, part = appendFraction(dst, ms.Int(), first.Nanos()), rest
			}
		}
		dst, first = append(dst, part...), d
	}
	return dst
}

// WithFloatNames returns v with the strings of FloatName in place of NaN and the infinities. In an object or an array,
// these are null with a Detail, which decoders attach even without FormatSpec.Details. All details stay.
func (v Value) WithFloatNames() Value {
	switch {
	case !v.IsFinite():
		return StringValue(FloatName(v.Float())).WithDetail(cmp.Or(v.Detail(), v.WithFloatDetail().Detail()))
	case v.Kind == Null && v.Detail().FloatName() != "":
		return StringValue(v.Detail().FloatName()).WithDetail(v.Detail())
	case v.Kind != Object && v.Kind != Array || !strings.Contains(v.Str, "\n") || !strings.Contains(v.Str, "null"):
		return v
	}
	var text []byte
	name := ""
	for part, d := range detailedParts(jsontext.CompactDetailed(nil, viewBytes(v.Str))) {
		if rest, isNull := bytes.CutPrefix(part, []byte("null")); isNull && name != "" {
			text, part = AppendJSONString(text, name), rest
		}
		text, name = jsontext.AppendDetail(append(text, part...), uint64(d)), d.FloatName()
	}
	v.Str = viewString(text)
	return v
}

// FloatName returns the string that stands for NaN or an infinity in JSON, and "" for a finite number.
func FloatName(f float64) string {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	return ""
}

// ResolveParts appends an object or an array with details to dst. part appends each value in place of its text and its
// detail. The name is nil in an array.
func ResolveParts(dst, text []byte, part func(dst, name, value []byte, d Detail) []byte) []byte {
	text = bytes.TrimSpace(text)
	copied := 0
	eachPartAt(text, func(name []byte, from, to int) {
		dst = append(dst, bytes.TrimSpace(text[copied:from])...)
		dst = part(dst, name, text[from:to], Detail(jsontext.DetailAt(text, from)))
		copied = to
	})
	return append(dst, text[copied:]...)
}

// AppendWithoutDetails appends a result of AppendDetailed, or a value in it, as plain JSON.
func AppendWithoutDetails(dst, text []byte) []byte {
	for part := range detailedParts(text) {
		dst = append(dst, part...)
	}
	return dst
}

// FloatName returns the FloatName of the float in d, or "".
func (d Detail) FloatName() string {
	if f, ok := d.Float(); ok {
		return FloatName(f)
	}
	return ""
}

// WithMicros returns the text of a timestamp or a time of day with the microseconds of d. It does not modify text.
func (d Detail) WithMicros(text []byte) []byte {
	micros, colon := d.Nanos()/1000, bytes.IndexByte(text, ':')
	point := colon + len(":00:00")
	if micros == 0 || colon < 0 || point > len(text) {
		return text
	}
	rest := bytes.TrimLeft(text[point:], ".0123456789")
	fraction := []byte{'.', '0', '0', '0', '0' + byte(micros/100), '0' + byte(micros/10%10), '0' + byte(micros%10)}
	copy(fraction[:4], text[point:len(text)-len(rest)])
	return slices.Concat(text[:point], fraction, rest)
}

// WholeTimes reverses AppendFractions for a value of type t. Without details, it cuts the times to milliseconds.
func (t *Type) WholeTimes(v Value, details bool) Value {
	switch {
	case v.Kind == Object || v.Kind == Array:
		if strings.Contains(v.Str, ".") {
			v.Str = viewString(t.appendWholeTimes(make([]byte, 0, len(v.Str)), viewBytes(v.Str), details))
		}
	case v.Kind != Float && v.Kind != Decimal || !t.IsFineTime() || t.Kinds.Values() != Kinds(Int):
	case details:
		return v.WithoutFraction()
	default:
		return v.WithoutFraction().WithoutDetail()
	}
	return v
}

func (t *Type) appendWholeTimes(dst, text []byte, details bool) []byte {
	copied := 0
	eachPartAt(text, func(name []byte, from, to int) {
		if bytes.IndexByte(text[from:to], '.') < 0 || text[from] == '"' {
			return
		}
		if part, err := t.At(NewPath(Step{Member: string(name), IsIndex: text[0] == '['})); err == nil {
			v, _ := valueAt(text, from)
			if whole := part.WholeTimes(v, details); whole.Kind == Int {
				dst, copied = AppendDetailed(append(dst, text[copied:from]...), whole), to
			} else if whole.Kind == Object || whole.Kind == Array {
				dst, copied = append(append(dst, text[copied:from]...), whole.Str...), to
			}
		}
	})
	return append(dst, text[copied:]...)
}
