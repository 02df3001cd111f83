package logical

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// join gives a join of streams its Reach, if its conditions bound the distance between their event times.
func (t *timer) join(op Join, left, right *Node) (_ *Node, out marks) {
	l, r := t.marks[left], t.marks[right]
	switch scan, _ := right.Op.(Scan); {
	case scan.Versioned && !l.isTime(scan.AsOf):
		Refuse(sqlstate.At(sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"%s is not the event time of a stream on the left side of this join", scan.AsOf).
			WithHint("Declare it with CREATE TABLE … WITH (event_time = …), and join as_of() before other tables."), scan.At))
	case scan.Versioned:
		op.Reach, out = &relation.Reach{Table: true, BeforeMs: scan.TTLMs}, l
	case right.IsProbed():
		out = l
	case t.Continuous && len(l) > 0 && len(r) > 0:
		out = joinInWindows(&op, l, r, right.Has)
		if op.Reach == nil {
			out = joinInInterval(&op, l, r)
		}
		if op.Reach == nil {
			t.warn("a join of two streams keeps all of their rows: to limit that, compare their event times, as in " +
				"b.at BETWEEN a.at AND a.at + INTERVAL '1 hour'")
		}
	}
	return t.New(op, left, right), out
}

// joinInWindows looks for a condition that says that both rows are in the same window. It returns the marks of the
// output.
func joinInWindows(op *Join, l, r marks, right Set) (out marks) {
	var bound mark
	_, op.Conditions = divide(op.Conditions, func(c *scalar.Expr) bool {
		e, ok := EqualityOf(c, right)
		if !ok {
			return false
		}
		k := l.bound(e.Sides[0])
		if k.everyMs == 0 || k != r.bound(e.Sides[1]) || bound.everyMs != 0 && !k.sharesWindows(bound) {
			return false
		}
		bound = k
		return true
	})
	if bound.everyMs == 0 {
		return nil
	}
	op.Reach = &relation.Reach{TumblingMs: bound.everyMs, Calendar: bound.tumbling().Calendar}
	if op.Type != relation.Full {
		out = l.ofWindows(bound)
	}
	if op.Type == relation.Inner {
		maps.Copy(out, r.ofWindows(bound))
	}
	return out
}

// joinInInterval looks for conditions that bound the event time of the right row from below and from above. It returns
// the marks of the output, whose rows have the later of the two times.
func joinInInterval(op *Join, l, r marks) marks {
	reach := relation.Reach{BeforeMs: math.MaxInt64, AfterMs: math.MaxInt64}
	unitOf := func(time *scalar.Expr) codecs.TimeUnit { return cmp.Or(l.unit(time), r.unit(time)) }
	bounds := 0
	implied, rest := divide(op.Conditions, func(c *scalar.Expr) bool {
		low, high, strict, ok := ordering(c)
		if isCall(c, "=") && slices.ContainsFunc(c.Args, l.isTime) && slices.ContainsFunc(c.Args, r.isTime) &&
			unitOf(c.Args[0]) == unitOf(c.Args[1]) {
			reach = relation.Reach{}
		}
		if !ok {
			return false
		}
		low, lowShift := shifted(low)
		high, highShift := shifted(high)
		unit := unitOf(low)
		distance := ceilMilliseconds(max(0, highShift-lowShift), unit)
		switch {
		case unit != unitOf(high):
			return false
		case l.isTime(low) && r.isTime(high):
			reach.BeforeMs = min(reach.BeforeMs, distance)
		case r.isTime(low) && l.isTime(high):
			reach.AfterMs = min(reach.AfterMs, distance)
		default:
			return false
		}
		bounds++
		// Event times lack the fractions of a millisecond that timestamps and smaller units have.
		return !strict && highShift >= lowShift && low.Type.IsInteger() && unit.PerSecond() <= 1000
	})
	if max(reach.BeforeMs, reach.AfterMs) == math.MaxInt64 {
		return nil
	}
	op.Reach, op.Conditions, op.TimeBounds = &reach, rest, bounds-len(implied)
	switch {
	case op.Type.Filters(), reach.AfterMs == 0 && op.Type != relation.Full:
		return l
	case reach.BeforeMs == 0 && op.Type == relation.Inner:
		return r
	}
	return nil
}

// shifted returns the parts of a time to which a constant length is added. The length is in milliseconds for a
// timestamp, and in the unit of the time for an integer.
func shifted(e *scalar.Expr) (time *scalar.Expr, length int64) {
	if isCall(e, "+", "-") {
		if ms, ok := Milliseconds(e.Args[1]); ok && e.Name == "+" {
			return e.Args[0], ms
		} else if ok {
			return e.Args[0], -ms
		}
	}
	return e, 0
}
