package scalar

import (
	"cmp"
	"math"
	"math/big"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/queries/sql/sqltype"
)

// The roots, powers and logarithms of numerics. Their scales are those of Postgres 15. The size of a result is
// estimated first, so one that is out of range takes no work.

func numericRoot(v codecs.Value) (codecs.Value, error) {
	if !v.IsFinite() || signOf(v) < 0 {
		return floatRoot(v)
	}
	x := sqltype.Digits(v)
	_, exponent := leadingGroup(x)
	scale := inexactScale(exponent/2+1, x)
	root := new(big.Int).Sqrt(x.Shift(2 * (scale + 1)).Big())
	return numericResult(decimal.FromBig(root).Shift(-scale - 1).Round(scale))
}

// ofFloatResult converts the result for operands that are not finite.
func ofFloatResult(v codecs.Value, err error) (codecs.Value, error) {
	if err != nil {
		return v, err
	}
	return sqltype.Of(sqltype.Numeric).FitNumeric(v)
}

// decimalExponent returns the power of ten of e^x, limited to a range that is much wider than that of numerics.
func decimalExponent(x float64) int { return int(max(-1e4, min(x*math.Log10E*(1+1e-15), 1e4))) }

func numericExp(v codecs.Value) (codecs.Value, error) {
	if !v.IsFinite() {
		return ofFloatResult(floatExp(v))
	}
	x, exponent := sqltype.Digits(v), decimalExponent(v.AsFloat())
	return approximate(exponent, inexactScale(exponent, x), func(p precision) *big.Float { return p.exp(p.of(x)) })
}

// estimateLn returns the logarithm of a positive number and about its power of ten.
func estimateLn(x decimal.Number) (ln float64, exponent int) {
	switch above := x.Sub(decimal.FromInt(1)); {
	case above.Sign() == 0:
		return 0, 0
	case math.Abs(above.Float()) <= 0.1:
		return math.Log1p(above.Float()), above.Exponent()
	}
	ln = math.Log(x.Shift(-x.Exponent()).Float()) + float64(x.Exponent())*math.Ln10
	return ln, int(math.Log10(math.Abs(ln)))
}

func numericLn(v codecs.Value) (codecs.Value, error) {
	if err := checkLogarithm(v); err != nil || !v.IsFinite() {
		return v, err
	}
	x := sqltype.Digits(v)
	_, exponent := estimateLn(x)
	return approximate(exponent, inexactScale(exponent, x), func(p precision) *big.Float { return p.ln(x) })
}

func numericLog(base, v codecs.Value) (codecs.Value, error) {
	switch err := cmp.Or(checkLogarithm(base), checkLogarithm(v)); {
	case err != nil && !isNaN(base) && !isNaN(v):
		return v, err
	case !base.IsFinite() || !v.IsFinite():
		return computeInfinite('/', v, base)
	case codecs.Compare(base, codecs.IntValue(1)) == 0:
		return v, errDivisionByZero
	}
	b, x := sqltype.Digits(base), sqltype.Digits(v)
	_, above := estimateLn(x)
	_, below := estimateLn(b)
	return approximate(above-below, inexactScale(above-below, b, x), func(p precision) *big.Float {
		return new(big.Float).Quo(p.ln(x), p.ln(b))
	})
}

func numericPower(v, w codecs.Value) (codecs.Value, error) {
	if err := checkPower(v, w, !w.IsFinite() || sqltype.Digits(w).IsWhole()); err != nil {
		return v, err
	}
	negative := signOf(v) < 0 && w.IsFinite() && sqltype.Digits(w).Big().Bit(0) == 1
	if !v.IsFinite() || !w.IsFinite() {
		z := math.Pow(math.Abs(v.AsFloat()), w.AsFloat())
		if negative {
			z = -z
		} else if isNaN(w) && signOf(v) < 0 {
			return w, nil
		}
		return ofFloatResult(codecs.FloatValue(z), nil)
	}
	x, y := sqltype.Digits(v), sqltype.Digits(w)
	simple := y.IsWhole() && math.MinInt32 <= y.Float() && y.Float() <= math.MaxInt32
	scale := inexactScale(0, x)
	switch {
	case y.Sign() == 0:
		return numericResult(decimal.FromInt(1).Round(scale))
	case x.Sign() == 0, simple && y.Float() == 2:
		return numericResult(x.Mul(x).Round(scale))
	case x.Sign() < 0:
		x = x.Neg()
	}
	ln, _ := estimateLn(x)
	exponent := decimalExponent(ln * y.Float())
	if !simple {
		scale = inexactScale(exponent, x, y)
	} else if exponent < -scale-1 {
		return numericResult(decimal.Number{}.Round(scale))
	}
	return approximate(exponent, scale, func(p precision) *big.Float {
		z := p.exp(new(big.Float).Mul(p.ln(x), p.of(y)))
		if negative {
			z.Neg(z)
		}
		return z
	})
}

// precision is a number of bits.
type precision uint

// approximate computes a result of about 10^exponent, and rounds it to a scale. It is first rounded to some more
// places, so that a result that is exactly half way is recognized.
func approximate(exponent, scale int, compute func(precision) *big.Float) (codecs.Value, error) {
	const more = 12
	if exponent > decimal.MaxWhole || scale > decimal.MaxDigits {
		return codecs.Value{}, sqltype.ErrNumericRange
	}
	p := precision(4 * (max(exponent, 0) + scale + 2*more))
	z := compute(p)
	digits, _ := z.Mul(z, p.of(decimal.FromInt(1).Shift(scale+more+1))).Int(nil)
	return numericResult(decimal.FromBig(digits).Shift(-scale - more - 1).Round(scale + more).Round(scale))
}

func (p precision) float(f float64) *big.Float { return big.NewFloat(f).SetPrec(uint(p)) }

func (p precision) of(n decimal.Number) *big.Float {
	z, _ := p.float(0).SetString(n.String())
	return z
}

// exp sums the series for a small part of x, and squares the result.
func (p precision) exp(x *big.Float) *big.Float {
	halvings := max(x.MantExp(nil)+8, 0)
	p += precision(halvings)
	part, sum, term, k := new(big.Float).SetMantExp(x, -halvings), p.float(1), p.float(1), new(big.Float)
	for i := int64(1); term.Sign() != 0 && term.MantExp(nil) > -int(p); i++ {
		sum.Add(sum, term.Mul(term, part).Quo(term, k.SetInt64(i)))
	}
	for range halvings {
		sum.Mul(sum, sum)
	}
	return sum
}

// ln uses Halley's method, each step of which triples the number of correct bits.
func (p precision) ln(n decimal.Number) *big.Float {
	estimate, exponent := estimateLn(n)
	p += precision(4 * max(-exponent, 0))
	x, y := p.of(n), p.float(estimate)
	for correct := precision(36); correct < p; correct *= 3 {
		power := p.exp(y)
		half := new(big.Float).Sub(x, power)
		half.Quo(half, power.Add(x, power))
		y.Add(y, half).Add(y, half)
	}
	return y
}
