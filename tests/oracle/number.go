package oracle

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// Numbers are signed and unsigned 64-bit integers, floats, and decimals, which keep all their digits. In comparisons
// with the others, a float has the value of the shortest decimal that parses to it, unless it is a 64-bit integer.

// ofWhole returns an integer value, false if it does not fit in 64 bits.
func ofWhole(i *big.Int) (value, bool) {
	switch {
	case i.IsInt64():
		return ofInt(i.Int64()), true
	case i.IsUint64():
		return value{kind: unsigned, s: i.String()}, true
	}
	return value{}, false
}

// ofNumber parses a JSON number and keeps its notation. It returns false for a number beyond float64.
func ofNumber(text string) (value, bool) {
	if i, ok := new(big.Int).SetString(text, 10); ok {
		v, fits := ofWhole(i)
		switch {
		case fits && text == "-0":
			v.s = text
			return v, true
		case fits:
			return v, true
		case len(text) <= 308:
			return value{kind: decimal, s: text}, true
		}
	}
	f, err := strconv.ParseFloat(text, 64)
	return value{kind: float, f: f, s: text}, err == nil
}

func (v value) number() bool { return v.kind == integer || v.kind == float || v.kind >= unsigned }

// whole reports whether v is an integer; a decimal without a fraction is not.
func (v value) whole() bool { return v.kind == integer || v.kind == unsigned }

func (v value) float() float64 {
	switch v.kind {
	case integer:
		return float64(v.i)
	case float:
		return v.f
	}
	f, err := strconv.ParseFloat(v.s, 64)
	must(err)
	return f
}

// exact returns the exact value that a number has in comparisons.
func (v value) exact() *big.Rat {
	switch f := v.f; {
	case v.kind == integer:
		return new(big.Rat).SetInt64(v.i)
	case v.kind != float:
	case f == math.Trunc(f) && f >= -1<<63 && f < 1<<64:
		return new(big.Rat).SetFloat64(f)
	default:
		return fraction(ofFloat(f).json())
	}
	return fraction(v.s)
}

func fraction(text string) *big.Rat {
	r, ok := new(big.Rat).SetString(text)
	if !ok {
		panic("no number: " + text)
	}
	return r
}

// digits returns the exact value of v and the number of decimal places in its notation.
func (v value) digits() (r *big.Rat, scale int) {
	text := v.json()
	r = fraction(text)
	mantissa, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	_, behind, _ := strings.Cut(mantissa, ".")
	shift, _ := strconv.Atoi(exponent)
	return r, max(0, len(behind)-shift)
}

// ofDecimal returns a decimal with scale decimal places.
func ofDecimal(r *big.Rat, scale int) (value, error) {
	text := r.FloatString(scale)
	if strings.Trim(text, "-0.") == "" { // a decimal has no -0
		text = strings.TrimPrefix(text, "-")
	}
	if scale <= 400 && len(strings.TrimLeft(strings.Split(text, ".")[0], "-")) <= 308 {
		return value{kind: decimal, s: text}, nil
	}
	return value{}, errRange
}

// decimals applies an arithmetic operator if one of the operands is a decimal.
func decimals(op string, a, b value) (value, error) {
	x, m := a.digits()
	y, n := b.digits()
	if m > 400 || n > 400 {
		return value{}, errRange
	}
	if _, err := ofDecimal(x, m); err != nil {
		return value{}, err
	}
	if _, err := ofDecimal(y, n); err != nil {
		return value{}, err
	}
	switch op {
	case "+":
		return ofDecimal(x.Add(x, y), max(m, n))
	case "-":
		return ofDecimal(x.Sub(x, y), max(m, n))
	case "*":
		return ofDecimal(x.Mul(x, y), m+n)
	}
	if y.Sign() == 0 {
		return value{}, errDivision
	}
	if op == "/" {
		return quotient(x, y, max(m, n))
	}
	times := new(big.Rat).Quo(x, y)
	whole := new(big.Int).Quo(times.Num(), times.Denom())
	return ofDecimal(x.Sub(x, y.Mul(y, new(big.Rat).SetInt(whole))), max(m, n))
}

// quotient divides x by y. The result has six decimal places more than scale, or as many as six significant digits
// need, up to 400. It has no trailing zeros beyond scale.
func quotient(x, y *big.Rat, scale int) (value, error) {
	x.Quo(x, y)
	digits := scale + 6
	for ; x.Sign() != 0 && digits < 400; digits++ {
		if sixth, _ := new(big.Rat).SetString(fmt.Sprintf("1e%d", 5-digits)); new(big.Rat).Abs(x).Cmp(sixth) >= 0 {
			break
		}
	}
	x.SetString(x.FloatString(digits))
	for ; digits > scale; digits-- {
		if !strings.HasSuffix(x.FloatString(digits), "0") {
			return ofDecimal(x, digits)
		}
	}
	return ofDecimal(x, scale)
}

// commonNumber returns the number that represents all numbers equal to v as a group key: a 64-bit integer if it is one,
// otherwise the equal float if there is one, otherwise a decimal.
func (v value) commonNumber() value {
	r := v.exact()
	if r.IsInt() {
		if whole, ok := ofWhole(r.Num()); ok {
			return whole
		}
	}
	if f, _ := r.Float64(); !math.IsInf(f, 0) && ofFloat(f).exact().Cmp(r) == 0 {
		return ofFloat(f)
	}
	_, scale := v.digits()
	text := r.FloatString(scale)
	if scale > 0 {
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	return value{kind: decimal, s: text}
}

// wholeDecimal is numeric for decimals.
func wholeDecimal(fn string, args []value) (value, error) {
	r, scale := args[0].digits()
	up := new(big.Int).Neg(new(big.Int).Div(new(big.Int).Neg(r.Num()), r.Denom()))
	switch fn {
	case "neg":
		return ofDecimal(r.Neg(r), scale)
	case "abs":
		return ofDecimal(r.Abs(r), scale)
	case "ceil":
		return ofDecimal(new(big.Rat).SetInt(up), 0)
	case "floor":
		return ofDecimal(new(big.Rat).SetInt(new(big.Int).Div(r.Num(), r.Denom())), 0)
	}
	if len(args) > 1 {
		return ofDecimal(r, int(args[1].i))
	}
	return ofDecimal(r, 0)
}
