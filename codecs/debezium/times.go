package debezium

import (
	"math"
	"strconv"
	"strings"
	"time"

	"leat/codecs/temporal"
)

// Times are converted to ISO 8601. All values of a column have the same number of digits after the seconds, so that
// their order as text is their order in time. That number also tells the unit in which the value was sent, see Sent.
// What ISO 8601 cannot say in four digits is written as Postgres does: "infinity", "0044-03-15 BC", "10000-01-01".

const (
	infinity      = "infinity"
	minusInfinity = "-infinity"
	secondsPerDay = 24 * 60 * 60

	// Debezium sends infinite timestamps as these numbers or ones beyond them, in any unit. Columns in milliseconds may
	// also have them divided by 1000.
	infiniteTime, minusInfiniteTime = 9223372036825200000, -9223372036832400000
	// The first and the last date of Postgres, in days since 1970.
	firstDay, lastDay = -2440588, 2145042905
)

// unitsPerSecond returns 10 to the power of digits.
func unitsPerSecond(digits int) int64 { return int64(math.Pow10(digits)) }

// appendTime appends the text for a number of days, or of units with so many digits after the second.
func appendTime(dst []byte, n int64, f form, digits int) []byte {
	per := unitsPerSecond(digits)
	switch f {
	case days:
		if special := infiniteDay(n); special != "" {
			return append(dst, special...)
		}
		return appendDateTime(dst, time.Unix(n*secondsPerDay, 0), days, 0)
	case timeOfDay:
		return appendClock(dst, n, digits)
	case duration:
		return appendDuration(dst, n, digits)
	}
	switch {
	case n >= infiniteTime, digits == 3 && n >= infiniteTime/1000:
		return append(dst, infinity...)
	case n <= minusInfiniteTime, digits == 3 && n <= minusInfiniteTime/1000:
		return append(dst, minusInfinity...)
	}
	return appendDateTime(dst, time.Unix(n/per, n%per*(1e9/per)), f, digits)
}

// infiniteDay returns the text of an infinite date, "" for others. Debezium's numbers for them have overflowed 32 bits,
// in different ways in snapshots and in changes, so the sign does not tell which one is meant.
func infiniteDay(n int64) string {
	switch {
	case n > lastDay, n == -2147472692, n == -622191234, n == -622191233:
		return infinity
	case n < firstDay:
		return minusInfinity
	}
	return ""
}

// appendDateTime appends a time in UTC in the form days, localTime or instant.
func appendDateTime(dst []byte, t time.Time, f form, digits int) []byte {
	t = t.UTC()
	year, month, day := t.Date()
	dst = appendPadded(dst, uint64(max(year, 1-year)), 4) // the year 0 is 1 BC
	dst = appendPadded(append(dst, '-'), uint64(month), 2)
	dst = appendPadded(append(dst, '-'), uint64(day), 2)
	if f != days {
		hour, minute, second := t.Clock()
		per := unitsPerSecond(digits)
		dst = appendClock(append(dst, 'T'), int64(hour*3600+minute*60+second)*per+int64(t.Nanosecond())/(1e9/per), digits)
	}
	if f == instant {
		dst = append(dst, 'Z')
	}
	if year < 1 {
		dst = append(dst, " BC"...)
	}
	return dst
}

// split returns the hours, minutes, seconds and remaining units of the magnitude of n.
func split(n int64, digits int) (hours, minutes, seconds, fraction uint64) {
	u, per := uint64(n), uint64(unitsPerSecond(digits))
	if n < 0 {
		u = -u
	}
	return u / per / 3600, u / per / 60 % 60, u / per % 60, u % per
}

// appendClock appends a time of day. That of MySQL may be negative, and may have more than 24 hours.
func appendClock(dst []byte, n int64, digits int) []byte {
	if n < 0 {
		dst = append(dst, '-')
	}
	hours, minutes, seconds, fraction := split(n, digits)
	dst = appendPadded(dst, hours, 2)
	dst = appendPadded(append(dst, ':'), minutes, 2)
	dst = appendPadded(append(dst, ':'), seconds, 2)
	return appendPadded(append(dst, '.'), fraction, digits)
}

// appendDuration appends a duration such as PT26H3M4.000000S. Each part has the sign, because Postgres needs that.
func appendDuration(dst []byte, n int64, digits int) []byte {
	hours, minutes, seconds, fraction := split(n, digits)
	sign := ""
	if n < 0 {
		sign = "-"
	}
	dst = append(appendPadded(append(append(dst, "PT"...), sign...), hours, 1), 'H')
	dst = append(appendPadded(append(dst, sign...), minutes, 1), 'M')
	dst = append(appendPadded(append(dst, sign...), seconds, 1), '.')
	return append(appendPadded(dst, fraction, digits), 'S')
}

func appendPadded(dst []byte, n uint64, width int) []byte {
	for rest := n / 10; width > 1; width, rest = width-1, rest/10 {
		if rest == 0 {
			dst = append(dst, '0')
		}
	}
	return strconv.AppendUint(dst, n, 10)
}

// appendTimeText appends a time that was sent as text, with microseconds, or with nanoseconds if it has them.
func appendTimeText(dst []byte, text string, f form) ([]byte, bool) {
	if f == dateText || f == clockText {
		text = strings.TrimSuffix(text, "Z")
	}
	t, ok := parseTime(text)
	digits := 6
	if t.Nanos%1000 != 0 {
		digits = 9
	}
	per := unitsPerSecond(digits)
	switch {
	case !ok, t.Infinite != 0, t.Form == temporal.Duration, (f == clockText) != (t.Form == temporal.Clock):
		return dst, false
	case f == clockText:
		return appendClock(dst, t.Seconds*per+t.Nanos/(1e9/per), digits), true
	case t.Seconds > lastDay*secondsPerDay:
		return append(dst, infinity...), true
	case t.Seconds < firstDay*secondsPerDay:
		return append(dst, minusInfinity...), true
	case f == dateText:
		f = days
	case f == localText:
		f = localTime
	default:
		f = instant
	}
	return appendDateTime(dst, time.Unix(t.Seconds, t.Nanos), f, digits), true
}
