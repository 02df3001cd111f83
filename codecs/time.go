package codecs

import "time"

// ParseTime parses an RFC 3339 date and time, such as 2024-02-29T23:59:59.25+01:00. It returns the time in milliseconds
// since the Unix epoch, rounded down. The letters T and Z may be in lower case, as the RFC allows. Leap seconds (60
// seconds) are refused, because Unix time cannot represent them. The year can be 0000 to 9999. ParseTime does not
// allocate memory.
func ParseTime(s string) (ms int64, ok bool) {
	if len(s) < len("2006-01-02T15:04:05Z") ||
		s[4] != '-' || s[7] != '-' || s[10]|0x20 != 't' || s[13] != ':' || s[16] != ':' {
		return 0, false
	}
	year := twoDigits(s, 0)*100 + twoDigits(s, 2)
	month, day := twoDigits(s, 5), twoDigits(s, 8)
	hour, minute, second := twoDigits(s, 11), twoDigits(s, 14), twoDigits(s, 17)
	if year < 0 || twoDigits(s, 2) < 0 || month < 1 || month > 12 || day < 1 || day > 28 && day > daysIn(year, month) ||
		hour < 0 || hour > 23 || minute < 0 || minute > 59 || second < 0 || second > 59 {
		return 0, false
	}
	frac, rest, ok := parseFraction(s[19:])
	if !ok {
		return 0, false
	}
	offset, ok := parseZone(rest)
	if !ok {
		return 0, false
	}
	minutes := (daysSinceEpoch(year, month, day)*24+hour)*60 + minute - offset
	return int64(minutes*60+second)*1000 + int64(frac), true
}

// invalid is so far below zero that the sums in ParseTime stay negative.
const invalid = -1 << 20

// twoDigits returns the number with the digits s[i] and s[i+1], or invalid if they are not digits.
func twoDigits(s string, i int) int {
	a, b := s[i]-'0', s[i+1]-'0'
	if a > 9 || b > 9 {
		return invalid
	}
	return int(a)*10 + int(b)
}

// parseFraction parses an optional fraction of a second at the start of s. The result is in milliseconds, rounded down.
func parseFraction(s string) (ms int, rest string, ok bool) {
	if s[0] != '.' {
		return 0, s, true
	}
	i, scale := 1, 100
	for ; i < len(s) && s[i]-'0' <= 9; i++ {
		ms += int(s[i]-'0') * scale
		scale /= 10
	}
	return ms, s[i:], i > 1
}

// parseZone parses a time zone of the form Z or ±hh:mm. The result is in minutes east of Greenwich.
func parseZone(s string) (minutes int, ok bool) {
	if len(s) == 1 {
		return 0, s[0]|0x20 == 'z'
	}
	if len(s) != 6 || s[3] != ':' || s[0] != '+' && s[0] != '-' {
		return 0, false
	}
	hour, minute := twoDigits(s, 1), twoDigits(s, 4)
	if hour < 0 || hour > 23 || minute < 0 || minute > 59 {
		return 0, false
	}
	if s[0] == '-' {
		return -(hour*60 + minute), true
	}
	return hour*60 + minute, true
}

func daysIn(year, month int) int {
	return time.Date(year, time.Month(month+1), 0, 0, 0, 0, 0, time.UTC).Day()
}

// daysSinceEpoch returns the number of days from 1970-01-01 to a date in the proleptic Gregorian calendar.
func daysSinceEpoch(year, month, day int) int {
	return int(time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Unix() / (24 * 60 * 60))
}
