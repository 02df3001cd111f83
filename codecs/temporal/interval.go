package temporal

import (
	"math"
	"strconv"
	"strings"
)

const microsPerMinute, microsPerHour = 60 * microsPerSecond, 3600 * microsPerSecond

// unitNamed returns one unit of an interval, given its name in lower case.
func unitNamed(name string) (unit Value, ok bool) {
	switch name {
	case "y", "yr", "yrs", "year", "years":
		unit.Months = 12
	case "mo", "mon", "mons", "month", "months":
		unit.Months = 1
	case "w", "week", "weeks":
		unit.Days = 7
	case "d", "day", "days":
		unit.Days = 1
	case "h", "hr", "hrs", "hour", "hours":
		unit.Micros = microsPerHour
	case "m", "min", "mins", "minute", "minutes":
		unit.Micros = microsPerMinute
	case "s", "sec", "secs", "second", "seconds":
		unit.Micros = microsPerSecond
	case "ms", "millisecond", "milliseconds":
		unit.Micros = 1000
	case "us", "microsecond", "microseconds":
		unit.Micros = 1
	}
	return unit, unit != Value{}
}

// parseInterval reads an interval in ISO 8601, such as P1DT2H, or in words, such as "1 day 2 hours" and "1 day 02:00".
func parseInterval(text string) (sum Value, ok bool) {
	switch {
	case text == infinity:
		return Value{Infinite: 1}, true
	case text == minusInfinity:
		return Value{Infinite: -1}, true
	case strings.HasPrefix(text, "P"):
		return parseDesignators(text[1:])
	}
	for rest := text; rest != ""; rest = strings.TrimPrefix(rest, " ") {
		if p, isClock := Parse(strings.TrimPrefix(rest, "+")); isClock && p.Form == Clock {
			return sum.plus(Value{Micros: p.Seconds*microsPerSecond + p.Nanos/1000})
		}
		number, after := cutNumber(rest)
		after = strings.TrimPrefix(after, " ")
		rest = strings.TrimLeftFunc(after, func(r rune) bool { return r|0x20 >= 'a' && r|0x20 <= 'z' })
		if sum, ok = sum.plusUnits(number, strings.ToLower(after[:len(after)-len(rest)])); !ok {
			break
		}
	}
	return sum, ok
}

// parseDesignators reads what follows the P of ISO 8601. Each number may have a sign.
func parseDesignators(text string) (sum Value, ok bool) {
	letters, names := "YMWD", [...]string{"y", "mon", "w", "d"}
	for text != "" {
		if text[0] == 'T' {
			text, letters, names = text[1:], "HMS", [...]string{"h", "m", "s", ""}
		}
		number, rest := cutNumber(text)
		if rest == "" || strings.IndexByte(letters, rest[0]) < 0 {
			return sum, false
		}
		if sum, ok = sum.plusUnits(number, names[strings.IndexByte(letters, rest[0])]); !ok {
			break
		}
		text = rest[1:]
	}
	return sum, ok
}

func cutNumber(text string) (number, rest string) {
	end := 0
	for end < len(text) && (text[end]-'0' <= 9 || text[end] == '.' || end == 0 && (text[0] == '-' || text[0] == '+')) {
		end++
	}
	return text[:end], text[end:]
}

// plusUnits is PlusUnits for a unit with a name.
func (v Value) plusUnits(number, name string) (sum Value, ok bool) {
	if unit, known := unitNamed(name); known {
		return v.PlusUnits(number, unit)
	}
	return v, false
}

// PlusUnits adds a decimal number of units to an interval. The number has a digit before its point.
func (v Value) PlusUnits(number string, unit Value) (sum Value, ok bool) {
	whole, fraction, _ := strings.Cut(number, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	most := math.MaxInt64 / max(unit.Micros, 100*unit.Days, 100*unit.Months, 1)
	if err != nil || n > most || n < -most {
		return v, false
	}
	sum, ok = v.plus(Value{Months: n * unit.Months, Days: n * unit.Days, Micros: n * unit.Micros})
	if fraction == "" {
		return sum, ok
	}
	f, err := strconv.ParseFloat(number[len(whole):], 64)
	if whole[0] == '-' {
		f = -f
	}
	part, _ := unit.Times(f) // it is less than one unit
	if unit.Months > 1 {     // a fraction of a year is rounded to whole months
		part = Value{Months: int64(math.RoundToEven(f * float64(unit.Months)))}
	}
	if !ok || err != nil {
		return v, false
	}
	return sum.plus(part)
}

// appendInterval appends an interval as Postgres does with the IntervalStyle iso_8601.
func appendInterval(dst []byte, x Value) []byte {
	part := func(n int64, letter byte) {
		if n != 0 {
			dst = append(strconv.AppendInt(dst, n, 10), letter)
		}
	}
	dst = append(dst, 'P')
	if x == (Value{}) {
		return append(dst, "T0S"...)
	}
	part(x.Months/12, 'Y')
	part(x.Months%12, 'M')
	part(x.Days, 'D')
	if x.Micros == 0 {
		return dst
	}
	dst = append(dst, 'T')
	part(x.Micros/microsPerHour, 'H')
	part(x.Micros%microsPerHour/microsPerMinute, 'M')
	micros := x.Micros % microsPerMinute
	if micros == 0 {
		return dst
	}
	if micros < 0 {
		dst, micros = append(dst, '-'), -micros
	}
	return append(appendFraction(strconv.AppendInt(dst, micros/microsPerSecond, 10), micros%microsPerSecond), 'S')
}
