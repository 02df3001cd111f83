package expr

import (
	"slices"

	"leat/queries/expr/functions"
)

// NullColumns returns columns that are null or missing in every row for which a condition is true. It finds those that
// the condition tests directly, as in a == nil and not has(b).
func (e *Expr) NullColumns() []int { return e.nullColumnsIf(true) }

// nullColumnsIf is like NullColumns for the rows for which the condition has the given result.
func (e *Expr) nullColumnsIf(result bool) (columns []int) {
	switch {
	case e.op == opNot:
		return e.args[0].nullColumnsIf(!result)
	case e.op == opHas && !result:
		return []int{e.col}
	case e.op == opIsNull && result, e.op == opNotNull && !result:
		if column, is := e.args[0].IsField(); is {
			return []int{column}
		}
	case e.op == opAnd && result, e.op == opOr && !result: // all operands have that result
		for _, a := range e.args {
			columns = append(columns, a.nullColumnsIf(result)...)
		}
	case e.op == opAnd, e.op == opOr: // any one of them may have it
		columns = e.args[0].nullColumnsIf(result)
		for _, a := range e.args[1:] {
			also := a.nullColumnsIf(result)
			columns = slices.DeleteFunc(columns, func(column int) bool { return !slices.Contains(also, column) })
		}
	}
	return columns
}

// Elements returns the elements of an array such as [a, b]. Any other expression is its own single element.
func (e *Expr) Elements() []*Expr {
	if e.op == opCall && e.call == functions.Array {
		return e.args
	}
	return []*Expr{e}
}
