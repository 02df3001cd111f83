package codecs

import (
	"strings"
)

// The reasons why a text is not a valid time.
const (
	notATime   = "is not a time"
	twoDays    = "is ambiguous, because day and month are both numbers: write the year first, like 2024-03-05"
	shortYear  = "has no four-digit year"
	leapSecond = "has a leap second, which Unix time cannot represent"
	// As a number of milliseconds, such a text would be a time in 1970 or after 2570.
	dateOrNumber = "may be a date or a number of milliseconds: write a date like 2024-03-05"
	maxTimeText  = 100 // bytes
)

// timeParser parses a date and time. It supports the following formats, with English names in upper or lower case:
//
//	2024-03-05 14:07:00+00:00   also / or . in the date, fewer digits, T, basic 20240305T140700
//	05/Mar/2024:14:07:00 +0000  access logs, also in brackets
//	Tue, 05 Mar 2024 14:07:00 GMT
//	Tue Mar  5 14:07:00 UTC 2024
//
// Seconds are optional, and may have a fraction after a point or a comma.
type timeParser struct {
	rest                 string
	year, month, day     int
	hour, minute, second int
	ms                   int
	fraction             string // all digits of the fraction of a second, with a point before them
	zoned                bool
	offset               int    // minutes east of Greenwich
	zoneName             string // such as Europe/Berlin, if there is no offset
	mail                 bool   // the month is a name, so the time zones of RFC 2822 are allowed
}

// parse parses the whole text. It returns the reason why the text is not a valid time, or "".
func (p *timeParser) parse() (reason string) {
	if len(p.rest) > maxTimeText {
		return notATime
	}
	if inner, ok := strings.CutPrefix(p.rest, "["); ok && strings.HasSuffix(inner, "]") {
		p.rest = strings.TrimSpace(inner[:len(inner)-1])
	}
	if reason = p.date(); reason == "" {
		reason = p.clock()
	}
	if reason == "" {
		p.yearBehind()
		reason = p.zone()
		p.yearBehind()
	}
	switch {
	case reason != "":
		return reason
	case strings.TrimSpace(p.rest) != "":
		return notATime
	case p.year == 0 && p.mail:
		return shortYear
	case p.month < 1 || p.month > 12 || p.day < 1 || p.day > daysIn(p.year, p.month):
		return "has a date that does not exist"
	case p.second == 60:
		return leapSecond
	case p.hour > 24 || p.hour == 24 && p.minute+p.second+p.ms > 0 || p.minute > 59 || p.second > 59:
		return "has a time of day that does not exist"
	}
	return ""
}

// number reads up to most digits. width is the number of digits, or 0 if there are more.
func (p *timeParser) number(most int) (n, width int) {
	for width < len(p.rest) && p.rest[width]-'0' <= 9 {
		if width == most {
			return 0, 0
		}
		n = n*10 + int(p.rest[width]-'0')
		width++
	}
	p.rest = p.rest[width:]
	return n, width
}

// word reads letters, and returns them in lower case.
func (p *timeParser) word() string {
	end := 0
	for end < len(p.rest) && p.rest[end]|0x20 >= 'a' && p.rest[end]|0x20 <= 'z' {
		end++
	}
	word := strings.ToLower(p.rest[:end])
	p.rest = p.rest[end:]
	return word
}

