// Package codecs defines the data model for all record formats: the kinds of values, their JSON text, their order,
// their keys with the hash, the paths of fields, and batches of rows with one slice per column. The formats themselves
// are in the subpackages.
//
// All times are int64 milliseconds since the Unix epoch.
package codecs

import (
	"math"
	"strconv"
	"strings"

	"leat/codecs/decimal"
	"leat/codecs/internal/jsontext"
)

// Kind is the kind of a Value.
type Kind uint8

// The kinds. Missing, the zero Kind, means that the row has no such member. It is treated like Null everywhere except
// in has(x). An Object or Array contains JSON text. The numbers of the kinds are part of stored data, so they must not
// change.
const (
	Missing Kind = iota
	Null
	Bool
	Int
	Float
	String
	Bytes
	Object
	Array
	Uint    // an integer greater than the largest int64
	Decimal // a number with all its digits
)

var kindNames = [...]string{"missing", "null", "bool", "int", "float", "string", "bytes", "object", "array", "int",
	"decimal"}

// String returns the name of the kind in lower case, for error messages.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "invalid"
}

// Value is one decoded cell. The zero Value is Missing.
//
// Invariants: Num is 0 unless Kind is Bool (0 or 1), Int (the two's complement bits), Uint (from 2^63 on) or Float (the
// IEEE 754 bits). For a String or Bytes, Str has the content. For an Object or Array, it is one valid JSON value of
// that kind, possibly with insignificant white space, in which a carriage return directly before a number marks a
// Decimal (see AppendElement). For a Decimal, it has the digits in the notation of package
// decimal. For an Int or Float, it is the notation in which the number was read, if the number would be written
// differently. This notation is not part of the value. Neither is a Detail, which is the exception to these rules: it
// is in Num if the kind has text, and else at the start of Str.
//
// Ownership: Str may refer to the memory of a record or a decoder. Then it is only valid as long as the decoder
// guarantees. Clone returns an independent copy.
type Value struct {
	Kind Kind
	Num  uint64
	Str  string
}

// NullValue returns a Null, which stands for an explicit null in a record. A member that does not exist is Missing.
func NullValue() Value { return Value{Kind: Null} }

// BoolValue returns b as a Bool.
func BoolValue(b bool) Value {
	if b {
		return Value{Kind: Bool, Num: 1}
	}
	return Value{Kind: Bool}
}

// IntValue returns i as an Int.
func IntValue(i int64) Value { return Value{Kind: Int, Num: uint64(i)} }

// FloatValue returns f as a Float. It keeps all bits, also those of NaN, the infinities and -0.
func FloatValue(f float64) Value { return Value{Kind: Float, Num: math.Float64bits(f)} }

// StringValue returns s as a String, without copying it.
func StringValue(s string) Value { return Value{Kind: String, Str: s} }

// UintValue returns u as an Int, or as a Uint if it is greater than the largest int64.
func UintValue(u uint64) Value {
	if u > math.MaxInt64 {
		return Value{Kind: Uint, Num: u}
	}
	return Value{Kind: Int, Num: u}
}

// DecimalValue returns n as a Decimal.
func DecimalValue(n decimal.Number) Value { return Value{Kind: Decimal, Str: n.String()} }

// NumberValue returns the value for a number in JSON text. form and bits are the results of jsontext.Number for text.
func NumberValue(form jsontext.Form, bits uint64, text string) Value {
	switch form {
	case jsontext.Int:
		return Value{Kind: Int, Num: bits}
	case jsontext.Uint:
		return Value{Kind: Uint, Num: bits}
	case jsontext.Float:
		return Value{Kind: Float, Num: bits}
	case jsontext.IntText:
		return Value{Kind: Int, Num: bits, Str: text}
	case jsontext.FloatText:
		return Value{Kind: Float, Num: bits, Str: text}
	}
	return Value{Kind: Decimal, Str: text}
}

// ElementValue returns the value of the number at text[from:end], where text is that of an Object or Array. form and
// bits are the results of jsontext.Number for it.
func ElementValue(form jsontext.Form, bits uint64, text []byte, from, end int) Value {
	v := NumberValue(form, bits, viewString(text[from:end]))
	if v.Kind == Decimal || !jsontext.IsMarked(text, from) {
		return v
	}
	digits := viewString(text[from:end])
	if _, ok := decimal.Parse(digits); !ok || strings.ContainsAny(digits, "eE") {
		return v // white space of a record, not a mark
	}
	return Value{Kind: Decimal, Str: digits}
}

