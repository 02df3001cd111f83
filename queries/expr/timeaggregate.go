package expr

import (
	"leat/codecs"
	"leat/codecs/temporal"
	"leat/operators/aggregates"
)

// takesIntervals reports whether the aggregate is a function of numbers that has a meaning for its intervals.
func (a *Aggregate) takesIntervals() bool {
	if fn := aggregates.Named(a.Fn); fn == nil || !fn.Intervals || a.Arg == nil {
		return false
	}
	x := a.Arg.asOperand()
	return x.isInterval() && x.ofTable()
}

// Spec compiles the aggregate. The functions know nothing of times: they get keys, ranks or summands in their place,
// and Spec.Result converts the result back.
func (a *Aggregate) Spec() aggregates.Spec {
	s := aggregates.Spec{Fn: a.Fn, Param: a.Param, Text: a.String(), Hint: TextHint}
	if a.By != nil {
		s.By = a.By.Rank().Value()
	}
	if a.Filter != nil {
		s.Filter, s.FilterText = a.Filter.Filter(), a.Filter.String()
	}
	if a.Arg == nil {
		return s
	}
	fn, arg := aggregates.Named(a.Fn), a.Arg
	if t := arg.Type(); t.HasDecimals() {
		s.Type = t
	}
	if fn.Groups {
		arg = arg.Key()
	}
	switch x := arg.asOperand(); {
	case a.takesIntervals() && a.Fn == "sum":
		arg, s.Result = arg.converted(temporal.Summand, KindDecimal), temporal.Sum
	case a.takesIntervals() && a.Fn == "avg":
		arg, s.Fn, s.Result = arg.converted(temporal.Summand, KindDecimal), "sum", temporal.Mean
	case a.takesIntervals():
		arg, s.Result = arg.converted(temporal.Length, KindInt), temporal.OfLength
	case fn.Sorts && x.ofTable() && x.logical != codecs.LogicalTime:
		arg = arg.converted(x.time().Sortable, KindText)
		s.Result = func(v codecs.Value) (codecs.Value, error) { return temporal.Restore(v), nil }
	}
	s.Arg = arg.Value()
	return s
}
