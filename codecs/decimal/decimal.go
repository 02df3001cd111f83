// Package decimal implements exact arithmetic with decimal numbers, for money and for whole numbers of more than 64
// bits.
package decimal

import (
	"math/big"
	"strconv"
	"strings"
)

// MaxWhole and MaxDigits are the maximum numbers of digits before and after the decimal point. All numbers within these
// limits are in the range of float64.
const (
	MaxWhole  = 308
	MaxDigits = 400
)

// Number is the decimal number unscaled / 10^scale. It keeps trailing zeros: 1.10 has the scale 2. The zero Number is
// 0. Immutable.
type Number struct {
	unscaled *big.Int // nil for 0
	scale    int      // digits after the decimal point, never negative
}

// Parse parses a number in the notation of JSON. Leading zeros, a leading + and no digits on one side of the point are
// also allowed. ok is false for any other text, and for numbers that have too many digits (see Fits).
func Parse(text string) (n Number, ok bool) {
	exponent := 0
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		var err error
		if exponent, err = strconv.Atoi(text[i+1:]); err != nil || exponent > 2*MaxDigits || exponent < -2*MaxDigits {
			return Number{}, false
		}
		text = text[:i]
	}
	negative := strings.HasPrefix(text, "-")
	if negative || strings.HasPrefix(text, "+") {
		text = text[1:]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	if whole+fraction == "" || len(text) > 4*MaxDigits {
		return Number{}, false
	}
	n.unscaled = new(big.Int)
	if len(text) <= 18 {
		small := int64(0)
		for _, part := range [2]string{whole, fraction} {
			for i := range len(part) {
				if part[i]-'0' > 9 {
					return Number{}, false
				}
				small = small*10 + int64(part[i]-'0')
			}
		}
		n.unscaled.SetInt64(small)
	} else if strings.Trim(whole+fraction, "0123456789") != "" {
		return Number{}, false
	} else {
		n.unscaled.SetString(whole+fraction, 10)
	}
	if negative {
		n.unscaled.Neg(n.unscaled)
	}
	if n.scale = len(fraction) - exponent; n.scale < 0 {
		n.unscaled.Mul(n.unscaled, powerOfTen(-n.scale))
		n.scale = 0
	}
	return n, n.Fits()
}

// FromInt returns i as a Number.
func FromInt(i int64) Number { return Number{unscaled: big.NewInt(i)} }

// FromUint returns u as a Number.
func FromUint(u uint64) Number { return Number{unscaled: new(big.Int).SetUint64(u)} }

// FromBig returns i as a Number. The caller must not modify i afterwards.
func FromBig(i *big.Int) Number { return Number{unscaled: i} }

// TwosComplement returns the value of a big-endian signed integer, which has at least one byte.
func TwosComplement(b []byte) *big.Int {
	n := new(big.Int).SetBytes(b)
	if b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	return n
}

// FromFloat returns the number with the shortest decimal digits that identify f, such as 0.1 for 0.1. f must be finite.
func FromFloat(f float64) Number {
	n, _ := Parse(strconv.FormatFloat(f, 'e', -1, 64)) // from 1e308 on, ok is false, but n is right
	return n
}

func (n Number) integer() *big.Int {
	if n.unscaled == nil {
		return new(big.Int)
	}
	return n.unscaled
}

// Fits reports whether n has at most MaxWhole digits before the decimal point and MaxDigits after it.
func (n Number) Fits() bool {
	if n.scale > MaxDigits {
		return false
	}
	if n.unscaled == nil || n.unscaled.BitLen() < 3*MaxWhole { // a digit has more than 3 bits
		return true
	}
	return n.unscaled.CmpAbs(powerOfTen(MaxWhole+n.scale)) < 0
}

// Scale returns the number of digits after the decimal point.
func (n Number) Scale() int { return n.scale }

// Sign returns -1, 0 or 1.
func (n Number) Sign() int { return n.integer().Sign() }

// Append appends n to dst, with all its digits.
func (n Number) Append(dst []byte) []byte {
	from := len(dst)
	dst = n.integer().Append(dst, 10)
	if n.scale == 0 {
		return dst
	}
	if dst[from] == '-' {
		from++
	}
	digits := string(dst[from:])
	dst = dst[:from]
	if missing := n.scale + 1 - len(digits); missing > 0 { // at least one digit before the decimal point
		digits = strings.Repeat("0", missing) + digits
	}
	point := len(digits) - n.scale
	return append(append(append(dst, digits[:point]...), '.'), digits[point:]...)
}

// String returns n with all its digits.
func (n Number) String() string { return string(n.Append(nil)) }

// Float returns the nearest float64.
func (n Number) Float() float64 {
	f, _ := strconv.ParseFloat(n.String(), 64)
	return f
}

// Big returns the whole part of n: it rounds towards 0.
func (n Number) Big() *big.Int { return new(big.Int).Quo(n.integer(), powerOfTen(n.scale)) }

// IsWhole reports whether n is a whole number, such as 1 and 1.0.
func (n Number) IsWhole() bool {
	return n.scale == 0 || new(big.Int).Rem(n.integer(), powerOfTen(n.scale)).Sign() == 0
}

// align returns the unscaled values of two numbers at the larger of their scales.
func align(a, b Number) (x, y *big.Int, scale int) {
	x, y, scale = a.integer(), b.integer(), max(a.scale, b.scale)
	if a.scale < scale {
		x = new(big.Int).Mul(x, powerOfTen(scale-a.scale))
	}
	if b.scale < scale {
		y = new(big.Int).Mul(y, powerOfTen(scale-b.scale))
	}
	return x, y, scale
}

