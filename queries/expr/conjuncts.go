package expr

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// Conjuncts returns the operands of a condition like a and b, in the order of their evaluation. Any other condition is
// its own single conjunct.
func (e *Expr) Conjuncts() []*Expr {
	if e.op == opAnd {
		return e.args
	}
	return []*Expr{e}
}

// IsBound reports whether the expression orders a field and a literal, as a > 5 does. lower says that it holds for the
// great values of the field.
func (e *Expr) IsBound() (column int, limit codecs.Value, lower, is bool) {
	if !e.op.orders() || e.sql != nil {
		return 0, limit, false, false
	}
	field, literal, lower := e.args[0], e.args[1], e.op == opGt || e.op == opGe
	if field.op == opLiteral {
		field, literal, lower = literal, field, !lower
	}
	return field.col, literal.value, lower, field.op == opField && literal.op == opLiteral
}

// ValueCanFail reports whether the expression may fail for a row whose fields have the kinds of their scope. It is true
// in case of doubt.
func (e *Expr) ValueCanFail() bool {
	all := func(k Kinds) bool {
		return !slices.ContainsFunc(e.args, func(a *Expr) bool { return a.kinds&^(k|KindNull) != 0 })
	}
	switch {
	case e.sql != nil:
		return e.sql.CanFail
	case slices.ContainsFunc(e.args, (*Expr).ValueCanFail):
		return true
	case e.op.orders():
		return e.changes != nil || !all(KindNumber) && !all(KindText)
	}
	switch e.op {
	case opLiteral, opField, opConvert, opHas, opIsNull, opNotNull, opEq, opNe, opIn:
		return false
	case opNot, opAnd, opOr:
		return !all(KindBool)
	case opContains, opStartsWith, opEndsWith:
		return !all(KindText)
	}
	return true
}

// TestCanFail is like ValueCanFail for an expression that is used as a condition.
func (e *Expr) TestCanFail() bool { return e.kinds&^(KindBool|KindNull) != 0 || e.ValueCanFail() }

// NotFalse compiles a condition to a Bool that is true unless the condition is false: also if it is null, or fails.
func (e *Expr) NotFalse() dataflow.Expr {
	test := compileTest(e)
	return valueFunc(func(b *dataflow.Batch, row int) (codecs.Value, error) {
		t, err := test(b, row)
		return codecs.BoolValue(err != nil || t != no), nil
	})
}

// Compared returns the operands of each ==, != and in within e, which may be nil. uniq compares its array with itself.
func (e *Expr) Compared() (pairs [][2]*Expr) {
	if e == nil {
		return nil
	}
	e.visit(func(part *Expr) {
		if part.op == opEq || part.op == opNe || part.op == opWithin {
			pairs = append(pairs, [2]*Expr{part.args[0], part.args[1]})
		} else if part.call != nil && part.call.Name == "uniq" {
			pairs = append(pairs, [2]*Expr{part.args[0], part.args[0]})
		}
	})
	return pairs
}
