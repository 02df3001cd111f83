package scalar

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
)

// The functions that are not safe, but fail only if a value is out of range or a constant is wrong. Plans depend on
// these lists, see plan.Revision.
var (
	totalFunctions = []string{
		"+", "-", "*", "||", "@", "abs", "ceil", "ceiling", "floor", "round", "trunc", "array[]", "jsonb_build_array",
	}
	// totalWithConstants need a constant for all arguments but one.
	totalWithConstants = []string{
		"extract", "date_part", "date_trunc", "date_bin", "timezone", "substring", "substr", "split_part",
	}
	divisions = []string{"/", "%", "mod", "div"}
	matchings = []string{"~", "!~", "~*", "!~*"}
)

// IsPartial reports whether the operation of this node is undefined for some ordinary values, as a division is for zero
// and a cast to integer for most texts. Unlike CanFail, it ignores the operands and the overflow of arithmetic.
func (e *Expr) IsPartial() bool {
	if _, _, isTuple := e.TupleParts(); isTuple || e.fn == nil || e.fn.safe || e.Op == OpNow {
		return false
	}
	variables := slices.DeleteFunc(slices.Clone(e.Args), func(a *Expr) bool { return a.Op == OpConstant })
	switch {
	case e.Op == OpCast:
		return !e.Type.IsText() && !(e.Type.IsTime() && e.Args[0].Type.IsTime())
	case slices.Contains(totalWithConstants, e.Name):
		return len(variables) > 1
	case slices.Contains(divisions, e.Name):
		divisor := e.Args[1]
		return divisor.Op != OpConstant || divisor.Value.AsFloat() == 0
	case slices.Contains(matchings, e.Name):
		return e.Args[1].Op != OpConstant
	}
	return !slices.Contains(totalFunctions, e.Name)
}

// OnlyIf returns CASE WHEN condition THEN e END, with exactly the type of e.
func OnlyIf(condition, e *Expr) *Expr { return choose([]*Expr{condition, e, Null(e.Type)}, e.Type) }

// TrueIfFails returns a condition with the value of another one, which is true for the rows for which that fails.
func TrueIfFails(condition *Expr) *Expr {
	if !condition.CanFail() {
		return condition
	}
	eval := direct(func(args []*expr.Expr) expr.Func {
		test := args[0].Func()
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			if v, err := test(b, row); err == nil {
				return v, nil
			}
			return codecs.BoolValue(true), nil
		}
	})
	return newCall(function{name: "true_if_fails", eval: eval, nulls: true, safe: true}, condition.Type, condition)
}
