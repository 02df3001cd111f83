package expr

import (
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/operators/aggregates"
)

// A time or a duration of Avro or Protobuf is a whole number of milliseconds, and its codecs.Detail has the rest. Keys,
// ranks, and comparisons with other such times or with literal times get it as a number with a fraction. Arithmetic and
// comparisons with plain integers see whole milliseconds, so that at == at + 0.

// isFine reports whether the values of e can have such a detail.
func (e *Expr) isFine() bool {
	if e.sql != nil || e.changes != nil || e.op == opConvert || !e.mayHaveTimes() {
		return false
	}
	t := e.declaredType()
	return t.IsFineTime() && t.Kinds.Values() == codecs.Kinds(codecs.Int)
}

// HasMicroseconds reports whether Key gives the values of e a fraction. e may be nil.
func (e *Expr) HasMicroseconds() bool { return e != nil && e.isFine() }

// withFraction returns e, which isFine, with all its digits. It keeps the type, from which sinks derive their schemas.
func (e *Expr) withFraction() *Expr { return e.converted(codecs.Value.WithFraction, e.kinds) }

// fineLiteral returns the milliseconds of a literal that says more than a whole number of them: a fraction, or a time
// in text.
func (x operand) fineLiteral(v codecs.Value) (ms codecs.Value, ok bool) {
	if v.Kind != codecs.String {
		return v, v.Kind == codecs.Float || v.Kind == codecs.Decimal
	}
	p, ok := temporal.Parse(v.Str)
	switch {
	case !ok || p.Infinite != 0:
	case p.Form == temporal.Clock && x.logical == codecs.LogicalTime,
		p.Form == temporal.Instant && x.hasDate(), p.Form < temporal.Instant && x.logical == codecs.LogicalLocalTimestamp:
		whole := codecs.IntValue(time.Unix(p.Seconds, p.Nanos).UnixMilli())
		return whole.WithDetail(codecs.NanosDetail(p.Nanos)).WithFraction(), true
	}
	return v, false
}

// bindFineComparison makes a comparison use all digits if both operands have them, and reports whether it has.
func (e *Expr) bindFineComparison(operands []operand) bool {
	for i, x := range operands {
		other := operands[1-i]
		if !x.isFine() {
			continue
		}
		if other.isFine() {
			e.args[1-i] = other.withFraction()
		} else if ms, ok := x.fineLiteral(other.value); ok && other.op == opLiteral {
			e.args[1-i] = literal(ms)
		} else {
			continue
		}
		e.args[i] = x.withFraction()
		return true
	}
	return false
}

// bindFineList is like bindFineComparison for x in [a, b].
func (e *Expr) bindFineList(x operand) bool {
	isCoarse := func(v codecs.Value) bool {
		_, ok := x.fineLiteral(v)
		return !ok && !v.IsNull()
	}
	if !x.isFine() || slices.ContainsFunc(e.list, isCoarse) {
		return false
	}
	for i, v := range e.list {
		e.list[i], _ = x.fineLiteral(v)
	}
	e.args[0] = x.withFraction()
	return true
}

// fineArgument returns the argument of an aggregate with all its digits, and the conversion of the result, which may
// be nil.
func (a *Aggregate) fineArgument() (arg *Expr, result func(codecs.Value) (codecs.Value, error)) {
	fn := aggregates.Named(a.Fn)
	if slices.Contains([]string{"min", "max", "mode", "sum"}, a.Fn) {
		result = func(v codecs.Value) (codecs.Value, error) { return v.WithoutFraction(), nil }
	}
	switch {
	case fn.Groups, a.Fn == "min", a.Fn == "max":
		return a.Arg.withFraction(), result
	case (a.Fn == "sum" || a.Fn == "avg") && a.Arg.Type().WellKnown == codecs.ProtoDuration:
		return a.Arg.converted(func(v codecs.Value) codecs.Value {
			if v.Detail().Nanos() == 0 {
				return v
			}
			return codecs.FloatValue(v.WithFraction().AsFloat())
		}, KindInt|KindFloat), result
	}
	return a.Arg, nil
}
