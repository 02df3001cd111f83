package expr

import (
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/operators/aggregates"
)

// NeedsTimeTypes reports whether e, which may be nil, has an operation on times whose results are different with
// legacy.Rules.UntypedTimes. Dates and timestamps are compared by value with that rule too, and their texts sort
// correctly in the years 1 to 9999. So only their conversions to another notation count.
func (e *Expr) NeedsTimeTypes() bool {
	isClock := func(a *Expr) bool { return a.op == opConvert && a.args[0].asOperand().logical == codecs.LogicalTime }
	switch {
	case e == nil:
		return false
	case e.apply != nil && !e.asOperand().subtractsTimes(), e.op == opEach && e.of != nil:
		return true
	case e.op >= opEq && e.op <= opGe && isClock(e.args[0]) && isClock(e.args[1]): // their texts sort correctly
		return e.args[0].args[0].NeedsTimeTypes() || e.args[1].args[0].NeedsTimeTypes()
	case e.op == opConvert && e.changesTimes():
		return true
	}
	return e.body.NeedsTimeTypes() || slices.ContainsFunc(e.args, (*Expr).NeedsTimeTypes)
}

// changesTimes is NeedsTimeTypes for an opConvert itself.
func (e *Expr) changesTimes() bool {
	switch x := e.args[0].asOperand(); {
	case temporal.Is(x.logical) && !x.hasDate():
		return true
	case e.of == nil || !temporal.Is(e.of.Logical):
		return false
	case x.op == opLiteral:
		return e.convert(x.value).Str != x.value.Str
	default:
		return x.number || x.logical == codecs.LogicalDate && e.of.Logical != codecs.LogicalDate
	}
}

// NeedsTimeTypes is like that of an expression, for the function itself.
func (a *Aggregate) NeedsTimeTypes() bool {
	fn := aggregates.Named(a.Fn)
	return fn != nil && (a.takesIntervals() || fn.Groups && a.Arg.Key().NeedsTimeTypes() ||
		fn.Sorts && a.Arg.Rank().NeedsTimeTypes() || a.By.Rank().NeedsTimeTypes())
}
