package scalar

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/sql/sqltype"
)

// Compile returns e for the evaluator that specs use. number returns the index of a column. e may be nil.
func Compile(e *Expr, number func(ColumnID) int) *expr.Expr {
	if e == nil {
		return nil
	}
	typed := expr.Typed{Type: e.Type.Codec(), Text: e, CanFail: e.canFail}
	switch e = e.shortcut(); {
	case e.Op == OpColumn:
		return typed.As(expr.Column(number(e.Column), e.Name, expr.KindAny))
	case e.Op == OpConstant:
		return typed.Constant(e.Value)
	case e.Op == OpCast && e.eval == nil:
		return typed.As(Compile(e.Args[0], number))
	case e.Op == OpIn:
		list := make([]codecs.Value, len(e.Args)-1)
		for i, item := range e.Args[1:] {
			list[i] = equated(item).Value
		}
		return typed.In(Compile(e.operand(0), number), list)
	}
	args := make([]*expr.Expr, len(e.Args))
	for i := range args {
		args[i] = Compile(e.operand(i), number)
	}
	_, isNative := e.eval.(native)
	switch {
	case e.Op == OpNotDistinct:
		return typed.Operation("=", args...)
	case e.Op == OpCase:
		return nested(typed, e.Name, args, 2)
	case e.fn == nil:
		return typed.Operation(e.Name, args...)
	case isNative:
		return nested(typed, e.Name, args, 1)
	}
	typed.Notation, typed.Keeps = e.fn.notation, e.fn.keeps
	return typed.Call(e.closure, args...)
}

// nested applies an operation to the first n operands and to its own result for the others.
func nested(typed expr.Typed, name string, args []*expr.Expr, n int) *expr.Expr {
	result := args[len(args)-1]
	for end := len(args) - 1; end > 0; end -= n {
		result = typed.Operation(name, append(args[end-n:end:end], result)...)
	}
	return result
}

// operand returns the expression that is evaluated for an argument.
func (e *Expr) operand(i int) *Expr {
	a := e.Args[i]
	if e.Strict() && a.Op == OpCast && a.Type == sqltype.Of(sqltype.Numeric) && a.Args[0].Type.IsInteger() {
		a = a.Args[0] // functions take a numeric of any Kind
	}
	switch {
	case e.Op == OpNotDistinct:
		return NullKey(a)
	case e.Op != OpIn && !e.isComparison():
		return a
	case a.Op == OpConstant && a.Type.IsNumber():
		if whole := Int(int64(a.Value.AsFloat())); codecs.Compare(whole.Value, a.Value) == 0 {
			return whole // filters are fastest with integers
		}
	case e.Op == OpIn || e.Name == "=" || e.Name == "<>":
		return equated(a)
	}
	return Rank(a)
}
