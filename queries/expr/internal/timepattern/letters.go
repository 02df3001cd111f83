package timepattern

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// field is a part of a time that a letter stands for.
type field uint8

// The fields of the date come first.
const (
	era field = iota // 0 before Christ, otherwise 1
	year
	yearOfEra
	weekYear // the year that the week belongs to
	quarter
	month
	weekOfYear
	weekOfMonth
	dayOfYear
	dayOfMonth
	weekday   // Sunday is 1
	julianDay // the modified Julian day

	halfOfDay // 0 before noon, otherwise 1
	hour      // 0 to 23
	clockHour // 1 to 24
	halfHour  // 0 to 11
	clockHalf // 1 to 12
	minute
	second
	nano
	milliOfDay
	nanoOfDay

	offsetSeconds
	zoneName
	fields // their number
)

// julianDay1970 is the modified Julian day of 1 January 1970.
const julianDay1970 = 40587

const daySeconds = 24 * 60 * 60

// valueOf returns a field of the date or of the time of day.
func valueOf(f field, t time.Time) int64 {
	if f >= halfOfDay {
		return clockValue(f, t)
	}
	// Weeks begin on Sunday, and the first week of a year or month is the one with its first day.
	toSaturday := int(time.Saturday - t.Weekday())
	switch f {
	case era:
		return int64(min(max(t.Year(), 0), 1))
	case year:
		return int64(t.Year())
	case yearOfEra:
		return int64(max(t.Year(), 1-t.Year()))
	case weekYear:
		return int64(saturdayOf(t).Year())
	case quarter:
		return int64(t.Month()+2) / 3
	case month:
		return int64(t.Month())
	case weekOfYear:
		return int64(saturdayOf(t).YearDay()+6) / 7
	case weekOfMonth:
		return int64(t.Day()+toSaturday+6) / 7
	case dayOfYear:
		return int64(t.YearDay())
	case dayOfMonth:
		return int64(t.Day())
	case weekday:
		return int64(t.Weekday()) + 1
	}
	return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC).Unix()/daySeconds + julianDay1970
}

// saturdayOf returns the last day of the week that t lies in.
func saturdayOf(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day()+int(time.Saturday-t.Weekday()), 0, 0, 0, 0, time.UTC)
}

func clockValue(f field, t time.Time) int64 {
	h, m, s := t.Clock()
	switch f {
	case halfOfDay:
		return int64(h / 12)
	case hour:
		return int64(h)
	case clockHour:
		return int64((h+23)%24 + 1)
	case halfHour:
		return int64(h % 12)
	case clockHalf:
		return int64((h+11)%12 + 1)
	case minute:
		return int64(m)
	case second:
		return int64(s)
	case nano:
		return int64(t.Nanosecond())
	}
	nanos := int64(h*3600+m*60+s)*1e9 + int64(t.Nanosecond())
	if f == milliOfDay {
		return nanos / 1e6
	}
	return nanos
}

// lowest returns the value of a field that has the first of its names.
func lowest(f field) int64 {
	if f == era || f == halfOfDay {
		return 0
	}
	return 1
}

// nameLists has the short, the full and the narrow names of the values of fields, separated by commas.
var nameLists = [fields][3]string{
	era:     {"BC,AD", "Before Christ,Anno Domini", "B,A"},
	quarter: {"Q1,Q2,Q3,Q4", "1st quarter,2nd quarter,3rd quarter,4th quarter", "1,2,3,4"},
	month: {"Jan,Feb,Mar,Apr,May,Jun,Jul,Aug,Sep,Oct,Nov,Dec",
		"January,February,March,April,May,June,July,August,September,October,November,December",
		"J,F,M,A,M,J,J,A,S,O,N,D"},
	weekday: {"Sun,Mon,Tue,Wed,Thu,Fri,Sat", "Sunday,Monday,Tuesday,Wednesday,Thursday,Friday,Saturday",
		"S,M,T,W,T,F,S"},
	halfOfDay: {"AM,PM"},
}

// anyWidth is the most digits of a number whose width is not fixed.
const anyWidth = 19

// letters has the field of each letter, and how often it can be repeated at most.
var letters = map[byte]struct {
	field field
	most  int
}{
	'G': {era, 5}, 'u': {year, anyWidth}, 'y': {yearOfEra, anyWidth}, 'Y': {weekYear, anyWidth},
	'Q': {quarter, 5}, 'q': {quarter, 5}, 'M': {month, 5}, 'L': {month, 5}, 'w': {weekOfYear, 2}, 'W': {weekOfMonth, 1},
	'D': {dayOfYear, 3}, 'd': {dayOfMonth, 2}, 'E': {weekday, 5}, 'e': {weekday, 5}, 'c': {weekday, 5},
	'g': {julianDay, anyWidth}, 'a': {halfOfDay, 1}, 'H': {hour, 2}, 'k': {clockHour, 2}, 'K': {halfHour, 2},
	'h': {clockHalf, 2}, 'm': {minute, 2}, 's': {second, 2}, 'S': {nano, 1 << 12}, 'n': {nano, anyWidth},
	'A': {milliOfDay, anyWidth}, 'N': {nanoOfDay, anyWidth},
	'X': {offsetSeconds, 5}, 'x': {offsetSeconds, 5}, 'Z': {offsetSeconds, 5}, 'O': {offsetSeconds, 4},
	'V': {zoneName, 2}, 'z': {zoneName, 3},
}

// itemOf returns the item for a run of letters. The error continues a sentence that begins with them.
func itemOf(letter byte, count int) (item, error) {
	if err := checkRun(letter, count); err != nil {
		return item{}, err
	}
	f := letters[letter].field
	it := item{kind: number, field: f, least: count, most: anyWidth}
	switch {
	case f == offsetSeconds:
		it.kind = offset
	case f == zoneName:
		it.kind = zone
	case letter == 'S':
		it.kind, it.most = fraction, count
	case strings.IndexByte("GEa", letter) >= 0, count >= 3 && nameLists[f][0] != "":
		it.kind, it.names = name, strings.Split(nameLists[f][max(count, 3)-3], ",")
	case letter == 'D' && count > 1:
		it.most = 3
	case letter == 'w':
		it.most = 2
	case f == weekday, f == weekOfMonth, count == 2 && strings.IndexByte("gnAN", letter) < 0:
		it.most = count
	}
	return it, nil
}

// checkRun returns an error if a run of letters is not available.
func checkRun(letter byte, count int) error {
	most := letters[letter].most
	switch {
	case letter == 'v', letter == 'z' && count == 4:
		return errors.New("is not available in a time format: z is the short name of the zone, and VV its identifier")
	case letter == 'B':
		return errors.New("is not available in a time format: a is AM or PM")
	case letter == 'F':
		return errors.New("is not available in a time format, because versions of Java disagree about it: " +
			"W is the week of the month")
	case most == 0:
		return fmt.Errorf("has no meaning in a time format, which is like yyyy-MM-dd HH:mm:ss.SSS; "+
			"a plain letter is written '%c'", letter)
	case count > most:
		return fmt.Errorf("has no meaning in a time format, which has at most %d %c in a row", most, letter)
	case letter == 'V' && count == 1:
		return errors.New("has no meaning in a time format: the identifier of the zone is VV")
	case letter == 'O' && count != 1 && count != 4, letter == 'c' && count == 2:
		return fmt.Errorf("has no meaning in a time format: write %c or %s", letter, strings.Repeat(string(letter), 4))
	}
	return nil
}
