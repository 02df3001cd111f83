package codecs

// The canonical key of a value. The bytewise order of keys is the order of Compare, and equal values have equal keys,
// whatever their format. Several keys can be concatenated: they can be separated again, and the bytewise order is still
// right. Keys are stored, so their format must never change.
//
//	null, missing   01
//	false           02
//	true            03
//	number          04 F F F F F F F F [R R] [10 E E digits 00]
//	string          05 text 00 01            text: 00 is written 00 FF
//	bytes           06 text 00 01
//	array           07 key of each element 00
//	object          08 (05 name 00 01, key of the value) for each member 00
//	opaque          09 text 00 01            text of an Array or Object that is not JSON
//
// F is the nearest float64 of the number (ties to even), big endian, with the sign bit flipped if the number is not
// negative and all bits flipped if it is; -0 is 0, and every NaN is 7FF8000000000001. R is the number minus F, as a
// big-endian int16 with the sign bit flipped. It is only present if 2^53 <= |F| <= 2^63.
//
// A number that is neither an int64 nor a float64 has the key of the largest such number below it, followed by 10 and
// the difference, 0.digits * 10^E. Neither the first nor the last digit is 0, and E is a big-endian int16 with the sign
// bit flipped. In this comparison, a float64 that is not a 64-bit integer stands for its shortest decimal digits, so
// that 0.1 and 0.10 have the same key. The members of an object are in the bytewise order of their names. Each name
// occurs once, with its last value.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"

	"leat/codecs/internal/jsontext"
)

const (
	tagEnd    = 0x00 // after the last element or member
	tagNull   = 0x01
	tagFalse  = 0x02
	tagTrue   = 0x03
	tagNumber = 0x04
	tagString = 0x05
	tagBytes  = 0x06
	tagArray  = 0x07
	tagObject = 0x08
	tagOpaque = 0x09
	tagMore   = 0x10 // greater than the first byte of every key
)

// errKey is the error for bytes that are not the result of AppendKey.
var errKey = errors.New("damaged key encoding")

// AppendKey appends the canonical key of v, in the format described at the top of this file.
func AppendKey(dst []byte, v Value) []byte {
	if HasIntKey(v.Kind, v.Num) {
		return binary.BigEndian.AppendUint64(append(dst, tagNumber), sortableInt(v.Num))
	}
	switch v.Kind {
	case Bool:
		if v.Num != 0 {
			return append(dst, tagTrue)
		}
		return append(dst, tagFalse)
	case Int:
		return appendKeyInt(dst, int64(v.Num))
	case Float:
		return appendKeyFloat(dst, math.Float64frombits(v.Num))
	case String:
		return appendKeyText(dst, tagString, v.Str)
	case Bytes:
		return appendKeyText(dst, tagBytes, v.Str)
	case Object, Array:
		return appendKeyJSON(dst, v.Str)
	case Uint:
		return appendKeyUint(dst, v.Num)
	case Decimal:
		return appendKeyDecimal(dst, v.Str)
	}
	return append(dst, tagNull)
}

const (
	residualFrom = 1 << 53 // float64 can represent all smaller integers exactly
	residualTo   = 1 << 63
	signBit      = 1 << 63
	canonicalNaN = 0x7FF8000000000001
)

// IntKeyBytes is the size of the key of a cell for which HasIntKey is true.
const IntKeyBytes = 9

// HasIntKey reports whether a cell is an integer whose absolute value is less than 2^53.
func HasIntKey(kind Kind, num uint64) bool {
	return kind == Int && num+(residualFrom-1) < 2*residualFrom-1
}

// IsShortNumberKey reports whether a key consists of the tag of numbers and eight more bytes, like those of PutIntKey.
// It tests the tag before the length, which prefetches the key for the caller.
func IsShortNumberKey(key []byte) bool {
	return len(key) > 0 && key[0] == tagNumber && len(key) == IntKeyBytes
}

// PutIntKey writes the canonical key of a cell for which HasIntKey is true.
func PutIntKey(key *[IntKeyBytes]byte, num uint64) {
	key[0] = tagNumber
	binary.BigEndian.PutUint64(key[1:], sortableInt(num))
}

// sortableInt returns the part F of the key of an integer.
func sortableInt(num uint64) uint64 {
	return math.Float64bits(float64(int64(num))) ^ (uint64(int64(num)>>63) | signBit)
}

func appendKeyInt(dst []byte, i int64) []byte {
	f := float64(i)
	dst = appendSortable(dst, f)
	switch {
	case f > -residualFrom && f < residualFrom:
		return dst
	case f == residualTo: // the largest int64 plus 1
		return appendResidual(dst, int16(i-math.MaxInt64-1))
	}
	return appendResidual(dst, int16(i-int64(f)))
}

func appendKeyFloat(dst []byte, f float64) []byte {
	if f == 0 {
		f = 0 // removes the sign of -0
	}
	dst = appendSortable(dst, f)
	if abs := math.Abs(f); abs >= residualFrom && abs <= residualTo {
		dst = appendResidual(dst, 0)
	}
	return dst
}

func appendSortable(dst []byte, f float64) []byte {
	bits := math.Float64bits(f)
	switch {
	case f != f:
		bits = canonicalNaN | signBit
	case bits&signBit != 0:
		bits = ^bits
	default:
		bits |= signBit
	}
	dst = append(dst, tagNumber)
	return binary.BigEndian.AppendUint64(dst, bits)
}

