package codecs

import (
	"fmt"
	"regexp"
	"strings"

	"leat/internal/lists"
)

// CountsDays reports whether u stands for numbers that count days.
func (u TimeUnit) CountsDays() bool { return u == SpreadsheetDays || u == EpochDays }

// Conversion returns the expression that converts a field with dates as numbers to milliseconds since 1970. It returns
// "" unless u stands for such numbers.
func (u TimeUnit) Conversion(field string) string {
	switch u {
	case Dates:
		return "parse_time(string(" + field + "), 'yyyyMMdd')"
	case SpreadsheetDays:
		return "round((" + field + " - 25569) * 86400000)"
	case EpochDays:
		return "round(" + field + " * 86400000)"
	}
	return ""
}

// Remedy returns the expressions that would read the value, as an addition to the text of the error. It returns "" if
// none is known, and for a nil error.
func (e *NoInstant) Remedy() string {
	switch {
	case e == nil:
		return ""
	case e.Unit.CountsDays():
		return fmt.Sprintf("; the expression %s reads a field x with %s", e.Unit.Conversion("x"), e.Unit)
	case len(e.Formats) == 0:
		return ""
	}
	field := "x"
	if e.Reason == dateOrNumber {
		field = "string(x)"
	}
	call := func(format string) string { return fmt.Sprintf("parse_time(%s, '%s')", field, format) }
	return "; the expression " + lists.Join(e.Formats, " or ", call) + ` reads a field x with such values, in the ` +
		`"time_zone" of the source`
}

// localDate matches dates whose year comes last, like 15.03.2026, 3/15/26 2:07 PM and 15-Mar-26.
var localDate = regexp.MustCompile(
	`^(\d\d?)([./ -])(\d\d?|[A-Za-z]{3})([./ -])(\d{4}|\d\d)(?:(,? )\d\d?:\d\d(:\d\d)?(\.\d{3})?( [AP]M)?)?$`)

// formatsOf returns the formats of parse_time that may read a text, which Instants does not accept.
func formatsOf(text string) (formats []string) {
	if strings.Trim(text, "0123456789") == "" && compactDate(text) {
		return []string{"yyyyMMddHHmmss"[:len(text)]}
	}
	m := localDate.FindStringSubmatch(text)
	if m == nil {
		return nil
	}
	rest := m[4] + strings.Repeat("y", len(m[5]))
	if m[6] != "" {
		hour, half := "H", ""
		if m[9] != "" {
			hour, half = "h", " a"
		}
		rest += m[6] + hour + ":mm" + ":ss"[:len(m[7])] + ".SSS"[:len(m[8])] + half
	}
	isMonth := func(digits string) bool { return len(digits) == 1 || digits <= "12" }
	if len(m[3]) == len("Mar") {
		if len(m[5]) == len("2026") { // Instants reads this notation, so the date itself is wrong
			return nil
		}
		return []string{"d" + m[2] + "MMM" + rest}
	}
	if isMonth(m[3]) {
		formats = append(formats, "d"+m[2]+"M"+rest)
	}
	if isMonth(m[1]) {
		formats = append(formats, "M"+m[2]+"d"+rest)
	}
	return formats
}
