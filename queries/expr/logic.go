package expr

import (
	"fmt"
	"strings"

	"leat/codecs"
	"leat/dataflow"
)

// compileTest compiles a condition.
func compileTest(e *Expr) testFunc {
	switch e.op {
	case opLiteral:
		if e.value.Kind == codecs.Bool || e.value.IsNull() {
			c := unknown
			if !e.value.IsNull() {
				c = truthOf(e.value.Bool())
			}
			return func(*dataflow.Batch, int) (truth, error) { return c, nil }
		}
	case opHas:
		col := e.col
		return func(b *dataflow.Batch, row int) (truth, error) {
			return truthOf(b.Columns.Cols[col].Kinds[row] != codecs.Missing), nil
		}
	case opHasPart:
		part := compilePart(e)
		return func(b *dataflow.Batch, row int) (truth, error) {
			v, err := part(b, row)
			return truthOf(v.Kind != codecs.Missing), err
		}
	case opNot:
		x := compileTest(e.args[0])
		return func(b *dataflow.Batch, row int) (truth, error) {
			switch c, err := x(b, row); {
			case err != nil:
				return no, err
			case c == unknown:
				return unknown, nil
			default:
				return c ^ yes, nil
			}
		}
	case opAnd:
		return compileLogic(e, no)
	case opOr:
		return compileLogic(e, yes)
	case opEq, opNe, opLt, opLe, opGt, opGe:
		return compileComparison(e)
	case opIsNull, opNotNull:
		return compileNullTest(e)
	case opIn:
		return compileIn(e)
	case opWithin:
		return compileWithin(e)
	case opContains, opStartsWith, opEndsWith:
		return compileTextTest(e)
	case opMatches:
		return textTest(e, compileValue(e.args[0]), e.re.Matches)
	}
	return testOf(e)
}

// testOf compiles an expression of any kind as a condition.
func testOf(e *Expr) testFunc {
	x := compileValue(e)
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		switch {
		case err != nil:
			return no, err
		case v.Kind == codecs.Bool:
			return truth(v.Num), nil
		case v.IsNull():
			return unknown, nil
		}
		return no, e.at(fmt.Errorf("%s where a bool is needed", v.Kind))
	}
}

// compileLogic compiles and (decisive: no) and or (decisive: yes). Operands are evaluated in
// order up to the first decisive one. Without one, the result is null if any operand is null.
func compileLogic(e *Expr, decisive truth) testFunc {
	operands := make([]testFunc, len(e.args))
	for i, a := range e.args {
		operands[i] = compileTest(a)
	}
	other := decisive ^ yes
	if len(operands) == 2 {
		x, y := operands[0], operands[1]
		return func(b *dataflow.Batch, row int) (truth, error) {
			c, err := x(b, row)
			if err != nil || c == decisive {
				return c, err
			}
			d, err := y(b, row)
			if err != nil || d == decisive || c == other {
				return d, err
			}
			return unknown, nil
		}
	}
	return func(b *dataflow.Batch, row int) (truth, error) {
		result := other
		for _, x := range operands {
			c, err := x(b, row)
			if err != nil || c == decisive {
				return c, err
			}
			if c == unknown {
				result = unknown
			}
		}
		return result, nil
	}
}

func compileNullTest(e *Expr) testFunc {
	want := e.op == opIsNull
	if x := e.args[0]; x.op == opField {
		col := x.col
		return func(b *dataflow.Batch, row int) (truth, error) {
			return truthOf((b.Columns.Cols[col].Kinds[row] <= codecs.Null) == want), nil
		}
	}
	x := compileValue(e.args[0])
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		return truthOf(v.IsNull() == want), err
	}
}

func compileTextTest(e *Expr) testFunc {
	test := strings.Contains
	switch e.op {
	case opStartsWith:
		test = strings.HasPrefix
	case opEndsWith:
		test = strings.HasSuffix
	}
	x := compileValue(e.args[0])
	if lit := e.args[1]; lit.op == opLiteral && lit.value.Kind == codecs.String {
		part := lit.value.Str
		return textTest(e, x, func(b *dataflow.Batch, s string) (bool, error) { return test(s, part), b.Spend(len(s)) })
	}
	y := compileValue(e.args[1])
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		if err != nil {
			return no, err
		}
		w, err := y(b, row)
		if err != nil {
			return no, err
		}
		for _, operand := range [...]codecs.Value{v, w} {
			if !operand.IsNull() && operand.Kind != codecs.String {
				return no, e.notText(operand)
			}
		}
		if err := b.Spend(len(v.Str) + len(w.Str)); err != nil {
			return no, e.at(err)
		}
		return truthOf(!v.IsNull() && !w.IsNull() && test(v.Str, w.Str)), nil
	}
}

// textTest compiles a test of a string; null does not pass it.
func textTest(e *Expr, x valueFunc, test func(*dataflow.Batch, string) (bool, error)) testFunc {
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		switch {
		case err != nil || v.IsNull():
			return no, err
		case v.Kind != codecs.String:
			return no, e.notText(v)
		}
		passes, err := test(b, v.Str)
		if err != nil {
			return no, e.at(err)
		}
		return truthOf(passes), nil
	}
}

// notText returns the error for an operand that is not a string.
func (e *Expr) notText(operand codecs.Value) error {
	hint := ""
	if e.op == opContains && operand.Kind == codecs.Array {
		hint = "; to search an array, write x in list"
	}
	return e.at(fmt.Errorf("%s of %s%s", symbols[e.op].text, operand.Kind, hint))
}
