package tochar

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
)

// slot is a field that keywords give a value. 0 counts as no value.
type slot uint8

const (
	ignored slot = iota
	year
	century
	era
	month
	day
	weekday
	yearDay
	week
	monthWeek
	julianDay
	hour
	halfDay
	minute
	second
	daySecond
	micros
	zoneHour
	zoneMinute
	slots
)

var slotOf = map[string]slot{
	"Y,YYY": year, "YYYY": year, "YYY": year, "YY": year, "Y": year, "IYYY": year, "IYY": year, "IY": year, "I": year,
	"CC": century, "AD": era, "A.D.": era, "MM": month, "MONTH": month, "MON": month, "RM": month, "DD": day,
	"DAY": weekday, "DY": weekday, "D": weekday, "ID": weekday, "DDD": yearDay, "IDDD": yearDay, "WW": week, "IW": week,
	"W": monthWeek, "J": julianDay, "HH": hour, "HH24": hour, "AM": halfDay, "A.M.": halfDay, "MI": minute,
	"SS": second, "SSSS": daySecond, "TZH": zoneHour, "TZM": zoneMinute,
}

// timeReader follows a template through a text.
type timeReader struct {
	text, rest string
	values     [slots]int64
	spare      int // spaces that have been skipped, less the separators of the template that have found none
	precision  int // digits after the seconds

	exact, iso, gregorian, twelveHours, shortYear, west bool
}

func badFormat(format string, args ...any) error {
	return sqlstate.Errorf(sqlstate.InvalidDatetimeFormat, format, args...)
}

// Parse reads a date or a timestamp with a time zone. The text may end before the template, or after it.
func (t *Time) Parse(l codecs.Logical, text string) (x temporal.Value, err error) {
	r := timeReader{text: text, rest: text, precision: 6}
	for i := 0; i < len(t.items) && r.rest != ""; i++ {
		it := &t.items[i]
		r.exact = r.exact || it.key == "FX"
		if it.key != "" || i == 0 {
			r.skipSpaces()
		}
		if it.key == "" {
			r.character(it)
		} else if err = r.keyword(it, i+1 < len(t.items) && t.items[i+1].isNumber()); err != nil {
			return x, err
		}
	}
	if x.Micros, err = r.clock(); err != nil {
		return x, err
	}
	if x.Days, err = r.days(); err != nil {
		return x, err
	}
	if l == codecs.LogicalDate {
		return sqltime.Date(x.Days)
	}
	if x, err = sqltime.Timestamp(x.Days, x.Micros); err != nil {
		return x, err
	}
	return sqltime.Round(l, x, r.precision)
}

func (it *item) isNumber() bool {
	return startsWith(it.text, digits) || it.key != "" && words[it.key] == nil && it.key != "TZH"
}

func (r *timeReader) skipSpaces() {
	for !r.exact && startsWith(r.rest, spaces) {
		r.rest, r.spare = r.rest[1:], r.spare+1
	}
}

// character skips what stands for a character of the template. Any separator stands for any other, and may be missing.
func (r *timeReader) character(it *item) {
	const separators = spaces + "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"
	skips := r.spare <= 0
	if !it.quoted && startsWith(it.text, separators) {
		skips = startsWith(r.rest, separators)
	}
	if skips || r.exact {
		r.rest = withoutFirst(r.rest)
	} else {
		r.spare--
	}
}

// keyword reads the value of a keyword. If a number follows at once, it has the keyword's width.
func (r *timeReader) keyword(it *item, numberFollows bool) (err error) {
	to, n := slotOf[it.key], int64(0)
	r.iso = r.iso || it.key[0] == 'I'
	r.gregorian = r.gregorian || to == month || words[it.key] == nil && startsWith(it.key, "YDW")
	r.twelveHours = r.twelveHours || it.key == "HH" || to == halfDay
	switch {
	case it.key == "FX":
	case it.key == "TZ" || it.key == "OF":
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "formatting field %q is only supported in to_char", it.text).
			WithHint("Use TZH:TZM.")
	case r.iso && r.gregorian:
		return badFormat("a template cannot mix ISO weeks with other fields of a date")
	case words[it.key] != nil:
		n, err = r.word(it)
	default:
		n, err = r.number(it, numberFollows && !it.fill && it.suffix == "")
	}
	switch {
	case err != nil:
		return err
	case it.isFraction():
		r.values[micros] += n
	case to != ignored && r.values[to] != 0 && r.values[to] != n:
		return badFormat("conflicting values for %q field in formatting string", it.text)
	default:
		r.values[to] = n
	}
	r.spare = 0
	r.skipSpaces()
	return nil
}

func (r *timeReader) word(it *item) (n int64, err error) {
	longest := 0
	for i, word := range words[it.key] {
		if len(word) > longest && hasPrefixFold(r.rest, word) {
			n, longest = int64(i+1), len(word)
		}
	}
	r.rest = r.rest[longest:]
	if n == 0 {
		return 0, badFormat("invalid value %s for %q", codecs.Excerpt(r.rest), it.text)
	}
	return n, nil
}

