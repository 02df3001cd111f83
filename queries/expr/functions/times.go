package functions

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/dataflow"
)

// Time functions take the same values as event times: epoch milliseconds, as an integer or a
// float, or text. They work in UTC or in the zone that their last argument names.

var (
	moment = Arg{Name: "t", Kinds: KindTime, IsTime: true}
	zone   = Arg{Name: "zone", Kinds: KindText, Optional: true,
		Literal: `a time zone must be a literal string, like "Europe/Berlin"`}
	unit = Arg{Name: "unit", Kinds: KindText, Literal: aUnit}
)

var times = []*Function{
	standsFor(codecs.LogicalDate,
		partOf("date", KindText, timeText("2006-01-02"), "text like `\"2013-01-31\"`; years are 0 to 9999")),
	{Name: "rfc3339", Also: "from_unixtime", Args: []Arg{moment, zone}, Result: KindText,
		Eval: ofTime(timeText("2006-01-02T15:04:05.000Z07:00")), Type: logical(KindText, codecs.LogicalTimestamp),
		Doc: "text like `\"2013-01-31T09:05:00.000Z\"`; years are 0 to 9999"},
	{Name: "epoch_ms", Also: "unix_timestamp", Args: []Arg{moment}, Result: KindInt, Eval: ofTime(epochMs),
		Doc: "milliseconds since 1970"},
	// The compiler makes a literal of the first, and a period of a filter with the second.
	{Name: "duration", Args: []Arg{anything(`"15m"`)}, Result: KindInt,
		Doc: "a duration in milliseconds, written as everywhere in a spec: `duration(\"1h30m\")` is 5400000"},
	{Name: "now", Result: KindInt, Doc: "the [time now](now.md), which a filter can compare with a time of the row"},
	{Name: "date_trunc", Also: "datetrunc timestamp_trunc trunc_date trunc time_bucket start_of_day",
		Args: []Arg{unit, moment, zone}, Result: KindInt, Eval: Prepare(dateTrunc),
		Type: logical(KindInt, codecs.LogicalTimestamp),
		Doc:  "`date_trunc(\"day\", t)`: the start of the second, minute, hour, day, week, month, quarter or year of t, in milliseconds since 1970"},
	partOf("year", KindInt, timePart(time.Time.Year), parts),
	partOf("quarter", KindInt, timePart(quarter), parts),
	partOf("month", KindInt, timePart(month), parts),
	partOf("week", KindInt, timePart(week), parts),
	partOf("weekday", KindInt, timePart(weekday), parts),
	partOf("day", KindInt, timePart(time.Time.Day), parts),
	partOf("hour", KindInt, timePart(time.Time.Hour), parts),
	partOf("minute", KindInt, timePart(time.Time.Minute), parts),
	partOf("second", KindInt, timePart(time.Time.Second), parts),
}

const parts = "a part of the time as a number; weeks are those of ISO 8601; Monday is 1, Sunday 7"

// logical returns the Type of a function whose results stand for times, so that a sink can give them such a column.
func logical(kinds Kinds, meaning codecs.Logical) func([]Operand) *codecs.Type {
	return func([]Operand) *codecs.Type { return &codecs.Type{Kinds: kinds.Set(), Logical: meaning} }
}

func standsFor(meaning codecs.Logical, f *Function) *Function {
	f.Type = logical(f.Result, meaning)
	return f
}

// timeFunc is a function of a time.
type timeFunc func(t time.Time) (codecs.Value, error)

// partOf returns a function for a part of the date or of the time of day. Without a zone, it is the part that a text
// says, whatever its zone.
func partOf(name string, result Kinds, part timeFunc, doc string) *Function {
	also := map[string]string{"weekday": "dayofweek dow isodow", "week": "weekofyear isoweek", "day": "dayofmonth"}
	return &Function{Name: name, Also: also[name], Args: []Arg{moment, zone}, Result: result, Doc: doc,
		Eval: Prepare(func(c Call) (Prepared, error) {
			in, err := c.zone(1)
			if in == nil {
				return applied(instants{time.UTC, time.UTC, part}.of), err
			}
			return applied(instants{c.Zone, in, part}.of), nil
		})}
}

// hasMicroseconds reports whether the fraction of a number is that of a time in a key, rather than a sign that it
// counts seconds. Such a key is a decimal, or a float if it has been read from JSON.
func hasMicroseconds(x codecs.Value) bool {
	unit := codecs.PlausibleUnit(x)
	return x.Kind == codecs.Decimal && unit != codecs.Seconds || x.Kind == codecs.Float && unit == codecs.Milliseconds
}

// ofTime returns the Eval of a function of an instant.
func ofTime(f timeFunc) Prepare {
	return func(c Call) (Prepared, error) {
		in, err := c.zone(1)
		return applied(instants{c.Zone, cmp.Or(in, time.UTC), f}.of), err
	}
}

// applied returns a Prepared whose work is proportional to the length of the argument.
func applied(f One) Prepared { return spending(CallWork, f) }

// spending is like applied, with the given work for each call.
func spending(work int, f One) Prepared {
	return func(b *dataflow.Batch, x codecs.Value) (codecs.Value, error) {
		if err := b.Spend(work + len(x.Str)); err != nil {
			return x, err
		}
		return f(x)
	}
}