// skip skips one of the characters in set, and reports whether it was there.
func (p *timeParser) skip(set string) bool {
	if p.rest == "" || strings.IndexByte(set, p.rest[0]) < 0 {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

func (p *timeParser) spaces() { p.rest = strings.TrimLeft(p.rest, " \t") }

// nameOf returns the position of a name in a list, from 1, or 0 if it is not in the list. short has the abbreviations
// with three letters, and full has the full names.
func nameOf(word, short, full string) int {
	if at := strings.Index(short, word); len(word) == 3 && at >= 0 && at%3 == 0 {
		return at/3 + 1
	}
	for i, name := range strings.Fields(full) {
		if word == name {
			return i + 1
		}
	}
	return 0
}

func monthNamed(word string) int {
	return nameOf(word, "janfebmaraprmayjunjulaugsepoctnovdec",
		"january february march april may june july august september october november december")
}

func weekdayNamed(word string) int {
	return nameOf(word, "montuewedthufrisatsun", "monday tuesday wednesday thursday friday saturday sunday")
}

func (p *timeParser) date() (reason string) {
	if word := p.word(); word != "" {
		if weekdayNamed(word) > 0 {
			p.skip(",")
			p.spaces()
			if word = p.word(); word == "" {
				day, _ := p.number(2)
				return p.dayFirst(day)
			}
		}
		return p.monthFirst(word)
	}
	n, width := p.number(8)
	switch {
	case width == 8:
		p.year, p.month, p.day = n/10_000, n/100%100, n%100
	case width == 4 && p.rest != "" && strings.IndexByte("-/.", p.rest[0]) >= 0:
		separator := p.rest[:1]
		p.year = n
		p.skip(separator)
		p.month, _ = p.number(2)
		if !p.skip(separator) {
			return notATime
		}
		p.day, _ = p.number(2)
	case width == 1 || width == 2:
		return p.dayFirst(n)
	default:
		return notATime
	}
	return ""
}

// dayFirst parses the part after the day of dates like 05 Mar 2024, 05-Mar-2024 and 05/Mar/2024.
func (p *timeParser) dayFirst(day int) (reason string) {
	p.day, p.mail = day, true
	if !p.skip(" /-.") {
		return notATime
	}
	p.spaces()
	word := p.word()
	if word == "" {
		if _, width := p.number(2); width > 0 && p.skip("/-.") {
			return twoDays
		}
		return notATime
	}
	if p.month = monthNamed(word); p.month == 0 {
		return notATime
	}
	p.skip(" /-.")
	p.spaces()
	var width int
	if p.year, width = p.number(4); width != 4 {
		return shortYear
	}
	p.skip(":") // of access logs
	return ""
}

// monthFirst parses the part after the month of dates like Mar 5 2024. The year may also follow later.
func (p *timeParser) monthFirst(word string) (reason string) {
	p.mail = true
	if p.month = monthNamed(word); p.month == 0 {
		return notATime
	}
	p.spaces()
	p.day, _ = p.number(2)
	p.skip(",")
	p.yearBehind()
	return ""
}

// yearBehind parses the year if it follows the day, the time or the time zone.
func (p *timeParser) yearBehind() {
	if !p.mail || p.year != 0 {
		return
	}
	from := *p
	p.spaces()
	if year, width := p.number(4); width == 4 && (p.rest == "" || p.rest[0] != ':') {
		p.year = year
		return
	}
	*p = from
}

// clock parses the time of day, which is 0:00 if the text has none.
func (p *timeParser) clock() (reason string) {
	if len(p.rest) > 1 && p.rest[0]|0x20 == 't' && p.rest[1]-'0' <= 9 {
		p.rest = p.rest[1:]
	}
	p.skip(",")
	p.spaces()
	p.pointsToColons()
	n, width := p.number(6)
	switch {
	case width == 0:
		return ""
	case width == 6:
		p.hour, p.minute, p.second = n/10_000, n/100%100, n%100
	case width == 4:
		p.hour, p.minute = n/100, n%100
	case width > 2 || !p.skip(":"):
		return notATime
	default:
		p.hour = n
		if p.minute, width = p.number(2); width != 2 {
			return notATime
		}
		if p.skip(":") {
			if p.second, width = p.number(2); width != 2 {
				return notATime
			}
		}
	}
	if p.rest != "" && (p.rest[0] == '.' || p.rest[0] == ',') {
		ms, rest, ok := parseFraction("." + p.rest[1:])
		if !ok {
			return notATime
		}
		p.ms, p.fraction, p.rest = ms, "."+p.rest[1:len(p.rest)-len(rest)], rest
	}
	return p.halfDay()
}

// pointsToColons replaces the points in a time like 14.07.00 by colons. Db2 writes such times, with a hyphen before
// them.
func (p *timeParser) pointsToColons() {
	if t := strings.TrimPrefix(p.rest, "-"); len(t) >= len("14.07.00") && t[2] == '.' && t[5] == '.' {
		p.rest = t[:2] + ":" + t[3:5] + ":" + t[6:]
	}
}

// halfDay parses an optional AM or PM.
func (p *timeParser) halfDay() (reason string) {
	from := *p
	p.spaces()
	switch word := p.word(); {
	case word != "am" && word != "pm":
		*p = from
	case p.hour < 1 || p.hour > 12:
		return "has a time of day that does not exist"
	case word == "am":
		p.hour %= 12
	default:
		p.hour = p.hour%12 + 12
	}
	return ""
}

// zone parses a time zone: Z, UTC, GMT, an offset like +01:00, +0100 or +01, or both. It ignores a name after the
// offset, as in +0100 (CET).
func (p *timeParser) zone() (reason string) {
	p.spaces()
	if end := strings.IndexByte(p.rest+" ", ' '); strings.IndexByte(p.rest[:end], '/') > 0 && p.rest[0] != '+' &&
		p.rest[0] != '-' {
		p.zoneName, p.rest = strings.Trim(p.rest[:end], "[]"), p.rest[end:]
		return ""
	}
	word := p.word()
	switch {
	case word == "z":
		p.zoned = true
		return p.zoneAgain()
	case word == "utc", word == "gmt", word == "ut":
		p.zoned = true
	case word == "":
	case p.mail && strings.Contains("est edt cst cdt mst mdt pst pdt", word) && len(word) == 3:
		p.zoned = true
		p.offset = -60 * (5 + strings.IndexByte("ecmp", word[0]))
		if word[1] == 'd' {
			p.offset += 60
		}
		return ""
	default:
		return "has an ambiguous time zone: write its offset, like +01:00"
	}
	if p.rest == "" || p.rest[0] != '+' && p.rest[0] != '-' {
		return p.zoneAgain()
	}
	sign := 1
	if p.rest[0] == '-' {
		sign = -1
	}
	p.rest = p.rest[1:]
	n, width := p.number(4)
	hour, minute := n, 0
	switch {
	case width == 4:
		hour, minute = n/100, n%100
	case width != 1 && width != 2:
		return notATime
	case p.skip(":"):
		if minute, width = p.number(2); width != 2 {
			return notATime
		}
	}
	if hour > 23 || minute > 59 {
		return "has an offset that no time zone has"
	}
	p.zoned, p.offset = true, sign*(hour*60+minute)
	return p.zoneAgain()
}

// zoneAgain skips the name of a time zone after an offset: (CET), [Europe/Berlin] or CET. It does not skip Z, which
// would be a second offset. Go names some zones by their offset, as in -0300 -03, and may add m=+0.5.
func (p *timeParser) zoneAgain() (reason string) {
	if !p.zoned {
		return ""
	}
	rest, _, _ := strings.Cut(strings.TrimSpace(p.rest), " m=")
	again := timeParser{rest: rest}
	switch {
	case strings.IndexAny(rest, "+-") == 0 && again.zone() == "" && again.rest == "" && again.offset == p.offset:
		p.rest = ""
	case strings.HasPrefix(rest, "(") && strings.HasSuffix(rest, ")"), strings.HasPrefix(rest, "[") &&
		strings.HasSuffix(rest, "]"):
		p.rest = ""
	case strings.EqualFold(rest, "z"):
	case rest != "" && len(rest) <= 5 && strings.Trim(strings.ToUpper(rest), "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == "":
		p.rest = ""
	}
	return ""
}
