package dataflow

import (
	"sync/atomic"
	"time"

	"leat/codecs"
)

// Calendar converts event times to calendar time, in which windows of days, weeks and months are computed. Calendar
// time is the local time of a time zone in milliseconds since 1 January 1970, minus an offset. It never goes back: when
// clocks repeat an hour, it stands still during the first one. When clocks go forward, it skips an hour. So a window of
// a day has 23, 24 or 25 hours. The calendar time of a nil Calendar is the event time itself. Safe for concurrent use.
type Calendar struct {
	CalendarConfig
	latest atomic.Pointer[offsetPeriod] // the period that was used last
}

// CalendarConfig has the parameters of a Calendar.
type CalendarConfig struct {
	Zone     *time.Location
	OffsetMs int64 // by how much the windows begin later
	Months   bool  // windows are months, which all count as MonthMs, whatever their number of days
	// StepMs is the distance between the starts of short windows, or 0. With it, these windows all have the same
	// length, and an hour that clocks repeat has its own windows.
	StepMs int64
}

const dayMs = 24 * 60 * 60 * 1000

// MonthMs is the length of a month in the time of a Calendar of months.
const MonthMs = 32 * dayMs

// NewCalendar returns a Calendar with the given parameters.
func NewCalendar(c CalendarConfig) *Calendar { return &Calendar{CalendarConfig: c} }

// offsetPeriod is a period in which the clocks have the same offset from UTC.
type offsetPeriod struct {
	from, to Time
	ahead    int64 // by how many ms the clocks are ahead of UTC
	highest  int64 // limit for the local time, so that calendar time does not go back when clocks do
}

// At returns the calendar time at t.
func (c *Calendar) At(t Time) Time {
	if c == nil || t == MinTime || t == MaxTime {
		return t
	}
	return c.at(t)
}

func (c *Calendar) at(t Time) Time {
	p := c.latest.Load()
	if p == nil || t < p.from || t >= p.to {
		p = c.periodOf(t)
		c.latest.Store(p)
	}
	shown := min(int64(t)+p.ahead, p.highest) - c.OffsetMs
	if !c.Months {
		return Time(shown)
	}
	date := time.UnixMilli(shown).UTC()
	first := time.Date(date.Year(), date.Month(), 1, 0, 0, 0, 0, time.UTC)
	months := int64(date.Year()-1970)*12 + int64(date.Month()-time.January)
	return Time(months*MonthMs + shown - first.UnixMilli())
}

func (c *Calendar) periodOf(t Time) *offsetPeriod {
	at := time.UnixMilli(int64(t)).In(c.Zone)
	from, _ := at.ZoneBounds()
	to := nextOffset(at)
	p := &offsetPeriod{
		from: MinTime, to: MaxTime, ahead: c.ahead(at), highest: int64(MaxTime),
	}
	if !from.IsZero() {
		p.from = Time(from.UnixMilli())
	}
	if to.IsZero() {
		return p
	}
	p.to = Time(to.UnixMilli())
	// Clocks have never been changed by more than a day.
	for next := to; !next.IsZero() && next.UnixMilli() < int64(p.to)+2*dayMs; next = nextOffset(next) {
		p.highest = min(p.highest, next.UnixMilli()+c.ahead(next))
	}
	return p
}

// nextOffset returns a time after at until which the clocks keep their offset, or zero if the offset never changes
// again.
func nextOffset(at time.Time) time.Time {
	_, to := at.ZoneBounds()
	if !to.IsZero() && !to.After(at) { // ZoneBounds leaves out the last day of a leap year
		return at.Add(time.Hour)
	}
	return to
}

// ahead returns by how many milliseconds the clocks are ahead of UTC at a time. With StepMs, it is the remainder after
// a division by StepMs.
func (c *Calendar) ahead(at time.Time) int64 {
	_, seconds := at.Zone()
	ms := int64(seconds) * 1000
	if c.StepMs > 0 {
		ms -= floor(ms, c.StepMs)
	}
	return ms
}

// Begin returns the first event time whose calendar time is s or later.
func (c *Calendar) Begin(s Time) Time {
	if c == nil || s == MinTime || s == MaxTime {
		return s
	}
	shown := int64(s)
	if c.Months {
		month := floor(shown, MonthMs)
		begin := time.Date(1970, time.January+time.Month(month/MonthMs), 1, 0, 0, 0, 0, time.UTC)
		shown += begin.UnixMilli() - month
	}
	shown += c.OffsetMs
	for at := time.UnixMilli(shown + 2*dayMs).In(c.Zone); ; {
		t := shown - c.ahead(at)
		from, _ := at.ZoneBounds()
		if from.IsZero() || t > from.UnixMilli() {
			return Time(t)
		}
		before := from.Add(-time.Millisecond)
		if before.UnixMilli()+c.ahead(before) < shown {
			return Time(from.UnixMilli())
		}
		at = before
	}
}

// floor returns the greatest multiple of size that is not above n.
func floor(n, size int64) int64 { return codecs.FloorDiv(n, size) * size }

// Start returns the first event time of the window that contains t. The windows have the length sizeMs, and follow each
// other without gaps.
func (c *Calendar) Start(t Time, sizeMs int64) Time {
	return c.Begin(Time(floor(int64(c.At(t)), sizeMs)))
}
