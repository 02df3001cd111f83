package functions

import (
	"errors"
	"fmt"
	"math"

	"leat/codecs"
	"leat/codecs/decimal"
)

// Operator is an arithmetic operator.
type Operator uint8

// The operators.
const (
	Add Operator = iota
	Sub
	Mul
	Div
	Mod
	Pow
)

// String returns the operator as it is written.
func (op Operator) String() string { return [...]string{"+", "-", "*", "/", "%", "**"}[op] }

var (
	errDivision = errors.New("division by zero")
	errOverflow = errors.New("integer overflow")
	// ErrRange is the error for a number that its place cannot have.
	ErrRange = errors.New("result out of range")
)

// Apply computes a op b for operands that are not null.
//
// Integers stay exact: an overflow is an error. With a decimal, the result is a decimal; the other operand is converted
// with the digits of its notation. Other divisions, and powers, give a float. An infinite result is an error.
func (op Operator) Apply(a, b codecs.Value) (codecs.Value, error) {
	if a.Kind == codecs.Int && b.Kind == codecs.Int {
		return integers(op, a.Int(), b.Int())
	}
	if (a.Kind == codecs.Float || a.Kind == codecs.Int) && (b.Kind == codecs.Float || b.Kind == codecs.Int) {
		return floats(op, a.AsFloat(), b.AsFloat())
	}
	if op == Add && a.Kind == codecs.String && b.Kind == codecs.String {
		if len(a.Str)+len(b.Str) > MaxText {
			return codecs.Value{}, errTooLong
		}
		return codecs.StringValue(a.Str + b.Str), nil
	}
	exact := a.Kind == codecs.Decimal || b.Kind == codecs.Decimal
	switch {
	case !a.IsNumber() || !b.IsNumber():
		return codecs.Value{}, fmt.Errorf("%s of %s and %s%s", op, a.Kind, b.Kind, NumberHint(a, b))
	case op == Pow:
	case exact:
		return decimals(op, a, b)
	case op != Div && a.Kind != codecs.Float && b.Kind != codecs.Float:
		return bigIntegers(op, a, b)
	}
	return floats(op, a.AsFloat(), b.AsFloat())
}

// decimals computes exactly; only a division may have to round.
func decimals(op Operator, a, b codecs.Value) (codecs.Value, error) {
	x, err := digitsOf(a)
	if err != nil {
		return codecs.Value{}, err
	}
	y, err := digitsOf(b)
	if err != nil {
		return codecs.Value{}, err
	}
	if (op == Div || op == Mod) && y.Sign() == 0 {
		return codecs.Value{}, errDivision
	}
	switch op {
	case Add:
		x = x.Add(y)
	case Sub:
		x = x.Sub(y)
	case Mul:
		x = x.Mul(y)
	case Div:
		x = x.Quo(y)
	default:
		x = x.Rem(y)
	}
	return decimalOf(x)
}

// digitsOf converts a number to a decimal.
func digitsOf(v codecs.Value) (decimal.Number, error) {
	if !v.IsFinite() {
		return decimal.Number{}, fmt.Errorf("%v has no digits", v.Float())
	}
	n, ok := v.Digits()
	if !ok {
		return n, errDigits
	}
	return n, nil
}

func decimalOf(n decimal.Number) (codecs.Value, error) {
	if !n.Fits() {
		return codecs.Value{}, errDigits
	}
	return codecs.DecimalValue(n), nil
}

var errDigits = fmt.Errorf("the decimal has more than %d digits, or more than %d after the point", decimal.MaxWhole,
	decimal.MaxDigits)

// bigIntegers computes with integers if an operand or the result does not fit an int64.
func bigIntegers(op Operator, a, b codecs.Value) (codecs.Value, error) {
	v, err := decimals(op, a, b)
	if err != nil {
		return v, err
	}
	return integerOf(v)
}

// integerOf converts a whole decimal to an integer of 64 bits.
func integerOf(v codecs.Value) (codecs.Value, error) {
	if v, _ = codecs.ParseNumber(v.Str); v.Kind == codecs.Decimal {
		return codecs.Value{}, errOverflow
	}
	return v.Plain(), nil
}

func floats(op Operator, x, y float64) (codecs.Value, error) {
	switch op {
	case Add:
		return finite(x + y)
	case Sub:
		return finite(x - y)
	case Mul:
		return finite(x * y)
	case Div, Mod:
		if y == 0 {
			return codecs.Value{}, errDivision
		}
		if op == Mod {
			return finite(math.Mod(x, y))
		}
		return finite(x / y)
	}
	return finite(math.Pow(x, y))
}

func integers(op Operator, x, y int64) (codecs.Value, error) {
	result, fits := int64(0), true
	switch op {
	case Add:
		result = x + y
		fits = (result > x) == (y > 0)
	case Sub:
		result = x - y
		fits = (result < x) == (y > 0)
	case Mul:
		result = x * y
		// Two factors of 31 bits cannot overflow, so they need no division.
		fits = uint64(x|y)>>31 == 0 || x == 0 || result/x == y && (x != -1 || y != math.MinInt64)
	case Mod:
		if y == 0 {
			return codecs.Value{}, errDivision
		}
		result = remainder(x, y)
	default:
		return floats(op, float64(x), float64(y))
	}
	if !fits {
		return bigIntegers(op, codecs.IntValue(x), codecs.IntValue(y))
	}
	return codecs.IntValue(result), nil
}

// remainder returns x % y. Many processors divide numbers of 32 bits several times as fast as those of 64.
func remainder(x, y int64) int64 {
	if uint64(x|y)>>32 == 0 {
		return int64(uint32(x) % uint32(y))
	}
	return x % y
}

// Negative returns -x.
func Negative(x codecs.Value) (codecs.Value, error) {
	switch {
	case x.Kind == codecs.Int && x.Int() != math.MinInt64:
		return codecs.IntValue(-x.Int()), nil
	case x.Kind == codecs.Float:
		return codecs.FloatValue(-x.Float()), nil
	case x.Kind == codecs.Decimal:
		n, _ := x.Digits()
		return codecs.DecimalValue(n.Neg()), nil
	case x.IsNumber():
		return bigIntegers(Sub, codecs.IntValue(0), x)
	}
	return codecs.Value{}, fmt.Errorf("- of %s%s", x.Kind, TextHint(x))
}

// finite returns f as a Value. NaN and infinity are errors.
func finite(f float64) (codecs.Value, error) {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return codecs.Value{}, fmt.Errorf("%w: %v", ErrRange, f)
	}
	return codecs.FloatValue(f), nil
}