// Cmp returns -1, 0 or 1 if n is less than, equal to or greater than m. 1.0 equals 1.
func (n Number) Cmp(m Number) int {
	x, y, _ := align(n, m)
	return x.Cmp(y)
}

// Add returns n + m, with the larger of the two scales.
func (n Number) Add(m Number) Number {
	x, y, scale := align(n, m)
	return Number{new(big.Int).Add(x, y), scale}
}

// Sub returns n - m, with the larger of the two scales.
func (n Number) Sub(m Number) Number {
	x, y, scale := align(n, m)
	return Number{new(big.Int).Sub(x, y), scale}
}

// Mul returns n * m. The scale of the result is the sum of the two scales.
func (n Number) Mul(m Number) Number {
	return Number{new(big.Int).Mul(n.integer(), m.integer()), n.scale + m.scale}
}

// moreDigits is the number of digits by which the scale of a quotient exceeds the larger scale of its operands. It is
// also the least number of its significant digits.
const moreDigits = 6

// Quo returns n / m, rounded to six digits more than the larger of the two scales. A small quotient gets as many
// further digits as it needs to have six significant ones, up to MaxDigits. Trailing zeros beyond the larger scale are
// removed. m must not be 0.
func (n Number) Quo(m Number) Number {
	x, y, scale := align(n, m)
	places := scale + moreDigits
	for {
		digits := new(big.Int).Mul(x, powerOfTen(places+1)) // one more, for rounding
		digits.Quo(digits, y)
		if x.Sign() == 0 || places >= MaxDigits || digits.CmpAbs(powerOfTen(moreDigits)) >= 0 {
			return Number{digits, places + 1}.Round(places).trim(scale)
		}
		has := 0
		for digits.CmpAbs(powerOfTen(has)) >= 0 {
			has++
		}
		places = min(MaxDigits, places+moreDigits+1-has)
	}
}

// Rem returns the remainder of n / m with a whole quotient that is rounded towards 0. The remainder has the sign of n.
// m must not be 0.
func (n Number) Rem(m Number) Number {
	x, y, scale := align(n, m)
	return Number{new(big.Int).Rem(x, y), scale}
}

// Neg returns -n.
func (n Number) Neg() Number { return Number{new(big.Int).Neg(n.integer()), n.scale} }

// Round returns n with the given scale. It rounds half away from 0. With a negative scale, the result is a whole
// number that ends with so many zeros.
func (n Number) Round(scale int) Number {
	if scale < 0 {
		return n.Shift(scale).Round(0).Shift(-scale)
	}
	if scale >= n.scale {
		return Number{new(big.Int).Mul(n.integer(), powerOfTen(scale-n.scale)), scale}
	}
	unit := powerOfTen(n.scale - scale)
	half := new(big.Int).Rsh(unit, 1)
	if n.Sign() < 0 {
		half.Neg(half)
	}
	half.Add(half, n.integer())
	return Number{half.Quo(half, unit), scale}
}

// Floor returns the greatest whole number that is not greater than n.
func (n Number) Floor() Number {
	whole := FromBig(n.Big())
	if whole.Cmp(n) > 0 {
		return whole.Sub(FromInt(1))
	}
	return whole
}

// trim removes trailing zeros after the decimal point, until n has the given scale.
func (n Number) trim(scale int) Number {
	ten, rest := big.NewInt(10), new(big.Int)
	for n.scale > scale {
		quotient, _ := new(big.Int).QuoRem(n.integer(), ten, rest)
		if rest.Sign() != 0 {
			break
		}
		n = Number{quotient, n.scale - 1}
	}
	return n
}

// Trim returns n without trailing zeros after the decimal point.
func (n Number) Trim() Number { return n.trim(0) }

var smallPowers = func() (powers [32]*big.Int) {
	powers[0] = big.NewInt(1)
	for i := 1; i < len(powers); i++ {
		powers[i] = new(big.Int).Mul(powers[i-1], big.NewInt(10))
	}
	return powers
}()

// powerOfTen returns 10^n. Callers must not modify the result.
func powerOfTen(n int) *big.Int {
	if n < len(smallPowers) {
		return smallPowers[n]
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

// Unscaled returns n * 10^Scale, that is, the digits of n without the decimal point. Callers must not modify the
// result.
func (n Number) Unscaled() *big.Int { return n.integer() }

// FromDigits returns 0.digits * 10^exponent. ok is false if digits is empty or begins or ends with 0, and for numbers
// that Parse refuses.
func FromDigits(digits []byte, exponent int) (n Number, ok bool) {
	last := len(digits) - 1
	if last < 0 || digits[0] == '0' || digits[last] == '0' || len(digits) > 2*MaxDigits {
		return Number{}, false
	}
	return Parse("0." + string(digits) + "e" + strconv.Itoa(exponent))
}

// Ceil returns the smallest whole number that is not less than n.
func (n Number) Ceil() Number { return n.Neg().Floor().Neg() }

// Exponent returns the power of ten of the first digit that is not 0, such as -2 for 0.05. n must not be 0.
func (n Number) Exponent() int {
	return len(strings.TrimPrefix(n.integer().String(), "-")) - 1 - n.scale
}

// Shift returns n * 10^places.
func (n Number) Shift(places int) Number {
	return Number{n.unscaled, n.scale - places}.Round(max(n.scale-places, 0))
}

// QuoTrunc returns n / m with the given scale, rounded towards 0. m must not be 0.
func (n Number) QuoTrunc(m Number, scale int) Number {
	x, y, _ := align(n, m)
	digits := new(big.Int).Mul(x, powerOfTen(scale))
	return Number{digits.Quo(digits, y), scale}
}
