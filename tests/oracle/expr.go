package oracle

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Expr is an expression of a query as a tree. Op is one of
//
//	lit            the literal Value
//	field, has     the field Path; Text is how a query writes it
//	named          the first of Args, a key of groups with the name Text
//	now, duration  the time, which the row resolves like a field, and a span of time
//	not and or     three-valued
//	== != < <= > >=
//	nil, notnil    null tests
//	in             the first of Args among the others, literals all
//	contains startsWith endsWith
//	any all map sum filter sortBy reduce    of an array; within, in an array
//	try    the second of Args if the first fails
//	+ - * / %  neg
//	?: ??
//	abs ceil floor round int float string len lower upper trim min max
//	slice, split, part (an element of split), trimset (trim of a set), and the functions
//	of text and time that parameters knows, and scalars, by their names
type Expr struct {
	Op   string
	Args []*Expr
	Path []Step
	Text string
	lit  value
	zone string // zone that functions assume for times in text that name none
}

var (
	errType     = errors.New("wrong type")
	errOverflow = errors.New("integer overflow")
	errDivision = errors.New("division by zero")
	errRange    = errors.New("result out of range")
)

// row resolves the fields of an expression.
type row func(e *Expr) value

// eval computes e. An error makes the row a dead letter.
func (e *Expr) eval(r row) (value, error) {
	switch e.Op {
	case "lit":
		return e.lit, nil
	case "duration": // its text is a number of ms, like "20ms"
		return convert("int", ofText(strings.TrimSuffix(e.Args[0].lit.s, "ms")))
	case "field", "now":
		return r(e), nil
	case "named":
		return e.Args[0].eval(r)
	case "any", "all", "map", "sum", "filter", "sortBy", "reduce":
		return e.each(r)
	case "try":
		if v, err := e.Args[0].eval(r); err == nil {
			return v, nil
		}
		return e.Args[1].eval(r)
	case "has":
		return ofBool(r(e).kind != missing), nil
	case "and", "or":
		return e.logic(r)
	case "?:":
		c, err := e.Args[0].condition(r)
		switch {
		case err != nil:
			return value{}, err
		case c.isTrue():
			return e.Args[1].eval(r)
		}
		return e.Args[2].eval(r)
	case "??":
		v, err := e.Args[0].eval(r)
		if err != nil || !v.none() {
			return v, err
		}
		return e.Args[1].eval(r)
	case "not":
		v, err := e.Args[0].condition(r)
		if err != nil || v.none() {
			return v, err
		}
		return ofBool(!v.b), nil
	}
	args := make([]value, len(e.Args))
	for i, a := range e.Args {
		v, err := a.eval(r)
		if err != nil {
			return value{}, err
		}
		args[i] = v
	}
	return e.apply(args)
}

// condition evaluates e and returns an error unless the value is a bool or null.
func (e *Expr) condition(r row) (value, error) {
	v, err := e.eval(r)
	if err == nil && !v.none() && v.kind != boolean {
		err = errType
	}
	return v, err
}

// logic evaluates "and" and "or" from left to right, up to the first operand that decides the result.
func (e *Expr) logic(r row) (value, error) {
	result := ofBool(e.Op == "and")
	for _, a := range e.Args {
		v, err := a.condition(r)
		switch {
		case err != nil:
			return value{}, err
		case v.none():
			result = value{kind: null}
		case v.b == (e.Op == "or"):
			return v, nil
		}
	}
	return result, nil
}

func (e *Expr) apply(args []value) (value, error) {
	switch e.Op {
	case "nil", "notnil":
		return ofBool(args[0].none() == (e.Op == "nil")), nil
	case "within":
		return within(args[0], args[1])
	case "in":
		return ofBool(slices.ContainsFunc(args[1:], func(v value) bool { return compare(v, args[0]) == 0 })), nil
	case "==", "!=", "<", "<=", ">", ">=":
		return compareAs(e.Op, args[0], args[1])
	case "contains", "startsWith", "endsWith":
		return textTest(e.Op, args[0], args[1])
	case "+", "-", "*", "/", "%":
		if args[0].none() || args[1].none() {
			return value{kind: null}, nil
		}
		return arithmetic(e.Op, args[0], args[1])
	}
	if e.Op == "len" && args[0].kind == array {
		return ofInt(int64(len(args[0].in.list))), nil
	}
	if f := scalarNamed(e.Op); f != nil {
		return f.call(args)
	}
	if parameters(e.Op) != "" {
		return callText(e.Op, e.inZone(args))
	}
	return call(e.Op, args)
}

// compareAs applies a comparison operator. Every comparison with null is false. Values of different types are not
// equal. Only two numbers or two strings can be ordered; the rest is an error.
func compareAs(op string, a, b value) (value, error) {
	if a.none() || b.none() {
		return ofBool(false), nil
	}
	alike := a.rank() == b.rank()
	switch op {
	case "==":
		return ofBool(alike && compare(a, b) == 0), nil
	case "!=":
		return ofBool(!alike || compare(a, b) != 0), nil
	}
	if !alike || !a.number() && a.kind != text {
		return value{}, errType
	}
	c := compare(a, b)
	return ofBool(c < 0 && op[0] == '<' || c > 0 && op[0] == '>' || c == 0 && len(op) == 2), nil
}

func textTest(op string, a, b value) (value, error) {
	for _, v := range []value{a, b} {
		if !v.none() && v.kind != text {
			return value{}, errType
		}
	}
	if a.none() || b.none() {
		return ofBool(false), nil
	}
	switch op {
	case "startsWith":
		return ofBool(strings.HasPrefix(a.s, b.s)), nil
	case "endsWith":
		return ofBool(strings.HasSuffix(a.s, b.s)), nil
	}
	return ofBool(strings.Contains(a.s, b.s)), nil
}