func (r *timeReader) number(it *item, fixed bool) (n int64, err error) {
	if it.key == "TZH" && startsWith(r.rest, "+- ") {
		r.west, r.rest = r.rest[0] == '-', r.rest[1:]
	} else if it.key == "TZH" { // a separator may have taken the sign
		r.west = r.spare > 0 && strings.HasSuffix(r.text[:len(r.text)-len(r.rest)], "-")
	}
	r.rest = strings.TrimLeft(r.rest, spaces)
	length := 0
	for (!fixed || length < it.width()) && (startsWith(r.rest[length:], digits) ||
		length == 0 && startsWith(r.rest, "+-") || length == 1 && it.key == "Y,YYY" && startsWith(r.rest[1:], ",")) {
		length++
	}
	switch n, err = strconv.ParseInt(strings.Replace(r.rest[:length], ",", "", 1), 10, 32); {
	case err != nil && n != 0:
		return 0, sqltime.FieldOutOfRange(r.text)
	case err != nil || fixed && length < it.width():
		return 0, badFormat("invalid value %s for %q", codecs.Excerpt(r.rest), it.text)
	case it.isFraction():
		n *= int64(math.Pow10(6 - min(length, 6)))
		if hasPrefixFold(it.text, "FF") {
			r.precision = it.width()
		} else if length > it.width() {
			n *= int64(math.Pow10(min(length, 6) - it.width()))
		}
	case it.key == "ID":
		n = min(n, 7)%7 + 1
	case slotOf[it.key] == year && len(it.key) < 4 && length < 4:
		n = nearYear(n)
	}
	r.shortYear = r.shortYear || slotOf[it.key] == year && len(it.key) <= 2
	r.rest = r.rest[min(length+len(it.suffix), len(r.rest)):]
	return n, nil
}

// nearYear returns the year with some last digits that is nearest to 2020.
func nearYear(n int64) int64 {
	if n < 100 {
		return 1970 + (n+30)%100
	}
	return 1520 + (n+480)%1000
}

// clock returns the microseconds since midnight in UTC.
func (r *timeReader) clock() (int64, error) {
	v := &r.values
	h := cmp.Or(v[hour], v[daySecond]/3600)
	m, s := cmp.Or(v[minute], v[daySecond]/60%60), cmp.Or(v[second], v[daySecond]%60)
	if r.twelveHours {
		if h < 1 || h > 12 {
			return 0, sqlstate.Errorf(sqlstate.InvalidDatetimeFormat, "hour %d is invalid for the 12-hour clock", h).
				WithHint("Use HH24.")
		}
		h = h%12 + v[halfDay]/2*12
	}
	offset := v[zoneHour]*60 + v[zoneMinute]
	switch {
	case min(h, m, s, v[micros]) < 0 || h > 23 || max(m, s) > 59 || v[micros] >= sqltime.Second:
		return 0, sqltime.FieldOutOfRange(r.text)
	case min(v[zoneHour], v[zoneMinute]) < 0 || v[zoneHour] > 15 || v[zoneMinute] > 59:
		return 0, sqlstate.Errorf(sqlstate.InvalidTimeZoneDisplacementValue, "time zone displacement out of range: %s",
			codecs.Excerpt(r.text))
	case r.west:
		offset = -offset
	}
	return h*sqltime.Hour + (m-offset)*sqltime.Minute + s*sqltime.Second + v[micros], nil
}

// year returns the year, where 0 is 1 BC.
func (r *timeReader) year() int64 {
	y, c := r.values[year], r.values[century]
	if r.values[era] == 2 {
		y, c = -y, -c
	}
	within := (r.values[year]+99)%100 + 1
	switch {
	case c == 0 || y != 0 && !r.shortYear:
	case c < 0:
		y = (c+1)*100 - within
	case y == 0:
		y = (c-1)*100 + 1
	default:
		y = (c-1)*100 + within
	}
	if y < 0 {
		y++
	}
	return y
}

func (r *timeReader) days() (int64, error) {
	v, y := r.values, r.year()
	first := sqltime.DaysOf(y, 1, 1)
	if v[week] != 0 {
		v[yearDay] = (v[week]-1)*7 + 1
	}
	if v[monthWeek] != 0 {
		v[day] = (v[monthWeek]-1)*7 + 1
	}
	switch {
	case v[julianDay] != 0:
		return v[julianDay] + temporal.FirstDay, nil
	case v[yearDay] == 0 || v[month] > 1 && v[day] > 1:
	case y == 0 && v[era] != 2:
		return 0, badFormat("cannot calculate day of year without year information")
	case r.iso:
		if v[week] != 0 && v[weekday] != 0 {
			v[yearDay] += (v[weekday] + 5) % 7
		}
		fourth := temporal.Value{Days: first + 3} // it is always in the first week
		return fourth.Days - int64(sqltime.Civil(fourth).Weekday()+6)%7 + v[yearDay] - 1, nil
	default:
		date := sqltime.Civil(temporal.Value{Days: first + v[yearDay] - 1})
		if int64(date.Year()) != y {
			return 0, sqltime.FieldOutOfRange(r.text)
		}
		if v[month] <= 1 {
			v[month] = int64(date.Month())
		}
		if v[day] <= 1 {
			v[day] = int64(date.Day())
		}
	}
	if m, d := cmp.Or(v[month], 1), cmp.Or(v[day], 1); sqltime.IsDate(y, m, d) {
		return sqltime.DaysOf(y, m, d), nil
	}
	return 0, sqltime.FieldOutOfRange(r.text)
}
