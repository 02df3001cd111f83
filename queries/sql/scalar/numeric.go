package scalar

import (
	"math"
	"math/big"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/dataflow"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

func numericResult(n decimal.Number) (codecs.Value, error) {
	if !n.Fits() {
		return codecs.Value{}, sqltype.ErrNumericRange
	}
	return codecs.DecimalValue(n), nil
}

// numericFunction applies f to finite numbers, and returns the others as they are.
func numericFunction(f func(decimal.Number) decimal.Number) unary {
	return func(v codecs.Value) (codecs.Value, error) {
		if !v.IsFinite() {
			return v, nil
		}
		return numericResult(f(sqltype.Digits(v)))
	}
}

func numericArithmetic(op byte) binary {
	return func(v, w codecs.Value) (codecs.Value, error) {
		if z, ok := computeSmall(op, v, w); ok {
			return codecs.Value{Kind: codecs.Decimal, Str: z.String()}, nil
		}
		if !v.IsFinite() || !w.IsFinite() {
			return computeInfinite(op, v, w)
		}
		x, y := sqltype.Digits(v), sqltype.Digits(w)
		switch {
		case op == '+':
			return numericResult(x.Add(y))
		case op == '-':
			return numericResult(x.Sub(y))
		case op == '*':
			return numericResult(x.Mul(y))
		case y.Sign() == 0:
			return v, errDivisionByZero
		case op == '%':
			return numericResult(x.Rem(y))
		case op == 'd':
			return numericResult(x.QuoTrunc(y, 0))
		}
		scale := quotientScale(x, y)
		return numericResult(x.QuoTrunc(y, scale+1).Round(scale))
	}
}

func computeSmall(op byte, v, w codecs.Value) (z decimal.Small, ok bool) {
	x, smallX := v.Small()
	y, smallY := w.Small()
	switch {
	case !smallX || !smallY:
	case op == '+':
		return x.Add(y)
	case op == '-':
		return x.Sub(y)
	case op == '*':
		return x.Mul(y)
	}
	return z, false
}

// computeInfinite computes with two numbers of which at least one is NaN or infinite. Only the sign of the other one
// matters.
func computeInfinite(op byte, v, w codecs.Value) (codecs.Value, error) {
	x, y := v.Float(), w.Float()
	if v.IsFinite() {
		x = float64(signOf(v))
	} else if w.IsFinite() {
		y = float64(signOf(w))
	}
	switch z, err := computeFloat(op, x, y, false); {
	case err != nil:
		return z, err
	case op == '%' && z.IsFinite():
		return v, nil
	case op == '%':
		return codecs.FloatValue(math.NaN()), nil
	default:
		return sqltype.Of(sqltype.Numeric).FitNumeric(z)
	}
}

// inexactScale returns the scale of a result that is about 10^exponent. It has 16 significant digits, and no fewer
// places than the operands.
func inexactScale(exponent int, operands ...decimal.Number) int {
	scale := max(16-exponent, 0)
	for _, n := range operands {
		scale = max(scale, n.Scale())
	}
	return scale
}

// leadingGroup returns the first digit of n in the base 10,000 and its power of ten. Postgres estimates the size of a
// result by these.
func leadingGroup(n decimal.Number) (digit int64, exponent int) {
	if n.Sign() == 0 {
		return 0, 0
	}
	exponent = n.Exponent() &^ 3
	return int64(n.Sign()) * n.Shift(-exponent).Big().Int64(), exponent
}

func quotientScale(x, y decimal.Number) int {
	dividend, exponent := leadingGroup(x)
	divisor, less := leadingGroup(y)
	if dividend <= divisor {
		less += 4
	}
	return inexactScale(exponent-less, x, y)
}

func truncateNumeric(n decimal.Number, places int) decimal.Number {
	return decimal.FromBig(n.Shift(places).Big()).Shift(-places)
}

func toPlaces(round func(decimal.Number, int) decimal.Number) binary {
	return func(v, places codecs.Value) (codecs.Value, error) {
		if !v.IsFinite() {
			return v, nil
		}
		return numericResult(round(sqltype.Digits(v), min(max(intOr(places, 0), -decimal.MaxDigits), decimal.MaxDigits+1)))
	}
}

// intOr returns an optional argument of type integer.
func intOr(v codecs.Value, absent int) int {
	if v.IsNull() {
		return absent
	}
	return int(sqltype.Integer(v))
}

func numericScale(call *Expr) (evaluator, error) {
	return infallible(func(v codecs.Value) codecs.Value {
		if !v.IsFinite() {
			return codecs.NullValue()
		}
		n := sqltype.Digits(v)
		if call.Name == "min_scale" {
			n = n.Trim()
		}
		return codecs.IntValue(int64(n.Scale()))
	}), nil
}

func commonFactor(call *Expr) (evaluator, error) {
	back, _ := conversion(sqltype.Of(sqltype.Numeric), call.Type, assignment)
	return binary(func(v, w codecs.Value) (codecs.Value, error) {
		if !v.IsFinite() || !w.IsFinite() {
			return codecs.FloatValue(math.NaN()), nil
		}
		m, n := sqltype.Digits(v), sqltype.Digits(w)
		scale := max(m.Scale(), n.Scale())
		x, y := m.Round(scale).Unscaled(), n.Round(scale).Unscaled()
		z := new(big.Int).GCD(nil, nil, x, y)
		if call.Name == "lcm" && z.Sign() != 0 {
			z.Quo(x, z).Mul(z, y).Abs(z)
		}
		result, err := numericResult(decimal.FromBig(z).Shift(-scale))
		if err != nil {
			return result, err
		}
		return back.convert.orSame()(result)
	}), nil
}

func factorial(v codecs.Value) (codecs.Value, error) {
	n := min(sqltype.Integer(v), decimal.MaxWhole) // which is out of range already
	if n < 0 {
		return v, sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "factorial of a negative number is undefined")
	}
	return numericResult(decimal.FromBig(new(big.Int).MulRange(1, n)))
}

func widthBucket(call *Expr) (evaluator, error) {
	return many(func(_ *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		v, from, to, count := args[0], args[1], args[2], sqltype.Integer(args[3])
		var before int64
		switch direction := codecs.Compare(to, from); {
		case count <= 0 || isNaN(v) || !from.IsFinite() || !to.IsFinite() || direction == 0:
			return v, sqlstate.Errorf(sqlstate.InvalidArgumentForWidthBucketFunction,
				"width_bucket needs a number, two different finite bounds and a positive count")
		case codecs.Compare(v, from) == -direction:
			before = -1
		case codecs.Compare(v, to) != -direction:
			before = count
		case call.Args[0].Type.IsFloat() && !math.IsInf(float64(count)*(to.AsFloat()-from.AsFloat()), 0):
			before = int64(float64(count)*(v.AsFloat()-from.AsFloat())/(to.AsFloat()-from.AsFloat())+1) - 1
		default:
			low := sqltype.Digits(from)
			offset, width := sqltype.Digits(v).Sub(low), sqltype.Digits(to).Sub(low)
			before = offset.Mul(decimal.FromInt(count)).QuoTrunc(width, 0).Big().Int64()
		}
		return fitInteger(before+1, call.Type)
	}), nil
}
