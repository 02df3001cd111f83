package functions

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/decimal"
)

func number(name string) Arg  { return Arg{Name: name, Kinds: KindNumber} }
func integer(name string) Arg { return Arg{Name: name, Kinds: KindInt} }

const whole = "the absolute value, and x rounded up or down; integers stay integers"

var numbers = []*Function{
	{Name: "abs", Args: []Arg{number("x")}, Result: KindNumber, Eval: One(absolute), Doc: whole},
	{Name: "ceil", Args: []Arg{number("x")}, Result: KindNumber, Eval: rounding(math.Ceil, decimal.Number.Ceil),
		Doc: whole},
	{Name: "floor", Args: []Arg{number("x")}, Result: KindNumber, Eval: rounding(math.Floor, decimal.Number.Floor),
		Doc: whole},
	{Name: "round", Args: []Arg{number("x"), digits.optional()}, Result: KindNumber, Eval: Prepare(round),
		Doc: "rounded, half away from zero: `round(2.675, 2)` is 2.68, and `round(x, -2)` rounds to hundreds. A decimal gets exactly that many digits"},
	{Name: "sign", Args: []Arg{number("x")}, Result: KindInt, Eval: One(sign), Doc: "-1, 0 or 1"},
	{Name: "sqrt", Args: []Arg{number("x")}, Result: KindFloat, Eval: One(squareRoot), Doc: "the square root, a float"},
	{Name: "min", Also: "least", Args: []Arg{scalar("x"), scalar("y").upTo(maxArguments)}, Result: KindNumber | KindText,
		Eval: extreme("min", -1), Type: oneOfThem, Doc: extremes},
	{Name: "max", Also: "greatest", Args: []Arg{scalar("x"), scalar("y").upTo(maxArguments)},
		Result: KindNumber | KindText, Eval: extreme("max", 1), Type: oneOfThem, Doc: extremes},
	{Name: "exp", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Exp), Doc: logarithms},
	{Name: "ln", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Log), Doc: logarithms},
	{Name: "log2", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Log2), Doc: logarithms},
	{Name: "log10", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Log10), Doc: logarithms},
	{Name: "sin", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Sin), Doc: angles},
	{Name: "cos", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Cos), Doc: angles},
	{Name: "tan", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Tan), Doc: angles},
	{Name: "asin", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Asin), Doc: angles},
	{Name: "acos", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Acos), Doc: angles},
	{Name: "atan", Args: []Arg{number("x")}, Result: KindFloat, Eval: floatFunction(math.Atan), Doc: angles},
	{Name: "atan2", Args: []Arg{number("y"), number("x")}, Result: KindFloat, Doc: angles,
		Eval: Two(func(y, x codecs.Value) (codecs.Value, error) { return finite(math.Atan2(y.AsFloat(), x.AsFloat())) })},
	{Name: "radians", Args: []Arg{number("degrees")}, Result: KindFloat, Eval: floatFunction(radians), Doc: angles},
	{Name: "degrees", Args: []Arg{number("radians")}, Result: KindFloat, Doc: angles,
		Eval: floatFunction(func(x float64) float64 { return x * (180 / math.Pi) })},
	{Name: "geo_distance", Also: "haversine st_distance",
		Args: []Arg{number("lat"), number("lon"), number("lat"), number("lon")}, Result: KindFloat, Eval: Many(geoDistance),
		Doc: "kilometres between two places on the globe, given in degrees"},
}

const (
	extremes   = "the smallest and the largest of 2 to 16 numbers, or texts; null if one is null"
	logarithms = "e to the power of x, and the logarithms to the bases e, 2 and 10"
	angles     = "angles are in radians; `radians` and `degrees` convert them"
)

// scalar takes numbers or texts.
func scalar(name string) Arg { return Arg{Name: name, Kinds: KindNumber | KindText} }

const numberOfDigits = "round() takes the number of digits as a literal from -15 to 15"

var digits = Arg{Name: "digits", Kinds: KindInt, Literal: numberOfDigits}