// zone returns the zone that argument i names, nil if the call does not have it.
func (c *Call) zone(i int) (*time.Location, error) {
	if i >= len(c.Args) {
		return nil, nil
	}
	in, err := c.Rules.Zone(c.Args[i].Str)
	if err != nil {
		return nil, &ArgError{Arg: i, Err: err}
	}
	return in, nil
}

// instants applies a function to times.
type instants struct {
	read *time.Location // of texts without a zone; nil = these are errors
	in   *time.Location
	f    timeFunc
}

func (i instants) of(x codecs.Value) (codecs.Value, error) {
	ms, err := codecs.Instants{Zone: i.read}.Of(x)
	if err != nil && hasMicroseconds(x) {
		ms, err = codecs.Instants{}.Of(x.WithoutFraction())
	}
	switch {
	case lacksZone(err):
		return codecs.Value{}, fmt.Errorf(`%w: set "time_zone" in the source`, err)
	case ms > dataflow.MaxEventTime && codecs.ApparentUnit(x) == codecs.Nanoseconds:
		return codecs.Value{}, fmt.Errorf("%w; int(decimal(t) / 1000000) converts nanoseconds to milliseconds", ErrRange)
	case err != nil:
		no, _ := errors.AsType[*codecs.NoInstant](err)
		return codecs.Value{}, fmt.Errorf("%w%s", err, no.Remedy())
	case ms > dataflow.MaxEventTime || ms < -dataflow.MaxEventTime:
		return codecs.Value{}, ErrRange
	}
	return i.f(time.UnixMilli(ms).In(i.in))
}

func lacksZone(err error) bool {
	no, ok := errors.AsType[*codecs.NoInstant](err)
	return ok && no.NoZone
}

func epochMs(t time.Time) (codecs.Value, error) { return codecs.IntValue(t.UnixMilli()), nil }

func timePart(part func(time.Time) int) timeFunc {
	return func(t time.Time) (codecs.Value, error) { return codecs.IntValue(int64(part(t))), nil }
}

func month(t time.Time) int { return int(t.Month()) }

func quarter(t time.Time) int { return (int(t.Month()) + 2) / 3 }

// weekday returns 1 for Monday to 7 for Sunday, as in ISO 8601.
func weekday(t time.Time) int { return (int(t.Weekday())+6)%7 + 1 }

// week returns the number of the week as in ISO 8601.
func week(t time.Time) int {
	_, week := t.ISOWeek()
	return week
}

// timeText formats a time. Years outside 0 to 9999 are errors.
func timeText(layout string) timeFunc {
	return func(t time.Time) (codecs.Value, error) {
		if err := checkYear(t); err != nil {
			return codecs.Value{}, err
		}
		return codecs.StringValue(t.Format(layout)), nil
	}
}

func checkYear(t time.Time) error {
	if t.Year() < 0 || t.Year() > 9999 {
		return fmt.Errorf("the year %d does not have four digits", t.Year())
	}
	return nil
}

const aUnit = "date_trunc() takes its unit first, one of second, minute, hour, day, week, month, quarter, year: " +
	`date_trunc("day", t)`

// dateTrunc prepares date_trunc(unit, t, zone). If the call names no zone, a text without one is rounded in the zone of
// the source.
func dateTrunc(c Call) (Prepared, error) {
	in, err := c.zone(2)
	if err != nil {
		return nil, err
	}
	start, err := startOf(c.Args[0].Str, cmp.Or(in, time.UTC))
	if err != nil {
		return nil, err
	}
	if in != nil || c.Zone == nil {
		return applied(instants{c.Zone, cmp.Or(in, time.UTC), start}.of), nil
	}
	local, err := startOf(c.Args[0].Str, c.Zone)
	return applied(func(x codecs.Value) (codecs.Value, error) {
		v, err := instants{nil, time.UTC, start}.of(x)
		if lacksZone(err) {
			return instants{c.Zone, c.Zone, local}.of(x)
		}
		return v, err
	}), err
}

// startOf returns the function that finds the beginning of the day, or of another unit, that a time lies in. A window
// of that length begins at the same time.
func startOf(unit string, zone *time.Location) (timeFunc, error) {
	const hour, day = 60 * 60 * 1000, 24 * 60 * 60 * 1000
	units := []string{"second", "minute", "hour", "day", "week", "month", "quarter", "year"}
	i := slices.Index(units, strings.ToLower(unit))
	if i < 0 {
		return nil, &ArgError{Err: errors.New(aUnit)}
	}
	size := [...]int64{
		1000, 60 * 1000, hour, day, 7 * day, dataflow.MonthMs, 3 * dataflow.MonthMs, 12 * dataflow.MonthMs,
	}[i]
	c := dataflow.CalendarConfig{Zone: zone, Months: size >= dataflow.MonthMs}
	switch {
	case size <= hour:
		c.StepMs = size
	case size == 7*day:
		c.OffsetMs = 4 * day // 5 January 1970 was a Monday
	}
	calendar := dataflow.NewCalendar(c)
	return func(t time.Time) (codecs.Value, error) {
		return codecs.IntValue(int64(calendar.Start(dataflow.Time(t.UnixMilli()), size))), nil
	}, nil
}
