package expr

import (
	"fmt"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/dataflow"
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
		s.By = a.By.Rank().argument()
	}
	if a.Filter != nil {
		s.Filter, s.FilterText = a.Filter.Filter(), a.Filter.identity()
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
	case a.Arg.isFine():
		arg, s.Result = a.fineArgument()
	case fn.Groups && fn.Sorts && a.Arg.IsCaseless():
		arg, s.Result = arg.converted(markCaseless, arg.kinds), restoreCaseless
		s.Notations = a.Arg.converted(sortableCaseless, arg.kinds).Value()
	case choosesByOrder(a.Fn) && arg.IsCaseless():
		arg, s.Result = arg.converted(sortableCaseless, arg.kinds), restoreCaseless
	case a.takesIntervals() && a.Fn == "sum":
		arg, s.Result = arg.converted(temporal.Summand, KindDecimal), temporal.Sum
	case a.takesIntervals() && a.Fn == "avg":
		arg, s.Fn, s.Result = arg.converted(temporal.Summand, KindDecimal), "sum", temporal.Mean
	case a.takesIntervals():
		arg, s.Result = arg.converted(temporal.Length, KindInt), temporal.OfLength
	case fn.Sorts && x.ofTable() && x.logical != codecs.LogicalTime:
		arg = arg.converted(x.time().Sortable, KindText)
		if fn.Groups && x.isInterval() {
			arg, s.Notations = x.Rank(), arg.Value()
		}
		s.Result = func(v codecs.Value) (codecs.Value, error) { return temporal.Restore(v), nil }
	}
	s.Arg = arg.argument()
	if a.ByTime {
		OrderByTime(&s, a.StoresPlainTimes)
	}
	return s
}

// argument is like Value, and lets an aggregate see through a conversion that keeps most cells of a column.
func (e *Expr) argument() dataflow.Expr {
	if e.op != opTyped || e.sql.Keeps.Kinds == 0 || e.args[0].op != opField {
		return e.Value()
	}
	return &aggregates.Converted{Expr: e.Value(), Column: dataflow.Column(e.args[0].col), Keeps: e.sql.Keeps.hasAll}
}

// identity returns a text that only equal expressions have. In SQL, different columns may have the same name.
func (e *Expr) identity() string {
	var columns []int
	e.WithColumns(func(column int) int {
		columns = append(columns, column)
		return column
	})
	return fmt.Sprint(e, columns)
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
