package sqltime

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
)

var (
	// intervalToken matches a word, or a number with its sign, a time or years and months.
	intervalToken = regexp.MustCompile(`^[\s@,]*(?:([a-z]+)|([-+]?)\s*(\d+-\d+|\d+:[\d:.]+|\d+\.?\d*|\.\d+))`)
	// alternativeFormat matches the intervals of ISO 8601 that are written like timestamps.
	alternativeFormat = regexp.MustCompile(`^P(\d+)-(\d+)-(\d+)(?:T(\d+):(\d+):([\d.]+))?$`)
)

// ParseInterval reads an interval. A last number without a unit counts the given one. With short, 1:30 is
// minutes and seconds.
func ParseInterval(text string, unit Field, short bool) (Value, error) {
	rest := strings.Trim(text, spaces)
	if len(rest) > maxTextBytes {
		return Value{}, badSyntax(codecs.LogicalInterval, text)
	}
	if strings.HasPrefix(rest, "P") || strings.HasSuffix(rest, "infinity") {
		iso := alternativeFormat.ReplaceAllString(rest, "P${1}Y${2}M${3}DT0${4}H0${5}M0${6}S")
		if x, ok := (temporal.Type{Logical: codecs.LogicalInterval}).Read(codecs.StringValue(iso)); ok {
			return x, nil
		}
	}
	rest, ago := strings.CutSuffix(strings.ToLower(rest), "ago")
	var tokens []string
	for m := intervalToken.FindStringSubmatch(rest); m != nil; m = intervalToken.FindStringSubmatch(rest) {
		tokens, rest = append(tokens, m[1]+m[2]+m[3]), rest[len(m[0]):]
		if startsWith(rest, "-.") { // as in a date
			break
		}
	}
	r := intervalReader{unit: unit, short: short}
	for _, token := range slices.Backward(tokens) { // a unit follows its number
		r.read(token)
	}
	switch {
	case r.malformed || r.named || r.seen == 0 || strings.Trim(rest, spaces+"@,") != "":
		return Value{}, badSyntax(codecs.LogicalInterval, text)
	case r.overflow:
		return Value{}, sqlstate.Errorf(sqlstate.IntervalFieldOverflow, "interval field value out of range: %s",
			codecs.Excerpt(text))
	case ago:
		return r.sum.Negated(), nil
	}
	return r.sum, nil
}

// intervalReader adds up the tokens of an interval from the last to the first.
type intervalReader struct {
	sum                 Value
	unit                Field  // of the next number
	named               bool   // the unit has been written, and its number is still to come
	seen                uint32 // a bit for each Field, because each may occur only once
	short               bool   // see readClock
	malformed, overflow bool
}

func (r *intervalReader) read(token string) {
	sign, unsigned := cutSign(token)
	switch {
	case startsWith(token, letters):
		f, ok := fieldNames()[token]
		if !ok || f > millennium || f == quarter || r.named {
			r.malformed = true
			return
		}
		r.unit, r.named = f, true
	case strings.Contains(unsigned, ":"):
		c, wellFormed := readClock(unsigned, r.short)
		micros, fits := c.length()
		r.malformed, r.overflow = r.malformed || !wellFormed, r.overflow || !fits
		r.add(strconv.FormatInt(sign*micros, 10), microsecond, millisecond, second, minute, hour)
	case strings.Contains(unsigned, "-"):
		n, _ := numbers(unsigned, "-")
		r.overflow = r.overflow || n[1] >= 12
		r.add(strconv.FormatInt(sign*(n[0]*12+n[1]), 10), month)
	default:
		r.add(strings.TrimSuffix(token, unsigned)+"0"+unsigned, r.unit)
	}
}

// add adds a number of the first of the fields that a token gives. A number before hours counts days.
func (r *intervalReader) add(number string, fields ...Field) {
	sum, ok := r.sum.PlusUnits(number, units[fields[0]])
	r.sum, r.overflow, r.named = sum, r.overflow || !ok, false
	for _, f := range fields {
		r.malformed = r.malformed || r.seen&(1<<f) != 0
		r.seen, r.unit = r.seen|1<<f, f
	}
	if r.unit == hour {
		r.unit = day
	}
}
