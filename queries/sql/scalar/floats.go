package scalar

import (
	"math"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// floatArithmetic is like integerArithmetic.
func floatArithmetic(op byte, t sqltype.Type) direct {
	single := t.Is(sqltype.Float4)
	return func(args []*expr.Expr) expr.Func {
		left, right := args[0].Func(), args[1].Func()
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			v, err := left(b, row)
			if err != nil {
				return v, err
			}
			w, err := right(b, row)
			if err != nil || v.IsNull() || w.IsNull() {
				return codecs.NullValue(), err
			}
			return computeFloat(op, v.AsFloat(), w.AsFloat(), single)
		}
	}
}

func computeFloat(op byte, x, y float64, single bool) (codecs.Value, error) {
	var z float64
	switch op {
	case '+':
		z = x + y
	case '-':
		z = x - y
	case '*':
		z = x * y
	default:
		z = x / y
		if y == 0 && !math.IsNaN(x) {
			return codecs.Value{}, errDivisionByZero
		}
	}
	if single {
		z = float64(float32(z))
	}
	if z != 0 && !math.IsInf(z, 0) || math.IsInf(x, 0) || math.IsInf(y, 0) ||
		z == 0 && (op == '+' || op == '-' || x == 0 || y == 0) {
		return codecs.FloatValue(z), nil
	}
	return inFloatRange(z)
}

// inFloatRange checks a result whose exact value is neither zero nor infinite.
func inFloatRange(z float64) (codecs.Value, error) {
	switch {
	case math.IsInf(z, 0):
		return codecs.Value{}, errOverflow
	case z == 0:
		return codecs.Value{}, errUnderflow
	}
	return codecs.FloatValue(z), nil
}

func floatFunction(f func(float64) float64) unary {
	return func(v codecs.Value) (codecs.Value, error) { return codecs.FloatValue(f(v.AsFloat())), nil }
}

func convertAngle(op byte) unary {
	return func(v codecs.Value) (codecs.Value, error) { return computeFloat(op, v.AsFloat(), math.Pi/180, false) }
}

var trigonometry = map[string]func(float64) float64{
	"sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "cot": func(x float64) float64 { return 1 / math.Tan(x) },
	"asin": math.Asin, "atan": math.Atan, "sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh,
	"asinh": math.Asinh, "acosh": math.Acosh, "atanh": math.Atanh,
	"acos": func(x float64) float64 { return math.Atan2(math.Sqrt((1-x)*(1+x)), x) }, // math.Acos loses digits near 1
}

func trigonometric(call *Expr) (evaluator, error) {
	f := trigonometry[call.Name]
	return unary(func(v codecs.Value) (codecs.Value, error) {
		z := f(v.AsFloat())
		if math.IsNaN(z) && !isNaN(v) {
			return v, sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "input is out of range")
		}
		return codecs.FloatValue(z), nil
	}), nil
}

func floatRoot(v codecs.Value) (codecs.Value, error) {
	if signOf(v) < 0 {
		return v, sqlstate.Errorf(sqlstate.InvalidArgumentForPowerFunction, "cannot take square root of a negative number")
	}
	return codecs.FloatValue(math.Sqrt(v.AsFloat())), nil
}

func floatExp(v codecs.Value) (codecs.Value, error) {
	if !v.IsFinite() {
		return codecs.FloatValue(math.Exp(v.Float())), nil
	}
	return inFloatRange(wide{high: v.AsFloat()}.exp())
}

func checkLogarithm(v codecs.Value) error {
	switch signOf(v) {
	case 0:
		return sqlstate.Errorf(sqlstate.InvalidArgumentForLogarithm, "cannot take logarithm of zero")
	case -1:
		return sqlstate.Errorf(sqlstate.InvalidArgumentForLogarithm, "cannot take logarithm of a negative number")
	}
	return nil
}

