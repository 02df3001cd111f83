package tochar

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
)

// Time is a template for times and intervals. It is immutable.
type Time struct{ items []item }

// timeKeywords has each keyword before those that are its prefixes.
var timeKeywords = strings.Fields(`A.D. A.M. AD AM B.C. BC CC DAY Day DDD DD DY Dy D FF1 FF2 FF3 FF4 FF5 FF6 FX HH24
	HH12 HH IDDD ID IW IYYY IYY IY I J MI MM MONTH Month MON Mon MS OF P.M. PM Q RM SSSSS SSSS SS TZH TZM TZ US WW W
	Y,YYY YYYY YYY YY Y`)

var synonyms = map[string]string{"HH12": "HH", "SSSSS": "SSSS", "MS": "FF3", "US": "FF6", "PM": "AM", "P.M.": "A.M.",
	"BC": "AD", "B.C.": "A.D."}

// words has the texts of the keywords that are not numbers. Their values are counted from 1.
var words = map[string][]string{
	"AM": {"AM", "PM"}, "A.M.": {"A.M.", "P.M."}, "AD": {"AD", "BC"}, "A.D.": {"A.D.", "B.C."},
	"MONTH": wordsOf(12, func(n int64) string { return time.Month(n).String() }),
	"MON":   wordsOf(12, func(n int64) string { return time.Month(n).String()[:3] }),
	"DAY":   wordsOf(7, func(n int64) string { return time.Weekday(n - 1).String() }),
	"DY":    wordsOf(7, func(n int64) string { return time.Weekday(n - 1).String()[:3] }),
	"RM":    wordsOf(12, roman),
}

func wordsOf(count int64, word func(int64) string) (list []string) {
	for n := range count {
		list = append(list, word(n+1))
	}
	return list
}

// CompileTime parses a template.
func CompileTime(template string) (*Time, error) {
	items, err := split(template, func(text string) (item, string) {
		prefix, text := cutKeyword(text, "FM", "TM")
		it, text := cutKeyword(text, timeKeywords...)
		if it.key == "" {
			return it, text
		}
		if usual, ok := synonyms[it.key]; ok {
			it.key = usual
		}
		suffix, text := cutKeyword(text, "TH")
		it.fill, it.suffix = prefix.key == "FM" || prefix.key == "TM" && words[it.key] != nil, suffix.text
		return it, text
	})
	return &Time{items}, err
}

// width returns the number of characters to which a keyword's text is padded.
func (it *item) width() int {
	switch it.key {
	case "MONTH", "DAY":
		return len("September")
	case "RM":
		return len("VIII")
	case "HH24", "TZH", "TZM":
		return 2
	case "IDDD":
		return 3
	case "ID":
		return 1
	}
	if it.isFraction() {
		return int(it.key[2] - '0')
	}
	return len(it.key)
}

func (it *item) isFraction() bool { return strings.HasPrefix(it.key, "FF") }

// moment has the fields of a timestamp or an interval.
type moment struct {
	interval, zoned                   bool
	date                              time.Time
	year, month, day, yearDay, micros int64
}

// Format writes a timestamp or an interval. The result is null if it is infinite, or if the template is empty.
func (t *Time) Format(l codecs.Logical, x temporal.Value) (codecs.Value, error) {
	if x.Infinite != 0 || len(t.items) == 0 {
		return codecs.NullValue(), nil
	}
	m := moment{interval: l == codecs.LogicalInterval, zoned: l == codecs.LogicalTimestamp, micros: x.Micros}
	if m.interval {
		m.year, m.month, m.day, m.yearDay = x.Months/12, x.Months%12, x.Days, x.Months*30+x.Days
	} else {
		m.date = sqltime.Civil(x)
		year, month, day := m.date.Date()
		m.year, m.month, m.day, m.yearDay = yearOfEra(year), int64(month), int64(day), int64(m.date.YearDay())
	}
	out := make([]byte, 0, 64)
	for i := range t.items {
		text, ok := m.text(&t.items[i])
		if !ok {
			return codecs.Value{}, sqlstate.Errorf(sqlstate.InvalidDatetimeFormat,
				"invalid format specification for an interval value: %s", t.items[i].text)
		}
		out = append(out, text...)
	}
	return codecs.StringValue(string(out)), nil
}

