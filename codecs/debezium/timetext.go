package debezium

import (
	"cmp"
	"math"
	"strings"
	"time"
)

// Time is a date, a timestamp, a time of day or a duration that was read from text.
type Time struct {
	form           form  // days, localTime, instant, timeOfDay or duration
	seconds, nanos int64 // since 1970, or since midnight; nanos is not negative
	digits         int   // after the point
	infinite       int   // -1, 0 or 1
	loose          bool  // the text is not one that a converter writes
	far            bool  // the year is before 1 or after 9999
}

// ParseTime reads a time in one of the notations that a converter writes.
func ParseTime(text string) (t Time, ok bool) {
	t, ok = parseTime(text)
	return t, ok && !t.loose
}

// IsDuration reports whether t is a length of time.
func (t Time) IsDuration() bool { return t.form == duration }

// IsOrdinary reports whether t is a date or timestamp with a year from 1 to 9999, or is infinite.
func (t Time) IsOrdinary() bool { return t.form != duration && t.form != timeOfDay && !t.far }

// Sent returns the number that the record had for the time: days for a date, and otherwise milliseconds, microseconds
// or nanoseconds, by the number of digits in the text.
func (t Time) Sent() int64 {
	switch {
	case t.infinite > 0:
		return infiniteTime
	case t.infinite < 0:
		return minusInfiniteTime
	case t.form == days:
		return t.seconds / secondsPerDay
	}
	per := unitsPerSecond(t.digits)
	return t.seconds*per + t.nanos/(1e9/per)
}

// Milliseconds returns the time in milliseconds, rounded down.
func (t Time) Milliseconds() int64 {
	if t.infinite != 0 {
		return t.Sent()
	}
	return t.seconds*1000 + t.nanos/1e6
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
	sort := func(t Time) form {
		if t.form == timeOfDay || t.form == duration {
			return t.form
		}
		return instant
	}
	if !ok || x.loose && y.loose || sort(x) != sort(y) {
		return 0, false
	}
	if x.form == instant || y.form == instant {
		x.place(zone)
		y.place(zone)
	}
	order = cmp.Or(cmp.Compare(x.infinite, y.infinite), cmp.Compare(x.seconds, y.seconds), cmp.Compare(x.nanos, y.nanos))
	return order, true
}

// place makes a time without a zone the instant at which clocks in a zone show it.
func (t *Time) place(zone *time.Location) {
	if t.form != instant && t.infinite == 0 && zone != nil && zone != time.UTC {
		u := time.Unix(t.seconds, 0).UTC()
		t.seconds = time.Date(u.Year(), u.Month(), u.Day(), u.Hour(), u.Minute(), u.Second(), 0, zone).Unix()
	}
}

// timeParser reads a Time. After an error, bad is set and the Time has no meaning.
type timeParser struct {
	Time
	rest string
	bad  bool
}

func parseTime(text string) (t Time, ok bool) {
	const shortest, longest = len("PT1H"), 48
	p := timeParser{rest: text}
	switch {
	case len(text) < shortest || len(text) > longest:
		return t, false
	case text == infinity:
		return Time{form: localTime, infinite: 1}, true
	case text == minusInfinity:
		return Time{form: localTime, infinite: -1}, true
	case p.skip("PT"):
		p.duration()
	case strings.IndexByte(text[:min(len(text), len("-838:"))], ':') >= 0:
		p.form = timeOfDay
		if negative := p.skip("-"); p.clock() && negative {
			p.negate()
		}
	default:
		p.dateTime()
	}
	p.loose = p.loose || p.form != days && (p.digits == 0 || p.digits%3 != 0)
	return p.Time, !p.bad && p.rest == ""
}

func (p *timeParser) skip(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

func (p *timeParser) expect(prefix string) { p.bad = !p.skip(prefix) || p.bad }

// number reads a number of fewest to most digits that is not above limit.
func (p *timeParser) number(fewest, most int, limit int64) (n int64) {
	i := 0
	for ; i < len(p.rest) && i < most && p.rest[i]-'0' <= 9; i++ {
		n = n*10 + int64(p.rest[i]-'0')
	}
	p.rest, p.bad = p.rest[i:], p.bad || i < fewest || n > limit
	return n
}

func (p *timeParser) fraction() {
	if p.skip(".") {
		before := len(p.rest)
		p.nanos = p.number(1, 9, math.MaxInt64)
		p.digits = before - len(p.rest)
		p.nanos *= unitsPerSecond(9 - p.digits)
	}
}

func (p *timeParser) negate() {
	if p.seconds = -p.seconds; p.nanos > 0 {
		p.seconds, p.nanos = p.seconds-1, 1e9-p.nanos
	}
}

// clock adds hours, minutes and optional seconds, and reports whether they are valid.
func (p *timeParser) clock() bool {
	p.loose = p.loose || strings.IndexByte(p.rest, ':') < len("09")
	p.seconds += p.number(1, 3, 999) * 3600
	p.expect(":")
	if p.seconds += p.number(2, 2, 59) * 60; p.skip(":") {
		p.seconds += p.number(2, 2, 59)
		p.fraction()
	}
	return !p.bad
}

// duration reads what follows "PT". All parts have the same sign.
func (p *timeParser) duration() {
	p.form = duration
	negative, parts := strings.HasPrefix(p.rest, "-"), 0
	for i, unit := range [...]string{"H", "M", "S"} {
		if !strings.Contains(p.rest, unit) {
			continue
		}
		p.bad = p.skip("-") != negative || p.bad
		if p.seconds += p.number(1, 10, math.MaxInt64) * [...]int64{3600, 60, 1}[i]; unit == "S" {
			p.fraction()
		}
		p.expect(unit)
		parts++
	}
	if p.loose = parts < 3; negative {
		p.negate()
	}
}

// dateTime reads a date with an optional time and zone. A year may have a sign, as in ISO 8601, or BC at the end.
func (p *timeParser) dateTime() {
	var bc bool
	p.rest, bc = strings.CutSuffix(p.rest, " BC")
	negative := p.skip("-")
	p.loose = negative || p.skip("+")
	year := p.number(4, 9, math.MaxInt64)
	p.expect("-")
	month := p.number(2, 2, 12)
	p.expect("-")
	day := p.number(2, 2, 31)
	if negative {
		year = -year
	} else if bc {
		year = 1 - year
	}
	if p.bad {
		return
	}
	date := time.Date(int(year), time.Month(month), int(day), 0, 0, 0, 0, time.UTC)
	p.form, p.seconds, p.far = days, date.Unix(), year < 1 || year > 9999
	if p.bad = month == 0 || int64(date.Day()) != day; p.rest == "" {
		return
	}
	if p.form = localTime; !p.skip("T") {
		p.expect(" ")
		p.loose = true
	}
	if p.clock() && p.rest != "" {
		p.form = instant
		p.zone()
	}
}

func (p *timeParser) zone() {
	if p.skip("Z") {
		return
	}
	sign := int64(1)
	if !p.skip("-") {
		sign = -1
		p.expect("+")
	}
	p.seconds += sign * p.number(2, 2, 23) * 3600
	for unit := int64(60); unit > 0 && p.rest != ""; unit /= 60 {
		p.skip(":")
		p.seconds += sign * p.number(2, 2, 59) * unit
	}
	p.loose = true
}