func appendResidual(dst []byte, r int16) []byte {
	return binary.BigEndian.AppendUint16(dst, uint16(r)^0x8000)
}

// shortKeyText is the length up to which a loop is faster than the calls that search and copy.
const shortKeyText = 8

// appendKeyText appends tag, s with its zero bytes escaped, and the end mark.
func appendKeyText(dst []byte, tag byte, s string) []byte {
	dst = append(dst, tag)
	if len(s) <= shortKeyText {
		for i := range len(s) {
			dst = append(dst, s[i])
			if s[i] == 0 {
				dst = append(dst, 0xFF)
			}
		}
		return append(dst, 0x00, 0x01)
	}
	for {
		zero := strings.IndexByte(s, 0)
		if zero < 0 {
			break
		}
		dst = append(dst, s[:zero]...)
		dst = append(dst, 0x00, 0xFF)
		s = s[zero+1:]
	}
	dst = append(dst, s...)
	return append(dst, 0x00, 0x01)
}

// DecodeKey decodes the key at the start of src, and also returns the rest of src. The value compares equal to the
// original one. Whole numbers are returned as Int or Uint if they fit, others as Float, or as Decimal if a Float is not
// exact. Missing is returned as Null. Arrays and objects are returned as compact JSON, with the members of objects in
// order. Str refers to the memory of src unless it had to be rebuilt. DecodeKey returns an error if src does not start
// with a key, but does not check that the members of objects are in order.
func DecodeKey(src []byte) (v Value, rest []byte, err error) {
	v, rest, err = decodeKey(src, 0)
	if err != nil {
		return Value{}, nil, err
	}
	return v, rest, nil
}

func decodeKey(src []byte, depth int) (Value, []byte, error) {
	if len(src) == 0 {
		return Value{}, nil, errKey
	}
	tag, body := src[0], src[1:]
	switch tag {
	case tagNull:
		return NullValue(), body, nil
	case tagFalse, tagTrue:
		return BoolValue(tag == tagTrue), body, nil
	case tagNumber:
		return decodeKeyNumber(body)
	case tagString, tagBytes:
		text, rest, err := decodeKeyText(body)
		if tag == tagString {
			return StringValue(text), rest, err
		}
		return BytesValue(text), rest, err
	case tagArray, tagObject:
		if depth == jsontext.MaxDepth {
			return Value{}, nil, fmt.Errorf("%w: nested more than %d deep", errKey, depth)
		}
		return decodeKeyJSON(tag, body, depth+1)
	case tagOpaque:
		text, rest, err := decodeKeyText(body)
		if strings.HasPrefix(text, "[") {
			return ArrayValue(text), rest, err
		}
		return ObjectValue(text), rest, err
	}
	return Value{}, nil, errKey
}

func decodeKeyNumber(src []byte) (Value, []byte, error) {
	if len(src) < 8 {
		return Value{}, nil, errKey
	}
	bits, rest := binary.BigEndian.Uint64(src), src[8:]
	if bits&signBit != 0 {
		bits &^= signBit
	} else {
		bits = ^bits
	}
	f := math.Float64frombits(bits)
	v := FloatValue(f)
	switch abs := math.Abs(f); {
	case f > residualTo && f < twoTo64:
		v = UintValue(uint64(f))
	case abs < residualFrom:
		if i := int64(f); float64(i) == f {
			v = IntValue(i)
		}
	case abs <= residualTo && len(rest) < 2:
		return Value{}, nil, errKey
	case abs <= residualTo:
		r := int64(int16(binary.BigEndian.Uint16(rest) ^ 0x8000))
		rest = rest[2:]
		switch {
		case f != residualTo:
			v = IntValue(int64(f) + r)
		case r < 0: // avoids 2^63, which is out of the range of int64
			v = IntValue(math.MaxInt64 + (r + 1))
		case f > 0:
			v = UintValue(residualTo)
		}
	}
	if len(rest) > 0 && rest[0] == tagMore {
		return decodeKeyMore(v, src, rest[1:])
	}
	// Several encodings would result in v, but only the one that AppendKey writes is valid.
	var buf [11]byte // stays on the stack, because AppendKey is not called
	key := buf[:0]
	switch v.Kind {
	case Int:
		key = appendKeyInt(key, v.Int())
	case Uint:
		key = appendKeyFloat(key, f)
	default:
		key = appendKeyFloat(key, v.Float())
	}
	if string(key[1:]) != string(src[:len(src)-len(rest)]) {
		return Value{}, nil, errKey
	}
	return v, rest, nil
}

func decodeKeyText(src []byte) (string, []byte, error) {
	text := src
	var unescaped []byte
	for from := 0; ; {
		zero := strings.IndexByte(viewString(src[from:]), 0)
		if zero < 0 || from+zero+1 == len(src) {
			return "", nil, errKey
		}
		zero += from
		switch src[zero+1] {
		case 0x01:
			if unescaped != nil {
				text = append(unescaped, src[from:zero]...)
			} else {
				text = src[:zero]
			}
			return viewString(text), src[zero+2:], nil
		case 0xFF:
			unescaped = append(unescaped, src[from:zero+1]...)
			from = zero + 2
		default:
			return "", nil, errKey
		}
	}
}