func yearOfEra(year int) int64 { return int64(max(year, 1-year)) }

// text returns the text of an item. ok is false if it needs a date, which an interval lacks.
func (m *moment) text(it *item) (text string, ok bool) {
	switch {
	case it.key == "":
		return it.text, true
	case it.key == "FX", it.key == "Q" && m.month == 0:
		return "", true
	case it.key == "TZ" && m.zoned:
		return cased("UTC", it.text), true
	case it.key == "TZ":
		return "", !m.interval
	case it.key == "OF" && it.fill:
		return "+0", !m.interval
	case it.key == "OF", it.key == "TZH":
		return "+00", !m.interval
	case it.key == "TZM":
		return "00", !m.interval
	}
	n, ok := m.number(it)
	if !ok {
		return "", false
	}
	if list := words[it.key]; list != nil {
		text = cased(list[n-1], it.text)
		if !it.fill {
			text += padding(" ", text, it.width())
		}
		return text, true
	}
	text = strconv.FormatInt(n, 10)
	switch {
	case it.key == "Y,YYY":
		text = fmt.Sprintf("%d,%03d", n/1000, n%1000)
	case it.key == "SSSS", it.fill && !it.isFraction():
	case it.key == "HH" && n == 12 && m.micros <= -sqltime.Hour: // Postgres leaves room for the sign
		text = "0" + text
	case n >= 0:
		text = padding("0", text, it.width()) + text
	case it.isFraction() || it.key[0] == 'D' || it.key[0] == 'W': // the sign counts as a digit
		text = fmt.Sprintf("%0*d", it.width(), n)
	default:
		text = fmt.Sprintf("%.*d", it.width(), n)
	}
	if it.suffix != "" {
		text += cased(ordinalSuffix(text), it.suffix)
	}
	return text, true
}

// lastDigits returns a year as a keyword with fewer than four letters shows it.
func lastDigits(year int64, key string) int64 {
	if len(key) < len("YYYY") {
		return year % int64(math.Pow10(len(key)))
	}
	return year
}

func (m *moment) number(it *item) (n int64, ok bool) {
	hour := m.micros / sqltime.Hour
	switch it.key {
	case "HH24":
		n = hour
	case "HH":
		if n = hour % 12; n == 0 {
			n = 12
		}
	case "AM", "A.M.":
		n = max(hour, 0)%24/12 + 1
	case "MI":
		n = m.micros / sqltime.Minute % 60
	case "SS":
		n = m.micros / sqltime.Second % 60
	case "SSSS":
		n = m.micros / sqltime.Second
	case "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		n = m.micros % sqltime.Second / int64(math.Pow10(6-it.width()))
	case "Y,YYY", "YYYY", "YYY", "YY", "Y":
		n = lastDigits(m.year, it.key)
	case "MM":
		n = m.month
	case "Q":
		n = (m.month-1)/3 + 1
	case "DD":
		n = m.day
	case "DDD":
		n = m.yearDay
	case "W":
		n = (m.day-1)/7 + 1
	case "WW":
		n = (m.yearDay-1)/7 + 1
	default:
		return m.ofCalendar(it.key), !m.interval
	}
	return n, true
}

func (m *moment) ofCalendar(key string) int64 {
	isoYear, week := m.date.ISOWeek()
	weekday := int64(m.date.Weekday())
	switch key {
	case "MONTH", "MON", "RM":
		return m.month
	case "DAY", "DY", "D":
		return weekday + 1
	case "ID":
		return (weekday+6)%7 + 1
	case "IDDD":
		return int64(week-1)*7 + m.ofCalendar("ID")
	case "IW":
		return int64(week)
	case "CC":
		return int64(sqltime.Ordinal(m.date.Year(), 100))
	case "J":
		return sqltime.DaysOf(int64(m.date.Year()), m.month, m.day) - temporal.FirstDay
	case "AD", "A.D.":
		if m.date.Year() < 1 {
			return 2
		}
		return 1
	}
	return lastDigits(yearOfEra(isoYear), key)
}