func arithmetic(op string, a, b value) (value, error) {
	switch {
	case op == "+" && a.kind == text && b.kind == text:
		return ofText(a.s + b.s), nil
	case !a.number() || !b.number():
		return value{}, errType
	case a.kind == decimal || b.kind == decimal:
		return decimals(op, a, b)
	case op == "/":
		if b.float() == 0 {
			return value{}, errDivision
		}
		return finite(a.float() / b.float())
	case a.whole() && b.whole():
		return integers(op, a.exact().Num(), b.exact().Num())
	}
	x, y := a.float(), b.float()
	switch op {
	case "+":
		return finite(x + y)
	case "-":
		return finite(x - y)
	case "*":
		return finite(x * y)
	default:
		if y == 0 {
			return value{}, errDivision
		}
		return finite(math.Mod(x, y))
	}
}

func integers(op string, x, y *big.Int) (value, error) {
	z := new(big.Int)
	switch op {
	case "+":
		z.Add(x, y)
	case "-":
		z.Sub(x, y)
	case "*":
		z.Mul(x, y)
	default:
		if y.Sign() == 0 {
			return value{}, errDivision
		}
		z.Rem(x, y)
	}
	v, ok := ofWhole(z)
	if !ok {
		return value{}, errOverflow
	}
	return v, nil
}

func finite(f float64) (value, error) {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return value{}, errRange
	}
	return ofFloat(f), nil
}

// call applies a function or a negation. If an argument is null, so is the result.
func call(fn string, args []value) (value, error) {
	none := false
	for i, v := range args {
		none = none || v.none()
		number := v.number() && !slices.Contains([]string{"len", "lower", "upper", "trim"}, fn)
		str := v.kind == text && slices.Contains([]string{"len", "lower", "upper", "trim", "int", "float", "decimal"}, fn)
		if fn == "min" || fn == "max" {
			str = v.kind == text
		}
		if !v.none() && !number && !str && fn != "string" {
			return value{}, fmt.Errorf("argument %d: %w", i, errType)
		}
	}
	if none {
		return value{kind: null}, nil
	}
	v := args[0]
	switch fn {
	case "string":
		if v.kind != text {
			v = ofText(v.json()) // a number that was read keeps its digits
		}
		return v, nil
	case "len":
		return ofInt(int64(utf8.RuneCountInString(v.s))), nil
	case "lower":
		return ofText(strings.ToLower(v.s)), nil
	case "upper":
		return ofText(strings.ToUpper(v.s)), nil
	case "trim":
		return ofText(strings.TrimSpace(v.s)), nil
	case "int", "float", "decimal":
		return convert(fn, v)
	case "min", "max":
		for _, w := range args[1:] {
			if (w.kind == text) != (v.kind == text) {
				return value{}, errType
			}
			if c := compare(w, v); c < 0 && fn == "min" || c > 0 && fn == "max" {
				v = w
			}
		}
		return v, nil
	}
	return numeric(fn, args)
}

func convert(fn string, v value) (value, error) {
	switch {
	case fn == "decimal" && v.kind == text:
		number, ok := ofNumber(v.s)
		if !ok {
			return value{}, errType
		}
		return convert(fn, number)
	case fn == "decimal":
		return ofDecimal(v.digits())
	case fn == "float" && v.kind == text:
		f, err := strconv.ParseFloat(v.s, 64)
		if err != nil || strings.Trim(v.s, "+-.0123456789eE") != "" {
			return value{}, errType
		}
		return finite(f)
	case fn == "float":
		return ofFloat(v.float()), nil
	case v.kind == text:
		i, ok := new(big.Int).SetString(v.s, 10)
		if !ok {
			return value{}, errType
		}
		return integers("+", i, new(big.Int))
	case v.whole():
		return v, nil
	case v.kind == float:
		i, _ := new(big.Float).SetFloat64(v.f).Int(nil)
		return integers("+", i, new(big.Int))
	}
	r := v.exact()
	return integers("+", new(big.Int).Quo(r.Num(), r.Denom()), new(big.Int))
}

// numeric applies neg or a function that returns a number of the type of its argument.
func numeric(fn string, args []value) (value, error) {
	v := args[0]
	if fn == "round" && len(args) == 2 && args[1].i < 0 {
		return roundTo(v, args[1].i)
	}
	if v.whole() {
		if fn == "neg" || fn == "abs" && v.i <= 0 && v.kind == integer {
			return integers("-", new(big.Int), v.exact().Num())
		}
		return v, nil
	}
	if v.kind == decimal {
		return wholeDecimal(fn, args)
	}
	switch fn {
	case "neg":
		return ofFloat(-v.f), nil
	case "abs":
		return ofFloat(math.Abs(v.f)), nil
	case "ceil":
		return ofFloat(math.Ceil(v.f)), nil
	case "floor":
		return ofFloat(math.Floor(v.f)), nil
	case "round":
		if len(args) == 1 || args[1].i == 0 {
			return ofFloat(math.Round(v.f)), nil
		}
		return ofFloat(roundDecimal(v.f, int(args[1].i))), nil
	}
	panic("no function " + fn)
}

// roundDecimal rounds the shortest decimal that reads back as f, half away from zero.
func roundDecimal(f float64, digits int) float64 {
	exact, ok := new(big.Rat).SetString(strconv.FormatFloat(f, 'g', -1, 64))
	if !ok || f == 0 {
		return f
	}
	rounded, err := strconv.ParseFloat(exact.FloatString(digits), 64)
	must(err)
	return math.Copysign(rounded, f)
}