var conversions = []*Function{
	{Name: "int", Also: "to_number parseint toint", Args: []Arg{scalar("x")},
		Result: KindInt, Eval: One(toInt), Doc: "converts a number or text, and rounds towards zero"},
	{Name: "float", Args: []Arg{scalar("x")}, Result: KindFloat, Eval: One(toFloat),
		Doc: "converts a number or text"},
	{Name: "decimal", Args: []Arg{scalar("x"), text("mark").optional()}, Result: KindDecimal,
		Eval: Two(toDecimal),
		Doc: "converts a number or text without rounding. To read a formatted price, give its decimal mark: " +
			"`decimal(\"1.204,50 €\", \",\")` is 1204.50, and `decimal(\"€1.2M\", \".\")` is 1200000"},
	{Name: "string", Also: "to_char to_string str varchar", Args: []Arg{anything("x")}, Result: KindText,
		Eval: One(toText),
		Doc:  "the value as JSON text; strings stay as they are, and numbers keep their digits: `1.10` is `\"1.10\"`"},
}

func absolute(x codecs.Value) (codecs.Value, error) {
	if x.Kind == codecs.Float {
		return codecs.FloatValue(math.Abs(x.Float())), nil
	}
	if x.Kind == codecs.Int && x.Int() < 0 || strings.HasPrefix(x.Str, "-") {
		return Negative(x)
	}
	return x.Plain(), nil
}

// rounding makes a function that rounds floats and decimals and keeps their kind; integers stay
// as they are.
func rounding(f func(float64) float64, d func(decimal.Number) decimal.Number) One {
	return func(x codecs.Value) (codecs.Value, error) {
		switch x.Kind {
		case codecs.Float:
			return codecs.FloatValue(f(x.Float())), nil
		case codecs.Decimal:
			n, _ := x.Digits()
			return decimalOf(d(n))
		}
		return x.WithoutDetail(), nil
	}
}

// round prepares round(x, digits), which rounds half away from zero. A float is rounded by the shortest decimal that
// reads back as the same float, so round(2.675, 2) is 2.68. A decimal gets exactly the given number of digits.
func round(c Call) (Prepared, error) {
	digits := 0
	if len(c.Args) > 1 {
		if digits = int(c.Args[1].Int()); digits < -15 || digits > 15 {
			return nil, &ArgError{Arg: 1, Err: errors.New(numberOfDigits)}
		}
	}
	return applied(func(x codecs.Value) (codecs.Value, error) {
		switch {
		case x.Kind == codecs.Float && digits == 0:
			return codecs.FloatValue(math.Round(x.Float())), nil
		case digits < 0:
			return roundWhole(x, digits)
		case x.Kind == codecs.Int, x.Kind == codecs.Uint:
			return x.WithoutDetail(), nil
		case x.Kind == codecs.Decimal:
			n, _ := x.Digits()
			return decimalOf(n.Round(digits))
		}
		return codecs.FloatValue(roundDecimal(x.Float(), digits)), nil
	}), nil
}

// roundWhole rounds to tens, hundreds or a higher power: digits is negative.
func roundWhole(x codecs.Value, digits int) (codecs.Value, error) {
	if x.Kind == codecs.Float && math.Abs(x.Float()) > 1e32 {
		return codecs.FloatValue(x.Float()), nil // neighbouring floats of that size differ by more than 10^15
	}
	n, err := digitsOf(x)
	if err != nil {
		return x, err
	}
	n = n.Round(digits).Round(0)
	switch x.Kind {
	case codecs.Float:
		return codecs.FloatValue(n.Float()), nil
	case codecs.Decimal:
		return decimalOf(n)
	}
	return integerOf(codecs.DecimalValue(n))
}

// roundDecimal rounds the shortest decimal of f to some digits behind the point.
func roundDecimal(f float64, digits int) float64 {
	// Below 1e13, scaled differs from the scaled decimal by less than 0.003, so both round alike unless they are near
	// a half. The quotient of two exact numbers is then the float that is nearest to the result.
	scale := math.Pow10(digits)
	scaled := float64(f * scale)
	if whole := math.Round(scaled); math.Abs(scaled) < 1e13 && math.Abs(scaled-whole) < 0.49 {
		return whole / scale
	}
	return roundText(f, digits)
}

// roundText is roundDecimal for any f.
func roundText(f float64, digits int) float64 {
	if math.Abs(f) >= 1<<52 {
		return f // f has no fraction
	}
	var memory [400]byte
	text := strconv.AppendFloat(memory[:0], f, 'f', -1, 64)
	point := bytes.IndexByte(text, '.')
	if point < 0 || len(text)-point-1 <= digits {
		return f
	}
	up := text[point+1+digits] >= '5'
	text = text[:point+1+digits]
	for i := len(text) - 1; up && i >= 0; i-- {
		switch text[i] {
		case '.':
		case '-':
			i = 0
		case '9':
			text[i] = '0'
		default:
			text[i]++
			up = false
		}
	}
	rounded, _ := strconv.ParseFloat(string(text), 64) // cannot fail: the text is a valid number in the range of f
	if up {
		carry := math.Pow10(point)
		if f < 0 {
			carry = -math.Pow10(point - 1)
		}
		rounded += carry
	}
	return rounded
}

