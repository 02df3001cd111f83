package logical

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// Milliseconds returns the length of a constant that is an interval, or an integer of milliseconds. ok is false for
// other expressions, and for an interval with months or with fractions of a millisecond.
func Milliseconds(e *scalar.Expr) (ms int64, ok bool) {
	if e.Op != scalar.OpConstant || e.Value.IsNull() {
		return 0, false
	}
	length := e
	if e.Type.Plain() == sqltype.Of(sqltype.Interval) {
		part := func(name string) *scalar.Expr { return call("extract", scalar.Text(name), e) }
		if Must(part("month").Eval()).AsFloat() != 0 || Must(part("year").Eval()).AsFloat() != 0 {
			return 0, false
		}
		length = call("*", part("epoch"), scalar.Int(1000))
	} else if !e.Type.IsInteger() {
		return 0, false
	}
	f := Must(length.Eval()).AsFloat()
	return int64(f), f == math.Trunc(f) && math.Abs(f) <= dataflow.MaxEventTime
}

// length returns a length of time that can be added to a time. unit is that of an integer.
func length(time *scalar.Expr, unit codecs.TimeUnit, ms int64) *scalar.Expr {
	if time.Type.IsInteger() {
		return inUnit(scalar.Int(ms), unit)
	}
	return cast(scalar.Text(fmt.Sprint(ms, " milliseconds")), sqltype.Interval)
}

// floor rounds a time down to a multiple of a length since 1970.
func floor(time *scalar.Expr, unit codecs.TimeUnit, ms int64) *scalar.Expr {
	step := length(time, unit, ms)
	if time.Type.IsInteger() {
		return call("-", time, call("%", call("+", call("%", time, step), step), step))
	}
	return call("date_bin", step, time, cast(scalar.Text("1970-01-01"), time.Type.Base))
}

// computeWindows returns the output of Windows by ordinary operations, which need no watermark.
func (p *Planner) computeWindows(w Windows, in *Node) *Node {
	if w.Window.SessionMs > 0 {
		return p.computeSessions(w, in)
	}
	size, every := lengthsOf(&w.Window)
	at, instant := w.localTime()
	start := floor(at, w.Unit, every)
	if size != every {
		var ordinal *scalar.Expr
		in, ordinal = p.Repeat(in, scalar.Int((size+every-1)/every))
		start = call("-", start, call("*", length(at, w.Unit, every), call("-", ordinal, scalar.Int(1))))
		in = p.Filter(in, call("<", at, call("+", start, length(at, w.Unit, size))))
	}
	end := call("+", start, length(at, w.Unit, size))
	return p.Extend(in, Output{w.Start, instant(start)}, Output{w.End, instant(end)})
}

// localTime returns w.Time on the clock that the windows follow, and the conversion back.
func (w Windows) localTime() (at *scalar.Expr, instant func(*scalar.Expr) *scalar.Expr) {
	name := ZoneOf(&w.Window)
	if name == "" {
		return w.Time, func(e *scalar.Expr) *scalar.Expr { return e }
	}
	zone := scalar.Text(name)
	if name[0] == '+' || name[0] == '-' { // as a text, it would count westwards
		_, seconds := time.Unix(0, 0).In(w.Window.Calendar.Zone).Zone()
		zone = cast(scalar.Text(fmt.Sprint(seconds, " seconds")), sqltype.Interval)
	}
	convert := func(e *scalar.Expr) *scalar.Expr { return call("timezone", zone, e) }
	if !w.Time.Type.IsInteger() {
		return convert(w.Time), convert
	}
	second := length(w.Time, w.Unit, 1000)
	at = call("to_timestamp", cast(call("/", floor(w.Time, w.Unit, 1000), second), sqltype.Float8))
	return convert(at), func(e *scalar.Expr) *scalar.Expr {
		return call("*", cast(call("extract", scalar.Text("epoch"), convert(e)), sqltype.Int8), second)
	}
}

// InZone returns tumbling or hopping windows that follow the local time of a valid zone. "" stands for UTC.
func InZone(w relation.Window, name string) relation.Window {
	zone, _ := codecs.ParseZone(name)
	if name == "" || zone == time.UTC {
		return w
	}
	text := func(ms int64) string { return fmt.Sprint(float64(ms)/float64((24*time.Hour).Milliseconds()), "d") }
	w.Calendar = &relation.Calendar{Zone: zone, Size: text(cmp.Or(w.TumblingMs, w.HoppingMs))}
	if w.EveryMs > 0 {
		w.Calendar.Every = text(w.EveryMs)
	}
	return w
}

// ZoneOf returns the zone that InZone has given to windows, or "".
func ZoneOf(w *relation.Window) string {
	if w.Calendar == nil {
		return ""
	}
	return w.Calendar.Zone.String()
}

// lengthsOf returns the size of tumbling or hopping windows, and the time between their starts.
func lengthsOf(w *relation.Window) (size, every int64) {
	return cmp.Or(w.TumblingMs, w.HoppingMs), cmp.Or(w.TumblingMs, w.EveryMs)
}

// computeSessions finds the rows that follow a gap. The last of these up to a row is the start of its session.
func (p *Planner) computeSessions(w Windows, in *Node) *Node {
	greatest := func(s Sorting, e *scalar.Expr) *scalar.Expr {
		var calls []Call
		result := p.AddCall(&calls, "max", e)
		in = p.Over(in, Over{Sorting: s, Calls: each(calls, func(c Call) OverCall {
			return OverCall{Call: c, Frame: DefaultFrame()}
		})})
		return result
	}
	byTime, gap := Sorting{w.Partition, []scalar.SortKey{{Expr: w.Time}}}, length(w.Time, w.Unit, w.Window.SessionMs)
	previous := OverCall{Function: "lag", Args: []*scalar.Expr{w.Time}, Frame: DefaultFrame()}
	previous.Column = p.Column("previous", w.Time.Type)
	in = p.Over(p.Filter(in, scalar.Not(scalar.IsNull(w.Time))), Over{Sorting: byTime, Calls: []OverCall{previous}})
	start := greatest(byTime, When(call("<", w.Time, call("+", previous.Column, gap)), scalar.Null(w.Time.Type), w.Time))
	last := greatest(Sorting{Partition: append(slices.Clip(w.Partition), start)}, w.Time)
	return p.Extend(in, Output{w.Start, start}, Output{w.End, call("+", last, gap)})
}
