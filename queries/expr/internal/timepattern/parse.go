package timepattern

import (
	"errors"
	"strings"
	"time"
)

// ErrMismatch is the error for a text that does not match the pattern, or whose parts are no time.
var ErrMismatch = errors.New("the text does not match the format")

// Parse reads a time and returns its milliseconds since 1970, or since midnight if it has no date. in is the zone for a
// text without one, and may be nil.
//
// A text that Java would refuse is read a second time by laxer rules: see reading.lax.
func (p *Pattern) Parse(text string, in *time.Location) (ms int64, err error) {
	for _, lax := range [...]bool{false, true} {
		r := reading{Pattern: p, rest: text, lax: lax}
		if !r.items(p.items) || r.rest != "" {
			continue
		}
		if ms, err = r.resolve(in); !errors.Is(err, ErrMismatch) {
			return ms, err
		}
	}
	return 0, ErrMismatch
}

// reading is the state of a text that is being read.
type reading struct {
	*Pattern
	rest string
	// lax accepts common deviations: names in any case, one digit for HH, several spaces for one, a comma for the point
	// before a fraction, a fraction that the pattern lacks, and the brackets of a section as text. Numbers take no more
	// digits than their field needs.
	lax bool

	values    [fields]int64
	given     [fields]bool
	location  *time.Location // nil unless the text has the identifier of a zone
	shortName string         // of the zone
}

// set records the value of a field. It reports false if the text has another value for it too.
func (r *reading) set(f field, v int64) bool {
	ok := !r.given[f] || r.values[f] == v
	r.values[f], r.given[f] = v, true
	return ok
}

func (r *reading) items(items []item) bool {
	for i := range items {
		it, after := &items[i], items[i+1:]
		if it.pad > 0 && !r.padded(it) || it.pad == 0 && !r.item(it, after) {
			return false
		}
		if r.lax && it.field == second && !startsFraction(after) {
			r.surplusFraction()
		}
	}
	return true
}

// startsFraction reports whether items begin with a fraction, or with a point and a fraction or a section.
func startsFraction(items []item) bool {
	for _, it := range items {
		switch {
		case it.kind == section:
			return startsFraction(it.inside)
		case it.kind != literal || it.text != "." && it.text != ",":
			return it.field == nano
		}
	}
	return false
}

// surplusFraction reads a fraction of a second, if there is one.
func (r *reading) surplusFraction() {
	if len(r.rest) > 1 && (r.rest[0] == '.' || r.rest[0] == ',') && isDigit(r.rest[1]) {
		r.rest = r.rest[1:]
		r.fraction(countDigits(r.rest, len(r.rest)))
	}
}

// padded reads an item that fills its width together with the spaces before it.
func (r *reading) padded(it *item) bool {
	if len(r.rest) < it.pad {
		return false
	}
	after := r.rest[it.pad:]
	r.rest = strings.TrimLeft(r.rest[:it.pad], " ")
	ok := r.item(it, nil) && r.rest == ""
	r.rest = after
	return ok
}

// item reads one item. after has those that follow it.
func (r *reading) item(it *item, after []item) bool {
	switch it.kind {
	case literal:
		return r.literal(it.text, len(after) > 0 && after[0].kind == fraction)
	case section:
		before := *r
		bracket := r.lax && r.skip("[")
		if !r.items(it.inside) || bracket && !r.skip("]") && r.rest != "" {
			*r = before
		}
		return true
	case number:
		return r.number(it)
	case fraction:
		return countDigits(r.rest, it.count) == it.count && r.fraction(it.count)
	case name:
		return r.name(it)
	case offset:
		if r.lax && it.letter == 'X' && r.skip("z") { // as RFC 3339 allows
			return r.set(offsetSeconds, 0)
		}
		seconds, rest, ok := it.offsetStyle().read(r.rest)
		r.rest = rest
		return ok && r.set(offsetSeconds, seconds)
	}
	return r.zone(it)
}

func (r *reading) skip(prefix string) (found bool) {
	r.rest, found = strings.CutPrefix(r.rest, prefix)
	return found
}

func (r *reading) literal(text string, beforeFraction bool) bool {
	if !r.lax {
		return r.skip(text)
	}
	for text != "" {
		switch {
		case text[0] == ' ' && (r.rest == "" || r.rest[0] == ' '):
			text, r.rest = strings.TrimLeft(text, " "), strings.TrimLeft(r.rest, " ")
		case beforeFraction && (text == "." || text == ","):
			return r.skip(".") || r.skip(",")
		case r.skip(text[:1]):
			text = text[1:]
		default:
			return false
		}
	}
	return true
}

func (r *reading) number(it *item) bool {
	least, most, reserved := it.least, it.most, it.reserved
	switch {
	case !r.lax:
	case it.isYear() && it.count == 4:
		most, reserved = 4, 0
	case it.letter == 'H', it.count == 1 && strings.IndexByte("Mdhms", it.letter) >= 0:
		least, most, reserved = 1, 2, 0
	}
	signed := (it.isYear() && it.count != 2) || it.field == julianDay
	// With four letters or more, a year that has more digits needs a plus sign, and no other may have one.
	exceeds := it.isYear() && it.count >= 4
	negative := signed && r.skip("-")
	positive := !negative && exceeds && r.skip("+")
	n := countDigits(r.rest, most+reserved)
	if n < least {
		return false
	}
	n = max(least, n-reserved)
	v := decimal(r.rest[:n])
	r.rest = r.rest[n:]
	switch {
	case v < 0, negative && v == 0, exceeds && !negative && positive != (n > least):
		return false
	case negative:
		v = -v
	case it.isYear() && it.count == 2:
		v += 2000
	}
	return r.set(it.field, v)
}

// fraction reads n digits as a fraction of a second.
func (r *reading) fraction(n int) bool {
	nanos := decimal(r.rest[:min(n, 9)])
	for range 9 - n {
		nanos *= 10
	}
	r.rest = r.rest[n:]
	return r.set(nano, nanos)
}

func (r *reading) name(it *item) bool {
	for i, name := range it.names {
		if len(name) > len(r.rest) {
			continue
		}
		if text := r.rest[:len(name)]; text == name || r.lax && strings.EqualFold(text, name) {
			r.rest = r.rest[len(name):]
			return r.set(it.field, int64(i)+lowest(it.field))
		}
	}
	return false
}

// countDigits returns how many digits a text begins with, up to most.
func countDigits(text string, most int) (n int) {
	for n < most && n < len(text) && isDigit(text[n]) {
		n++
	}
	return n
}

// decimal returns the value of digits, or -1 if it is larger than that of any field.
func decimal(digits string) (v int64) {
	for i := range len(digits) {
		if v = v*10 + int64(digits[i]-'0'); v > 1e15 {
			return -1
		}
	}
	return v
}
