// Package datum parses JSON rows that are to be encoded as Avro or Protobuf. A Tape indexes a row in one pass, and a
// Datum is one of its values. Numbers keep all their digits, even if a codecs.Value cannot represent them.
package datum

import (
	"encoding/base64"
	"math"
	"unsafe"

	"leat/codecs"
)

// Datum is a value to be encoded. For numbers in JSON text, Literal is the original text, which may have more digits
// than Value. Otherwise it is empty.
type Datum struct {
	Value   codecs.Value
	Literal string
	Detail  codecs.Detail
	Node    Node // None unless the value is from a Tape, as all objects and arrays are
}

// Integer returns v as an int64. ok is false if v is not a whole number or out of range.
func Integer(v codecs.Value) (i int64, ok bool) {
	v = Whole(v)
	return v.Int(), v.Kind == codecs.Int
}

// Whole returns a whole number of up to 64 bits as an Int or a Uint, and any other value as it is. The digits with
// which the number was written count, not the nearest float64.
func Whole(v codecs.Value) codecs.Value {
	const exactDigits = 15
	if v.Kind != codecs.Float && v.Kind != codecs.Decimal {
		return v
	}
	f := v.AsFloat()
	switch {
	case f != math.Trunc(f) || !(math.Abs(f) <= 1<<64):
		return v
	case v.Kind == codecs.Float && len(v.Str) <= exactDigits && f != 0 && math.Abs(f) < 1<<53:
		return codecs.IntValue(int64(f))
	}
	if n, ok := v.Digits(); ok && n.IsWhole() {
		if whole := n.Big(); whole.IsInt64() {
			return codecs.IntValue(whole.Int64())
		} else if whole.IsUint64() {
			return codecs.UintValue(whole.Uint64())
		}
	}
	return v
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
