package temporal

import (
	"math"
	"strings"
	"time"
)

const infinity, minusInfinity = "infinity", "-infinity"

// Form says which parts the text of a time has.
type Form uint8

// The forms.
const (
	Date     Form = iota
	Local         // a date and a time of day
	Instant       // a date, a time of day and a time zone
	Clock         // a time of day
	Duration      // hours, minutes and seconds, such as PT1H30M
)

// Parsed is what a text says about a time, if its type is not known.
type Parsed struct {
	Form           Form
	Seconds, Nanos int64 // since 1970, or since midnight; Nanos is not negative
	Digits         int   // after the point
	Infinite       int   // -1, 0 or 1
	Far            bool  // the year is before 1 or after 9999
	// Loose means that the text is not in the fixed notation of converted columns, which has all parts, 3, 6 or 9 digits
	// after the point, and no zone but Z.
	Loose bool
}

// parser reads a Parsed. After an error, bad is set and the Parsed has no meaning.
type parser struct {
	Parsed
	rest string
	bad  bool
}

// Parse reads a time in ISO 8601 or as Postgres writes it. It may have a space for the T, and may lack the seconds.
func Parse(text string) (t Parsed, ok bool) {
	const shortest, longest = len("PT1H"), 48
	p := parser{rest: text}
	switch {
	case len(text) < shortest || len(text) > longest:
		return t, false
	case text == infinity:
		return Parsed{Form: Local, Infinite: 1}, true
	case text == minusInfinity:
		return Parsed{Form: Local, Infinite: -1}, true
	case p.skip("PT"):
		p.duration()
	case strings.IndexByte(text[:min(len(text), len("-838:"))], ':') >= 0:
		p.Form = Clock
		if negative := p.skip("-"); p.clock() && negative {
			p.negate()
		}
	default:
		p.dateTime()
	}
	p.Loose = p.Loose || p.Form != Date && (p.Digits == 0 || p.Digits%3 != 0)
	return p.Parsed, !p.bad && p.rest == ""
}

func (p *parser) skip(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

func (p *parser) expect(prefix string) { p.bad = !p.skip(prefix) || p.bad }

// number reads a number of fewest to most digits that is not above limit.
func (p *parser) number(fewest, most int, limit int64) (n int64) {
	i := 0
	for ; i < len(p.rest) && i < most && p.rest[i]-'0' <= 9; i++ {
		n = n*10 + int64(p.rest[i]-'0')
	}
	p.rest, p.bad = p.rest[i:], p.bad || i < fewest || n > limit
	return n
}

func (p *parser) fraction() {
	if p.skip(".") {
		before := len(p.rest)
		p.Nanos = p.number(1, 9, math.MaxInt64)
		p.Digits = before - len(p.rest)
		p.Nanos *= int64(math.Pow10(9 - p.Digits))
	}
}

func (p *parser) negate() {
	p.Seconds = -p.Seconds
	if p.Nanos > 0 {
		p.Seconds, p.Nanos = p.Seconds-1, 1e9-p.Nanos
	}
}

// clock adds hours, minutes and optional seconds, and reports whether they are valid.
func (p *parser) clock() bool {
	p.Loose = p.Loose || strings.IndexByte(p.rest, ':') < len("09")
	p.Seconds += p.number(1, 3, 999) * 3600
	p.expect(":")
	p.Seconds += p.number(2, 2, 59) * 60
	if p.skip(":") {
		p.Seconds += p.number(2, 2, 59)
		p.fraction()
	}
	return !p.bad
}

// duration reads what follows "PT". All parts have the same sign.
func (p *parser) duration() {
	p.Form = Duration
	negative, parts := strings.HasPrefix(p.rest, "-"), 0
	for i, unit := range [...]string{"H", "M", "S"} {
		if !strings.Contains(p.rest, unit) {
			continue
		}
		p.bad = p.skip("-") != negative || p.bad
		p.Seconds += p.number(1, 10, math.MaxInt64) * [...]int64{3600, 60, 1}[i]
		if unit == "S" {
			p.fraction()
		}
		p.expect(unit)
		parts++
	}
	p.Loose = parts < 3
	if negative {
		p.negate()
	}
}

// dateTime reads a date with an optional time and zone. A year may have a sign, as in ISO 8601, or BC at the end.
func (p *parser) dateTime() {
	var bc bool
	p.rest, bc = strings.CutSuffix(p.rest, " BC")
	negative := p.skip("-")
	p.Loose = negative || p.skip("+")
	year := p.number(4, 9, math.MaxInt64)
	p.expect("-")
	month := p.number(2, 2, 12)
	p.expect("-")
	day := p.number(2, 2, 31)
	if negative {
		year = -year
	} else if bc {
		year = 1 - year
	}
	if p.bad {
		return
	}
	date := time.Date(int(year), time.Month(month), int(day), 0, 0, 0, 0, time.UTC)
	p.Form, p.Seconds, p.Far = Date, date.Unix(), year < 1 || year > 9999
	p.bad = month == 0 || int64(date.Day()) != day
	if p.rest == "" {
		return
	}
	p.Form = Local
	if !p.skip("T") {
		p.expect(" ")
		p.Loose = true
	}
	if p.clock() && p.rest != "" {
		p.Form = Instant
		p.zone()
	}
}

func (p *parser) zone() {
	if p.skip("Z") {
		return
	}
	sign := int64(1)
	if !p.skip("-") {
		sign = -1
		p.expect("+")
	}
	p.Seconds += sign * p.number(2, 2, 23) * 3600
	for unit := int64(60); unit > 0 && p.rest != ""; unit /= 60 {
		p.skip(":")
		p.Seconds += sign * p.number(2, 2, 59) * unit
	}
	p.Loose = true
}