// floatLogarithm multiplies the natural logarithm by a factor.
func floatLogarithm(factor wide) unary {
	return func(v codecs.Value) (codecs.Value, error) {
		if err := checkLogarithm(v); err != nil || !v.IsFinite() {
			return v, err
		}
		return codecs.FloatValue(wideLn(v.AsFloat()).times(factor).high), nil
	}
}

// checkPower refuses powers that are not real numbers. whole says whether the exponent has no fraction.
func checkPower(base, exponent codecs.Value, whole bool) error {
	switch {
	case signOf(base) == 0 && signOf(exponent) < 0:
		return sqlstate.Errorf(sqlstate.InvalidArgumentForPowerFunction, "zero raised to a negative power is undefined")
	case signOf(base) < 0 && !whole && exponent.IsFinite():
		return sqlstate.Errorf(sqlstate.InvalidArgumentForPowerFunction,
			"a negative number raised to a non-integer power yields a complex result")
	}
	return nil
}

func floatPower(base, exponent codecs.Value) (codecs.Value, error) {
	x, y := base.AsFloat(), exponent.AsFloat()
	switch err := checkPower(base, exponent, y == math.Floor(y)); {
	case err != nil, x == 0, !base.IsFinite(), !exponent.IsFinite():
		return codecs.FloatValue(math.Pow(x, y)), err
	case y == 2:
		return inFloatRange(x * x)
	case math.Abs(y) > 1<<63: // the result is 1 or out of range
		return inFloatRange(math.Pow(x, y))
	}
	z := wideLn(math.Abs(x)).times(wide{high: y}).exp()
	if x < 0 && math.Mod(y, 2) != 0 {
		z = -z
	}
	return inFloatRange(z)
}

// wide is the sum of two floats, which has about twice as many digits as one. With these, powers and logarithms are
// rounded correctly, as they nearly always are in Postgres. Package math has log10(1000) below 3.
type wide struct{ high, low float64 }

var (
	wideLn2    = wide{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	wideLog10E = wide{math.Log10E, math.Log10E - 0x1.bcb7b1526e50ep-2}
)

func wideSum(x, y float64) wide {
	sum := x + y
	ofY := sum - x
	return wide{sum, x - (sum - ofY) + (y - ofY)}
}

func (a wide) plus(b wide) wide {
	sum := wideSum(a.high, b.high)
	return wideSum(sum.high, sum.low+a.low+b.low)
}

func (a wide) times(b wide) wide {
	product := float64(a.high * b.high) // the conversion keeps the compiler from fusing it with the sum
	return wideSum(product, math.FMA(a.high, b.high, -product)+math.FMA(a.high, b.low, a.low*b.high))
}

// expm1 returns e^a - 1 for a between -1/2 and 1/2. It sums the series for a small part of a, and squares the result.
func (a wide) expm1() wide {
	const halvings = 8
	part := wide{a.high / (1 << halvings), a.low / (1 << halvings)}
	rest := 0.0
	for _, factor := range [...]float64{1.0 / 5040, 1.0 / 720, 1.0 / 120, 1.0 / 24, 1.0 / 6} {
		rest = float64((rest + factor) * part.high)
	}
	sum := part.plus(part.times(part).times(wideSum(0.5, rest)))
	for range halvings {
		sum = sum.times(sum.plus(wide{high: 2}))
	}
	return sum
}

func (a wide) exp() float64 {
	if math.Abs(a.high) > 1000 {
		return math.Exp(a.high)
	}
	twos := math.Round(a.high / math.Ln2)
	return math.Ldexp(a.plus(wideLn2.times(wide{high: -twos})).expm1().plus(wide{high: 1}).high, int(twos))
}

// wideLn improves the logarithm of a positive, finite number by one step of Newton's method.
func wideLn(x float64) wide {
	m, twos := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, twos = 2*m, twos-1
	}
	y := math.Log(m)
	excess := wide{high: y}.expm1().plus(wide{high: 1 - m}).high / m
	return wideLn2.times(wide{high: float64(twos)}).plus(wideSum(y, -excess))
}
