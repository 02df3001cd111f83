package debezium

import (
	"cmp"
	"time"

	"leat/codecs/temporal"
)

// Time is a date, a timestamp, a time of day or a duration that was read from text.
type Time struct{ temporal.Parsed }

func parseTime(text string) (t Time, ok bool) {
	t.Parsed, ok = temporal.Parse(text)
	return t, ok
}

// ParseTime reads a time in one of the notations that a converter writes.
func ParseTime(text string) (t Time, ok bool) {
	t, ok = parseTime(text)
	return t, ok && !t.Loose
}

// IsDuration reports whether t is a length of time.
func (t Time) IsDuration() bool { return t.Form == temporal.Duration }

// IsOrdinary reports whether t is a date or timestamp with a year from 1 to 9999, or is infinite.
func (t Time) IsOrdinary() bool {
	return t.Form != temporal.Duration && t.Form != temporal.Clock && !t.Far
}

// Sent returns the number that the record had for the time: days for a date, and otherwise milliseconds, microseconds
// or nanoseconds, by the number of digits in the text.
func (t Time) Sent() int64 {
	switch {
	case t.Infinite > 0:
		return infiniteTime
	case t.Infinite < 0:
		return minusInfiniteTime
	case t.Form == temporal.Date:
		return t.Seconds / secondsPerDay
	}
	per := unitsPerSecond(t.Digits)
	return t.Seconds*per + t.Nanos/(1e9/per)
}

// Milliseconds returns the time in milliseconds, rounded down.
func (t Time) Milliseconds() int64 {
	if t.Infinite != 0 {
		return t.Sent()
	}
	return t.Seconds*1000 + t.Nanos/1e6
}

// CompareTimes compares two texts as times, if one was written by a converter and the other is a time of the same sort
// in ISO 8601, which may have a space for the T and may lack the seconds. A time without a zone is compared with one
// that has a zone as a time in the given zone. A date stands for its midnight.
func CompareTimes(a, b string, zone *time.Location) (order int, ok bool) {
	x, ok := parseTime(a)
	if !ok {
		return 0, false
	}
	y, ok := parseTime(b)
	sort := func(t Time) temporal.Form {
		if t.Form == temporal.Clock || t.Form == temporal.Duration {
			return t.Form
		}
		return temporal.Instant
	}
	if !ok || x.Loose && y.Loose || sort(x) != sort(y) {
		return 0, false
	}
	if x.Form == temporal.Instant || y.Form == temporal.Instant {
		x.place(zone)
		y.place(zone)
	}
	order = cmp.Or(cmp.Compare(x.Infinite, y.Infinite), cmp.Compare(x.Seconds, y.Seconds), cmp.Compare(x.Nanos, y.Nanos))
	return order, true
}

// place makes a time without a zone the instant at which clocks in a zone show it.
func (t *Time) place(zone *time.Location) {
	if t.Form != temporal.Instant && t.Infinite == 0 && zone != nil && zone != time.UTC {
		u := time.Unix(t.Seconds, 0).UTC()
		t.Seconds = time.Date(u.Year(), u.Month(), u.Day(), u.Hour(), u.Minute(), u.Second(), 0, zone).Unix()
	}
}
