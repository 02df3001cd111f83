package temporal

import "time"

// IsUTCTimestamp reports whether a text is a valid time after the year 99 in the form 2026-03-05T09:11:07Z, with up to
// six digits after a point. It is several times faster than Parse, because it computes no value.
func IsUTCTimestamp(text string) bool {
	if len(text) <= len(time.DateTime) || text[len(text)-1] != 'Z' || !isFraction(text[len(time.DateTime):len(text)-1]) ||
		text[4] != '-' || text[7] != '-' || text[10] != 'T' || text[13] != ':' || text[16] != ':' {
		return false
	}
	century, year, month, day := twoDigits(text, 0), twoDigits(text, 2), twoDigits(text, 5), twoDigits(text, 8)
	if century < 1 || century > 99 || year > 99 || month < 1 || month > 12 || day < 1 ||
		twoDigits(text, 11) > 23 || twoDigits(text, 14) > 59 || twoDigits(text, 17) > 59 {
		return false
	}
	return day <= 28 || time.Date(100*century+year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Day() == day
}

// isFraction reports whether a text is empty, or a point with one to six digits.
func isFraction(text string) bool {
	for i := 1; i < len(text); i++ {
		if text[i]-'0' > 9 {
			return false
		}
	}
	return text == "" || text[0] == '.' && len(text) > 1 && len(text) <= len(".000000")
}

// twoDigits returns the number at text[i:i+2], or 100 if there is none.
func twoDigits(text string, i int) int {
	tens, ones := text[i]-'0', text[i+1]-'0'
	if max(tens, ones) > 9 {
		return 100
	}
	return int(10*tens + ones)
}
