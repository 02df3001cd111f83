package oracle

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// Calendar aligns windows with the local time of a zone. In window lengths, a month counts as monthMs.
type Calendar struct {
	Zone          string
	Offset        int64 // ms by which windows begin later
	Weeks, Months bool  // windows are measured in weeks, or in months
	rules         *time.Location
	bounds        map[int64][2]int64 // cache for joins: start and end of a window, by a time in it
}

func calendarOf(zone string) *Calendar {
	rules, err := time.LoadLocation(zone)
	must(err)
	return &Calendar{Zone: zone, rules: rules, bounds: map[int64][2]int64{}}
}

const monthMs = 32 * day

// clock returns the local time at t in the query's calendar, in milliseconds. It never decreases while t grows: ahead
// of a change that sets clocks back, it stays at the time that they are set back to. If windows begin every hour or
// more often, only the part of the zone offset counts that shifts their starts.
func (q *Query) clock(t int64) int64 {
	c := q.Calendar
	if c == nil || t == math.MinInt64 || t == math.MaxInt64 {
		return t
	}
	offset := func(t int64) int64 {
		_, seconds := time.UnixMilli(t).In(c.rules).Zone()
		return int64(seconds) * 1000
	}
	shown := func(t int64) int64 {
		if every := q.every(); every <= hour {
			return t + offset(t) - floor(offset(t), every)
		}
		return t + offset(t)
	}
	least := shown(t)
	for from := t; from < t+2*day; from += 6 * hour {
		if offset(from) == offset(from+6*hour) {
			continue
		}
		low, high := from, from+6*hour // the offset changes after low, and at high at the latest
		for high-low > 1 {
			if middle := (low + high) / 2; offset(middle) == offset(from) {
				low = middle
			} else {
				high = middle
			}
		}
		least = min(least, shown(high))
	}
	least -= c.Offset
	if c.Weeks {
		least -= 4 * day // weeks begin on Monday; 5 January 1970 was the first one
	}
	if !c.Months {
		return least
	}
	date := time.UnixMilli(least).UTC()
	begin := time.Date(date.Year(), date.Month(), 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	return (int64(date.Year()-1970)*12+int64(date.Month())-1)*monthMs + least - begin
}

// instant returns the first time t at which clock(t) is at least s.
func (q *Query) instant(s int64) int64 {
	if q.Calendar == nil || s == math.MinInt64 || s == math.MaxInt64 {
		return s
	}
	low := s - s/10 - 8*day - q.Calendar.Offset // monthMs is longer than any month
	high := s + 8*day + q.Calendar.Offset
	if s < 0 {
		low, high = s-8*day-q.Calendar.Offset, s-s/10+8*day+q.Calendar.Offset
	}
	for high-low > 1 {
		if middle := low + (high-low)/2; q.clock(middle) < s {
			low = middle
		} else {
			high = middle
		}
	}
	return high
}

// every returns the time between the starts of two windows.
func (q *Query) every() int64 {
	if q.Every == 0 {
		return q.Window
	}
	return q.Every
}

// length returns the JSON of a window length.
func (q *Query) length(ms int64) string {
	switch c := q.Calendar; {
	case c != nil && c.Months:
		return fmt.Sprintf(`"%dmo"`, ms/monthMs)
	case c != nil && c.Weeks && ms%(7*day) == 0:
		return fmt.Sprintf(`"%dw"`, ms/(7*day))
	}
	return duration(ms)
}

func (c *Calendar) json() string {
	switch {
	case c == nil:
		return ""
	case c.Offset > 0:
		return `,"time_zone":` + quote(c.Zone) + `,"offset":` + duration(c.Offset)
	}
	return `,"time_zone":` + quote(c.Zone)
}

// addJoinCalendar aligns the windows of some joins with a calendar. It has its own sequence of random numbers.
func addJoinCalendar(c *Case) {
	g := newGenerator(c.Seed, 8, leaves{})
	if j := c.Query.Join; j != nil && j.Window > 0 && g.chance(0.5) {
		j.Calendar = calendarOf(pick(g, "Europe/Berlin", "America/New_York", "Asia/Kolkata"))
		if g.chance(0.4) {
			j.Calendar.Offset = g.Int64N(day)
		}
		if g.chance(0.6) {
			j.Window = pick(g, int64(hour), 6*hour, day, 2*day)
		}
		if j.Window%day == 0 && g.chance(0.4) {
			j.Window, j.Calendar.Weeks = 7*day, true
		} else if g.chance(0.2) {
			j.Window, j.Calendar.Months = monthMs, true
		}
		if g.chance(0.5) {
			g.moveJoin(c)
		}
	}
}

// moveJoin has the rows of a join be within some days around a change of the clocks.
func (g *generator) moveJoin(c *Case) {
	q := c.Query
	first, last := c.eventTimes()
	change := g.clockChange()
	if g.chance(0.3) {
		change = clockChange{"America/Santiago", 1_378_612_800_000} // from midnight to 1 o'clock
	}
	if first >= last || change.t == 0 || q.EventTime == nil || q.Ahead > 0 || q.Times.Unit != "" && q.Times.Unit != "ms" {
		return
	}
	q.Join.Calendar.Zone, q.Join.Calendar.rules = change.zone, calendarOf(change.zone).rules
	if !q.Join.Calendar.Weeks && !q.Join.Calendar.Months && g.chance(0.8) {
		q.Join.Window, q.Join.Calendar.Offset = pick[int64](g, 2*hour, 2*hour, 3*hour, 6*hour, day), 0
	}
	times := max(1, day/(last-first))
	begin := change.t - g.Int64N((last-first)*times)
	moved := func(t *Expr) *Expr {
		return op("+", op("*", op("-", op("epoch_ms", t), lit(ofInt(first))), lit(ofInt(times))), lit(ofInt(begin)))
	}
	q.EventTime = moved(q.EventTime)
	q.OutOfOrder, q.Lateness = q.OutOfOrder*times, q.Lateness*times
	for j := q.Join; j != nil; j = j.Next {
		j.OutOfOrder *= times
		if j.EventTime != nil {
			j.EventTime = moved(j.EventTime)
		}
	}
}

// addCalendar aligns the windows of some queries with a calendar, and moves the event times of some close to a change
// of the clocks. It has its own sequence of random numbers.
func addCalendar(c *Case) {
	g := newGenerator(c.Seed, 5, leaves{})
	q := c.Query
	if q.Window == 0 || q.Session || c.Crowd || !g.chance(0.4) {
		return
	}
	change := g.clockChange()
	first, last := c.eventTimes()
	if first >= last {
		return
	}
	q.Calendar = calendarOf(change.zone)
	if g.chance(0.4) {
		q.Calendar.Offset = pick(g, 6*hour, 30*60*second, 1+g.Int64N(day))
	}
	type length struct {
		size, every   int64
		weeks, months bool
	}
	lengths := slices.DeleteFunc([]length{
		{size: hour}, {size: 2 * hour}, {size: 3 * hour}, {size: 6 * hour}, {size: day}, {size: 2 * day},
		{size: day, every: 6 * hour}, {size: day, every: hour}, {size: 3 * hour, every: 2 * hour},
		{size: 7 * day, weeks: true}, {size: 14 * day, every: 7 * day, weeks: true}, {size: 7 * day, every: day, weeks: true},
		{size: monthMs, months: true}, {size: 3 * monthMs, every: monthMs, months: true}, {size: 12 * monthMs, months: true},
	}, func(l length) bool { return l.size > last-first || l.size < (last-first)/200 })
	if len(lengths) > 0 && g.chance(0.9) {
		l := lengths[g.IntN(len(lengths))]
		q.Window, q.Every, q.Calendar.Weeks, q.Calendar.Months = l.size, l.every, l.weeks, l.months
	}
	inMs := q.Times.Unit == "" || q.Times.Unit == "ms"
	if q.Join == nil && q.EventTime != nil && inMs && change.t > 0 && g.chance(0.7) {
		q.EventTime = op("+", op("epoch_ms", q.EventTime), lit(ofInt(change.t-first-g.Int64N(last-first))))
	}
}

// clockChange is a time near which the clocks of a zone are changed; 0 where they never are.
type clockChange struct {
	zone string
	t    int64
}

func (g *generator) clockChange() clockChange {
	return pick(g,
		clockChange{"Europe/Berlin", 1_364_691_600_000}, // spring and autumn of 2013
		clockChange{"Europe/Berlin", 1_382_835_600_000},
		clockChange{"America/New_York", 1_383_458_400_000},
		clockChange{"America/Santiago", 1_367_118_000_000}, // from midnight to 23 o'clock
		clockChange{"Asia/Kolkata", 0},
	)
}

// eventTimes are the first and the last event time of a case.
func (c *Case) eventTimes() (first, last int64) {
	first, last = int64(math.MaxInt64), int64(math.MinInt64)
	for p, log := range c.Logs {
		for _, r := range log {
			if row, ok := parseRecord(r.Value); ok && row.depth() <= 4 {
				if t, ok := (&evaluation{c: c, q: c.Query}).eventTime(p, row, r.AppendMs); ok {
					first, last = min(first, t), max(last, t)
				}
			}
		}
	}
	return first, last
}
