package expr

import (
	"leat/codecs"
	"leat/codecs/temporal"
	"leat/operators/aggregates"
)

// takesIntervals reports whether the aggregate is a function of numbers that has a meaning for its intervals.
func (a *Aggregate) takesIntervals() bool {
	fn := aggregates.Named(a.Fn)
	return fn != nil && fn.Intervals && a.Arg.HasNotations()
}

// Spec compiles the aggregate. The functions know nothing of times: they get keys, ranks or summands in their place,
// and Spec.Result converts the result back.
func (a *Aggregate) Spec() aggregates.Spec {
	s := aggregates.Spec{Fn: a.Fn, Param: a.Param, Separator: a.Separator, Text: a.String(), Hint: TextHint}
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
	if fn.Groups && (!fn.Sorts || !arg.HasNotations()) {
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
		if arg = arg.converted(x.time().Sortable, KindText); fn.Groups && x.isInterval() {
			arg, s.Notations = x.Rank(), arg.Value()
		}
		s.Result = func(v codecs.Value) (codecs.Value, error) { return temporal.Restore(v), nil }
	}
	s.Arg = arg.Value()
	return s
}

// HasNotations reports whether equal values of e may have different meanings, so that Key must not be written in their
// place. For example, 30 days equal a month, but not when they are added to a date. e may be nil.
func (e *Expr) HasNotations() bool {
	if e == nil {
		return false
	}
	x := e.asOperand()
	return x.ofTable() && x.isInterval()
}
