// Package datum parses JSON rows that are to be encoded as Avro or Protobuf. Numbers keep all their digits, even if a
// codecs.Value cannot represent them. The package also returns the members of objects and the elements of arrays that
// are given as JSON text.
package datum

import (
	"encoding/base64"
	"fmt"
	"math"
	"strings"
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// Datum is a value to be encoded. For numbers in JSON text, Literal is the original text, which may have more digits
// than Value. Otherwise it is empty.
type Datum struct {
	Value   codecs.Value
	Literal string
	Detail  codecs.Detail
}

// Member is a member of an object.
type Member struct {
	Name string
	Datum
}

// Parse parses and validates JSON text. The result refers to the memory of text.
func Parse(text []byte) (Datum, *codecs.MemberError) {
	var fault jsontext.Fault
	if start := jsontext.Validate(text, &fault); start >= 0 {
		v := Datum{Value: codecs.ObjectValue(strings.TrimSpace(view(text)))}
		if text[start] != '{' {
			v, _ = read(text, start)
		}
		v.Detail = codecs.Detail(jsontext.DetailAt(text, start))
		return v, nil
	}
	return Datum{}, &codecs.MemberError{Reason: fmt.Sprintf("not valid JSON at offset %d: %s", fault.Offset, fault.Reason)}
}

// read returns the value at b[i], which must be valid, and the index after it.
func read(b []byte, i int) (v Datum, end int) {
	var never jsontext.Fault
	switch c := b[i]; c {
	case '"':
		text, end := jsontext.String(b, i, &never)
		return Datum{Value: codecs.StringValue(view(text))}, end
	case '{', '[':
		end = jsontext.Skip(b, i, 0, &never)
		if c == '{' {
			return Datum{Value: codecs.ObjectValue(view(b[i:end]))}, end
		}
		return Datum{Value: codecs.ArrayValue(view(b[i:end]))}, end
	case 't', 'f', 'n':
		end = jsontext.SkipLiteral(b, i, &never)
		if c == 'n' {
			return Datum{Value: codecs.NullValue()}, end
		}
		return Datum{Value: codecs.BoolValue(c == 't')}, end
	}
	end, form, bits := jsontext.Number(b, i, &never)
	text := view(b[i:end])
	return Datum{Value: codecs.NumberValue(form, bits, text), Literal: text}, end
}

// Members returns the members of an object, given as valid JSON text.
func Members(object string) []Member {
	const mostReserved = 64 // nested members and strings have colons too
	members := make([]Member, 0, min(strings.Count(object, ":"), mostReserved))
	each(object, func(name string, v Datum) { members = append(members, Member{name, v}) })
	return members
}

// Elements returns the elements of an array, given as valid JSON text.
func Elements(array string) (values []Datum) {
	each(array, func(_ string, v Datum) { values = append(values, v) })
	return values
}

func each(text string, add func(name string, v Datum)) {
	b := viewBytes(text)
	var never jsontext.Fault
	jsontext.Each(b, jsontext.SkipSpace(b, 0), 0, &never, func(name []byte, _, at int) int {
		v, end := read(b, at)
		v.Detail = codecs.Detail(jsontext.DetailAt(b, at))
		add(view(name), v)
		return end
	})
}

// Integer returns v as an int64. ok is false if v is not a whole number or out of range.
func Integer(v codecs.Value) (i int64, ok bool) {
	switch v.Kind {
	case codecs.Int:
		return v.Int(), true
	case codecs.Float:
		f := v.Float()
		if f == math.Trunc(f) && f >= -1<<63 && f < 1<<63 {
			return int64(f), true
		}
	case codecs.Decimal:
		if n, fits := v.Digits(); fits && n.IsWhole() && n.Big().IsInt64() {
			return n.Big().Int64(), true
		}
	}
	return 0, false
}

// Bytes returns the bytes of v. A string is decoded from base64.
func Bytes(v codecs.Value) (raw []byte, ok bool) {
	switch v.Kind {
	case codecs.Bytes:
		return viewBytes(v.Str), true
	case codecs.String:
		raw, err := base64.StdEncoding.DecodeString(v.Str)
		return raw, err == nil
	}
	return nil, false
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func viewBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// DayMs is the length of a day in milliseconds.
const DayMs = 86_400_000

// Scratch is memory for the fields of a small record, which its encoder keeps on the stack.
type Scratch [12]Datum

// Fields returns n missing values. It may be called once.
func (s *Scratch) Fields(n int) []Datum {
	if n > len(s) {
		return make([]Datum, n)
	}
	return s[:n]
}
