package sqltime

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
)

// Format returns the text that Postgres writes for a value in the notation of package temporal.
func Format(l codecs.Logical, v codecs.Value) string {
	t := temporal.Type{Logical: l}
	if l == codecs.LogicalInterval {
		if x, ok := t.Read(v); ok && x.Infinite == 0 {
			return formatInterval(x)
		}
	}
	text, ordinary := strings.CutSuffix(t.Cast(v).Str, "Z")
	if !ordinary || len(text) < len(time.DateTime) {
		return text
	}
	zone := ""
	if l == codecs.LogicalTimestamp {
		zone = "+00"
	}
	return text[:len(time.DateOnly)] + " " + trimFraction(text[len(time.DateOnly)+1:]) + zone
}

// FormatIn is like Format, for an instant in a zone.
func FormatIn(v codecs.Value, zone *time.Location) string {
	const l = codecs.LogicalTimestamp
	x, _ := temporal.Type{Logical: l}.Read(v)
	local, err := Local(x, zone)
	if err != nil { // within hours of the last timestamp
		return Format(l, v)
	}
	sign, seconds := '+', ((local.Days-x.Days)*Day+local.Micros-x.Micros)/Second
	if seconds < 0 {
		sign, seconds = '-', -seconds
	}
	offset := fmt.Sprintf("%c%02d:%02d:%02d", sign, seconds/3600, seconds/60%60, seconds%60)
	offset = strings.TrimSuffix(strings.TrimSuffix(offset, ":00"), ":00")
	return strings.Replace(Format(l, temporal.Type{Logical: l}.Text(local)), "+00", offset, 1)
}

// FormatISO returns an interval as ISO 8601 writes it, such as P1DT1H30M. Each field has its own sign.
func FormatISO(v codecs.Value) string {
	x, ok := temporal.Type{Logical: codecs.LogicalInterval}.Read(v)
	if !ok || x.Infinite != 0 {
		return Format(codecs.LogicalInterval, v)
	}
	field := func(n int64, unit string) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatInt(n, 10) + unit
	}
	date := field(x.Months/12, "Y") + field(x.Months%12, "M") + field(x.Days, "D")
	clock := field(x.Micros/Hour, "H") + field(x.Micros/Minute%60, "M")
	if micros := x.Micros % Minute; micros != 0 || date+clock == "" {
		clock += strconv.FormatFloat(float64(micros)/Second, 'f', -1, 64) + "S"
	}
	return strings.TrimSuffix("P"+date+"T"+clock, "T")
}

// FormatJSON returns the text that a value has in jsonb.
func FormatJSON(l codecs.Logical, v codecs.Value) string {
	text := Format(l, v)
	if l == codecs.LogicalTimestamp || l == codecs.LogicalLocalTimestamp {
		return strings.Replace(strings.Replace(text, " ", "T", 1), "+00", "+00:00", 1)
	}
	return text
}

// trimFraction removes the zeros at the end of a fraction, and the point if they are all of it.
func trimFraction(text string) string { return strings.TrimSuffix(strings.TrimRight(text, "0"), ".") }

// formatInterval writes a text such as "-1 years +2 days 03:00:00". A part after a negative one always has a sign.
func formatInterval(x Value) string {
	var parts []string
	plus := ""
	signOf := func(n int64) (sign string) {
		sign, plus = plus, ""
		if n < 0 {
			sign, plus = "-", "+"
		}
		return sign
	}
	for i, n := range [...]int64{x.Months / 12, x.Months % 12, x.Days} {
		unit := [...]string{"years", "mons", "days"}[i]
		if n == 1 {
			unit = strings.TrimSuffix(unit, "s")
		}
		if n != 0 {
			parts = append(parts, fmt.Sprintf("%s%d %s", signOf(n), max(n, -n), unit))
		}
	}
	if n := max(x.Micros, -x.Micros); n != 0 || parts == nil {
		parts = append(parts, trimFraction(fmt.Sprintf("%s%02d:%02d:%02d.%06d", signOf(x.Micros), n/Hour, n/Minute%60,
			n/Second%60, n%Second)))
	}
	return strings.Join(parts, " ")
}
