package codecs

import (
	"cmp"
	"encoding/binary"
	"math"

	"leat/codecs/decimal"
)

// The keys of numbers that are neither an int64 nor a float64. Their format is described in key.go.

const twoTo64 = 1 << 64 // can be represented exactly as a float64

func appendKeyUint(dst []byte, u uint64) []byte {
	const step = 2048 // distance between neighboring float64 numbers from 2^63 to 2^64
	dst = appendKeyFloat(dst, float64(u&^(step-1)))
	if above := u & (step - 1); above > 0 {
		dst = appendKeyMore(dst, decimal.FromUint(above))
	}
	return dst
}

func appendKeyDecimal(dst []byte, digits string) []byte {
	n, _ := decimal.Parse(digits) // the text of a Decimal is always valid
	if below := n.Floor().Big(); below.IsInt64() {
		i := below.Int64()
		if n.IsWhole() {
			return appendKeyInt(dst, i)
		}
		if i >= residualFrom || i <= -residualFrom {
			return appendKeyMore(appendKeyInt(dst, i), n.Sub(decimal.FromInt(i)))
		}
	}
	f := n.Float()
	more := n.Sub(standsFor(f))
	if more.Sign() < 0 {
		f = math.Nextafter(f, math.Inf(-1))
		more = n.Sub(standsFor(f))
	}
	dst = appendKeyFloat(dst, f)
	if more.Sign() > 0 {
		dst = appendKeyMore(dst, more)
	}
	return dst
}

// standsFor returns the number for which a finite float64 stands when it is compared with a Decimal: a 64-bit integer
// stands for itself, and any other float64 for its shortest decimal digits. f is the float64 that is nearest to the
// result, so this does not change the order of float64 numbers.
func standsFor(f float64) decimal.Number {
	switch {
	case math.Abs(f) < residualFrom || f < -twoTo63 || f >= twoTo64:
		return decimal.FromFloat(f)
	case f < 0:
		return decimal.FromInt(int64(f))
	}
	return decimal.FromUint(uint64(f))
}

// appendKeyMore appends n, the difference between a number and the one whose key is at the end of dst.
func appendKeyMore(dst []byte, n decimal.Number) []byte {
	n = n.Trim()
	digits := n.Unscaled().Append(nil, 10)
	exponent := len(digits) - n.Scale()
	for digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	dst = binary.BigEndian.AppendUint16(append(dst, tagMore), uint16(exponent)^0x8000)
	return append(append(dst, digits...), 0)
}

// decodeKeyMore decodes a key with tagMore. v is the number before tagMore, src starts with its key, and rest is
// everything after tagMore.
func decodeKeyMore(v Value, src, rest []byte) (Value, []byte, error) {
	end := 2
	for end < len(rest) && rest[end] != 0 {
		end++
	}
	if !v.IsFinite() || end == 2 || end >= len(rest) {
		return Value{}, nil, errKey
	}
	exponent := int(int16(binary.BigEndian.Uint16(rest) ^ 0x8000))
	more, ok := decimal.FromDigits(rest[2:end], exponent)
	if !ok {
		return Value{}, nil, errKey
	}
	n := valueOf(v).Add(more).Trim()
	rest = rest[end+1:]
	v = DecimalValue(n)
	if n.IsWhole() && n.Big().IsUint64() {
		v = UintValue(n.Big().Uint64())
	}
	if !n.Fits() || string(AppendKey(nil, v)[1:]) != string(src[:len(src)-len(rest)]) {
		return Value{}, nil, errKey
	}
	return v, rest, nil
}

// valueOf returns the number as which a finite v is compared.
func valueOf(v Value) decimal.Number {
	if v.Kind == Float {
		return standsFor(v.Float())
	}
	n, _ := v.Plain().Digits()
	return n
}

// compareExact compares two numbers of which at least one is a Uint or Decimal.
func compareExact(a, b Value) int {
	switch {
	case a.Kind == Uint && b.Kind == Uint:
		return cmp.Compare(a.Num, b.Num)
	case a.Kind == Uint && b.Kind == Int:
		return 1
	case a.Kind == Int && b.Kind == Uint:
		return -1
	case !a.IsFinite():
		return infinityRank(a)
	case !b.IsFinite():
		return -infinityRank(b)
	}
	x, smallA := a.Small()
	y, smallB := b.Small()
	if difference, ok := x.Sub(y); ok && smallA && smallB {
		return cmp.Compare(difference.Unscaled, 0)
	}
	return valueOf(a).Cmp(valueOf(b))
}

// infinityRank returns -1 if v, which is NaN or an infinity, is less than all finite numbers, and 1 if it is greater.
func infinityRank(v Value) int {
	if math.IsInf(v.Float(), -1) {
		return -1
	}
	return 1
}