// BytesValue returns the bytes of b as Bytes, without copying them.
func BytesValue(b string) Value { return Value{Kind: Bytes, Str: b} }

// ObjectValue returns an Object. text must be one valid JSON object.
func ObjectValue(text string) Value { return Value{Kind: Object, Str: text} }

// ArrayValue returns an Array. text must be one valid JSON array.
func ArrayValue(text string) Value { return Value{Kind: Array, Str: text} }

// Int returns the value of an Int. The result has no meaning for other kinds.
func (v Value) Int() int64 { return int64(v.Num) }

// Float returns the value of a Float. The result has no meaning for other kinds.
func (v Value) Float() float64 { return math.Float64frombits(v.Num) }

// Bool returns the value of a Bool. The result has no meaning for other kinds.
func (v Value) Bool() bool { return v.Num != 0 }

// IsNull reports whether v is Missing or Null.
func (v Value) IsNull() bool { return v.Kind <= Null }

// IsNumber reports whether v is Int, Uint, Float or Decimal.
func (v Value) IsNumber() bool { return v.Kind == Int || v.Kind == Float || v.Kind >= Uint }

// ParseNumber parses a number in the notation of JSON.
func ParseNumber(text string) (v Value, ok bool) {
	var fault jsontext.Fault
	end, form, bits := jsontext.Number(viewBytes(text), 0, &fault)
	if end != len(text) {
		return Value{}, false
	}
	return NumberValue(form, bits, text), true
}

// Canonical returns the canonical form of a number, which is the same for all numbers that are equal to v. Numbers in
// group keys have the same form. Values of other kinds are returned unchanged.
func (v Value) Canonical() Value {
	switch {
	case v.Kind == Float && v.Float() >= twoTo63 && v.Float() < twoTo64, v.Kind == Decimal:
		v, _, _ = DecodeKey(AppendKey(nil, v)) // there is no error, because AppendKey returns a valid key
		return v
	}
	return v.Plain()
}

// IsFinite reports whether v is neither NaN nor infinite.
func (v Value) IsFinite() bool {
	const exponent = 0x7FF << 52
	return v.Kind != Float || v.Num&exponent != exponent
}

// Plain returns v without the notation in which it was read, and without its Detail.
func (v Value) Plain() Value {
	if v.Kind.HasText() {
		v.Num = 0
	} else {
		v.Str = ""
	}
	return v
}

// Digits returns a finite number with the digits with which it is written: those in the record from which it was read,
// or else the shortest digits of a Float. ok is false if there are more digits than a decimal.Number can have.
func (v Value) Digits() (n decimal.Number, ok bool) {
	v = v.WithoutDetail()
	switch {
	case v.Kind == Int:
		return decimal.FromInt(v.Int()), true
	case v.Kind == Uint:
		return decimal.FromUint(v.Num), true
	case v.Kind == Float && v.Str == "":
		return decimal.FromFloat(v.Float()), true
	}
	return decimal.Parse(v.Str)
}

// Small returns an Int or a Decimal with few digits. ok is false for all other values.
func (v Value) Small() (s decimal.Small, ok bool) {
	switch v.Kind {
	case Int:
		return decimal.SmallOf(v.Int())
	case Decimal:
		return decimal.ParseSmall(v.Str)
	}
	return s, false
}

// AsFloat returns a number as the nearest float64, and 0 for all other kinds.
func (v Value) AsFloat() float64 {
	switch v.Kind {
	case Float:
		return math.Float64frombits(v.Num)
	case Int:
		return float64(int64(v.Num))
	}
	return v.rareFloat()
}

func (v Value) rareFloat() float64 {
	switch v.Kind {
	case Uint:
		return float64(v.Num)
	case Decimal:
		f, _ := strconv.ParseFloat(v.Str, 64)
		return f
	}
	return 0
}

// Clone returns a copy of v whose Str does not refer to the memory of a record or decoder.
func (v Value) Clone() Value {
	v.Str = strings.Clone(v.Str)
	return v
}