func toInt(x codecs.Value) (codecs.Value, error) {
	switch x.Kind {
	case codecs.Int, codecs.Uint:
		return x.WithoutDetail(), nil
	case codecs.Float:
		f := math.Trunc(x.Float())
		switch {
		case f >= -(1<<63) && f < 1<<63:
			return codecs.IntValue(int64(f)), nil
		case f > 0 && f < 1<<64:
			return codecs.UintValue(uint64(f)), nil
		}
		return codecs.Value{}, errOverflow
	case codecs.Decimal:
		n, _ := x.Digits()
		return integerOf(codecs.DecimalValue(decimal.FromBig(n.Big())))
	}
	if i, err := strconv.ParseInt(x.Str, 10, 64); err == nil {
		return codecs.IntValue(i), nil
	}
	u, err := strconv.ParseUint(x.Str, 10, 64)
	if err != nil {
		return codecs.Value{}, fmt.Errorf("%s is not an integer%s", codecs.Excerpt(x.Str), TextHint(x))
	}
	return codecs.UintValue(u), nil
}

func toFloat(x codecs.Value) (codecs.Value, error) {
	if x.Kind != codecs.String {
		return codecs.FloatValue(x.AsFloat()), nil
	}
	f, err := strconv.ParseFloat(x.Str, 64)
	if err != nil || strings.Trim(x.Str, "+-.0123456789eE") != "" || math.IsInf(f, 0) {
		return codecs.Value{}, fmt.Errorf("%s is not a number%s", codecs.Excerpt(x.Str), TextHint(x))
	}
	return codecs.FloatValue(f), nil
}

// toText keeps the digits with which a number was read: 1.10 is "1.10".
func toText(x codecs.Value) (codecs.Value, error) {
	if x.Kind == codecs.String {
		return x.WithoutDetail(), nil
	}
	text := string(codecs.AppendJSON(nil, x))
	if x.Kind == codecs.Bytes { // in JSON a string, which stays as it is
		text = strings.Trim(text, `"`)
	}
	return codecs.StringValue(text), nil
}

// extreme returns the smaller (sign -1) or larger (sign 1) of two numbers or texts, the first if they are equal.
func extreme(name string, sign int) Two {
	return func(a, b codecs.Value) (codecs.Value, error) {
		if (a.Kind == codecs.String) != (b.Kind == codecs.String) {
			return a, errMixed(name, a, b)
		}
		if codecs.Compare(b, a) == sign {
			return b, nil
		}
		return a, nil
	}
}

func errMixed(name string, a, b codecs.Value) error {
	return fmt.Errorf("%s() of %s and %s%s", name, a.Kind, b.Kind, NumberHint(a, b))
}

func floatFunction(f func(float64) float64) One {
	return func(x codecs.Value) (codecs.Value, error) { return finite(f(x.AsFloat())) }
}

func radians(degrees float64) float64 { return degrees * (math.Pi / 180) }

// geoDistance returns the length of the great circle between two places on a sphere with the mean radius of the earth.
func geoDistance(args []codecs.Value) (codecs.Value, error) {
	const radius = 6371.0088
	var at [4]float64
	for i, v := range args {
		most := 180.0
		if i%2 == 0 {
			most = 90
		}
		if f := v.AsFloat(); math.Abs(f) <= most {
			at[i] = radians(f)
		} else {
			return v, fmt.Errorf("geo_distance() takes latitudes from -90 to 90 and longitudes from -180 to 180, not %v", f)
		}
	}
	north, east := math.Sin((at[2]-at[0])/2), math.Sin((at[3]-at[1])/2)
	h := north*north + math.Cos(at[0])*math.Cos(at[2])*east*east
	return finite(2 * radius * math.Asin(math.Sqrt(min(1, h))))
}

func sign(x codecs.Value) (codecs.Value, error) {
	return codecs.IntValue(int64(codecs.Compare(x, codecs.IntValue(0)))), nil
}

func squareRoot(x codecs.Value) (codecs.Value, error) {
	if f := x.AsFloat(); f < 0 {
		return x, fmt.Errorf("cannot take the square root of the negative number %v", f)
	}
	return finite(math.Sqrt(x.AsFloat()))
}
