package sqltime

import "time"

// IsOrdinary reports whether a date or timestamp in the notation of package temporal is in the years 1 to 9999. Its
// fields then have fixed positions, and it sorts as a text.
func IsOrdinary(text string) bool {
	return len(text) >= len(time.DateOnly) && text[4] == '-' && text[len(text)-1] != 'C'
}

// IsOrdinaryDate reports whether any text is an ordinary date in the notation of package temporal.
func IsOrdinaryDate(text string) bool {
	if len(text) != len(time.DateOnly) || text[4] != '-' || text[7] != '-' {
		return false
	}
	year := twoDigits(text, 0)*100 + twoDigits(text, 2)
	return year >= 1 && year <= 9999 && IsDate(year, twoDigits(text, 5), twoDigits(text, 8))
}

// IsOrdinaryTimestamp is like IsOrdinaryDate for timestamps.
func IsOrdinaryTimestamp(text string) bool {
	return len(text) == len("2006-01-02T15:04:05.000000Z") && IsOrdinaryDate(text[:10]) &&
		text[10] == 'T' && text[13] == ':' && text[16] == ':' && text[19] == '.' && text[26] == 'Z' &&
		twoDigits(text, 11) < 24 && max(twoDigits(text, 14), twoDigits(text, 17)) < 60 &&
		max(twoDigits(text, 20), twoDigits(text, 22), twoDigits(text, 24)) < 100
}

// twoDigits returns the number at an index, or one that is too large for any field if there are other characters.
func twoDigits(text string, at int) int64 {
	a, b := text[at]-'0', text[at+1]-'0'
	if a > 9 || b > 9 {
		return 10_000
	}
	return int64(a*10 + b)
}
