package timepattern

import (
	"errors"
	"slices"
	"time"

	"leat/codecs"
)

// The fields of a text are resolved in two steps. Some of them determine the date and the time of day. Then all of them
// are compared with the result, which refuses both 30 February and a weekday that does not fit.

// maxYear keeps all results far from an overflow.
const maxYear = 999_999

var errNoZone = errors.New("the text has no time zone: pass one as the last argument of parse_time()")

// resolve returns the result of Parse.
func (r *reading) resolve(in *time.Location) (int64, error) {
	clock, clockOK := r.clock()
	date, dateOK := r.date()
	if !clockOK || !dateOK || r.given == [fields]bool{} {
		return 0, ErrMismatch
	}
	seconds, ms := int64(clock/time.Second), clock.Milliseconds()%1000
	if !hasDate(r.given) {
		// Only a zone in the text moves a time of day. It has the offset that it had on 1 January 1970.
		unix, err := r.instant(seconds, time.UTC)
		return (unix%daySeconds+daySeconds)%daySeconds*1000 + ms, err
	}
	unix, err := r.instant(date.Unix()+seconds, in)
	return unix*1000 + ms, err
}

// hasDate reports whether there is a field of the date. A weekday alone says nothing about it.
func hasDate(given [fields]bool) bool {
	given[weekday] = false
	return slices.Contains(given[:halfOfDay], true)
}

// instant converts a local time, in seconds as for codecs.InZone, to Unix time.
func (r *reading) instant(local int64, in *time.Location) (int64, error) {
	switch {
	case r.given[offsetSeconds]:
		return local - r.values[offsetSeconds], nil
	case r.location != nil:
		return codecs.InZone(local, r.location), nil
	case r.shortName != "":
		return byShortName(local, r.shortName, in)
	case in == nil:
		return 0, errNoZone
	}
	return codecs.InZone(local, in), nil
}

// or returns the value of a field, or otherwise if the text does not have it.
func (r *reading) or(f field, otherwise int64) int64 {
	if r.given[f] {
		return r.values[f]
	}
	return otherwise
}

// date returns midnight of the date, in UTC. A missing month or day is the first one, and a missing year is 0.
func (r *reading) date() (date time.Time, ok bool) {
	for f := range halfOfDay {
		if limit := int64(maxYear * 366); r.values[f] > limit || r.values[f] < -limit {
			return date, false
		}
	}
	if r.given[yearOfEra] && !r.given[year] && !r.given[era] && r.values[yearOfEra] == 0 {
		r.given[yearOfEra], r.given[year] = false, true // the year 0000 of ISO 8601
	}
	y := r.values[yearOfEra]
	if r.or(era, 1) == 0 {
		y = 1 - y
	}
	y = r.or(year, y)
	hasYear, hasDay := r.given[year] || r.given[yearOfEra], r.given[dayOfMonth] || r.given[dayOfYear]
	day := func(y, m, d int64) time.Time { return time.Date(int(y), time.Month(m), int(d), 0, 0, 0, 0, time.UTC) }
	// inWeek returns the day in the week with a number, counted from the week that has first in it.
	inWeek := func(first time.Time, week int64, otherwise time.Weekday) time.Time {
		return first.AddDate(0, 0, int((week-1)*7+r.or(weekday, int64(otherwise)+1)-1)-int(first.Weekday()))
	}
	m, exact := r.or(month, r.or(quarter, 1)*3-2), true // exact: the fields name one day, so its weekday is known
	switch {
	case r.given[julianDay]:
		date = day(1970, 1, 1+r.values[julianDay]-julianDay1970)
	case r.given[weekYear] && r.given[weekOfYear] && !(hasYear && hasDay):
		date = inWeek(day(r.values[weekYear], 1, 1), r.values[weekOfYear], time.Sunday)
	case r.given[dayOfYear]:
		date, exact = day(y, 1, r.values[dayOfYear]), hasYear
	case r.given[weekOfMonth] && r.given[weekday] && !hasDay:
		date = inWeek(day(y, m, 1), r.values[weekOfMonth], time.Sunday)
	default:
		date, exact = day(y, m, r.or(dayOfMonth, 1)), hasYear && hasDay && r.given[month]
	}
	if !exact {
		r.given[weekday] = false
	}
	return date, r.agree(era, halfOfDay, date) && date.Year() >= -maxYear && date.Year() <= maxYear
}

// clock returns the time since midnight. 24:00 is the end of the day.
func (r *reading) clock() (time.Duration, bool) {
	v := &r.values
	if v[hour] > 24 || v[clockHour] > 24 || v[clockHalf] > 12 || v[halfHour] > 11 || v[minute] > 59 || v[second] > 59 ||
		v[nano] >= 1e9 || v[milliOfDay] >= daySeconds*1e3 || v[nanoOfDay] >= daySeconds*1e9 {
		return 0, false
	}
	// Both 0 and the highest value stand for the first hour.
	if r.given[clockHour] && v[clockHour] == 0 {
		v[clockHour] = 24
	}
	h := r.or(halfHour, v[clockHalf])
	if r.given[clockHalf] && v[clockHalf] == 0 {
		v[clockHalf] = 12
	}
	if r.given[halfOfDay] {
		h = h%12 + 12*v[halfOfDay]
	}
	if r.lax && r.given[hour] && r.given[halfOfDay] && v[hour] <= 12 {
		v[hour] = v[hour]%12 + 12*v[halfOfDay]
	}
	if r.given[clockHour] {
		h = v[clockHour] % 24
	}
	clock := time.Duration((r.or(hour, h)*3600+v[minute]*60+v[second])*1e9 + v[nano])
	if r.given[milliOfDay] {
		clock = time.Duration(v[milliOfDay]*1e6 + v[nano]%1e6)
	}
	clock = time.Duration(r.or(nanoOfDay, int64(clock)))
	if clock == 24*time.Hour {
		v[hour] = 0
	}
	return clock, r.agree(halfOfDay, offsetSeconds, time.Unix(0, int64(clock)).UTC())
}

// agree reports whether the fields of the text from one up to, not including, another are those of a time.
func (r *reading) agree(from, to field, t time.Time) bool {
	for f := from; f < to; f++ {
		if r.given[f] && r.values[f] != valueOf(f, t) {
			return false
		}
	}
	return true
}
