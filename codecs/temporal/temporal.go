// Package temporal compares and computes with dates, times, timestamps and intervals as Postgres does.
//
// In rows, these values are texts, in the notation in which a source writes them. The type of a column says how to read
// them. Operators know nothing of these types: they get a key or a rank in place of such a value, see Type.Key and
// Type.Rank.
package temporal

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"leat/codecs"
)

const (
	microsPerSecond = 1_000_000
	secondsPerDay   = 24 * 60 * 60
	microsPerDay    = secondsPerDay * microsPerSecond
	daysPerMonth    = 30 // where an interval is compared or divided
)

// Value is a value of any Type. A date or a timestamp has the Days since 1970 and the Micros of that day in UTC. A time
// of day has only Micros, and possibly an Offset. The three parts of an interval are independent of each other.
type Value struct {
	Months, Days, Micros int64
	Offset               int64 // seconds east of Greenwich
	Infinite             int   // -1, 0 or 1; the other fields are 0 unless it is 0
}

// Span returns the value as days and the microseconds of less than a day.
func (v Value) Span() (days, micros int64) {
	days, micros = floorDiv(v.Micros-v.Offset*microsPerSecond, microsPerDay)
	return v.Months*daysPerMonth + v.Days + days, micros
}

func floorDiv(n, by int64) (quotient, rest int64) {
	quotient, rest = n/by, n%by
	if rest < 0 {
		return quotient - 1, rest + by
	}
	return quotient, rest
}

// Type is the type of a time. Its methods are safe for concurrent use.
type Type struct {
	Logical codecs.Logical
	// Zone is for timestamps with a time zone. It is the zone of the dates and texts that are converted to them, and the
	// one whose days and months are added to them. nil = UTC.
	Zone *time.Location
	// Nanos is for values in any notation, which may have more digits than microseconds. Key and Rank keep these digits.
	Nanos bool
}

// Is reports whether a logical type is that of a time or an interval.
func Is(l codecs.Logical) bool { return l >= codecs.LogicalDate && l <= codecs.LogicalInterval }

// HasDate reports whether a logical type is that of a date or a timestamp.
func HasDate(l codecs.Logical) bool {
	return l >= codecs.LogicalDate && l <= codecs.LogicalLocalTimestamp
}

// Common returns the type to which the values of two types are converted where they meet, NoLogical if there is none.
// For example, that of a date and a timestamp is the timestamp.
func Common(a, b codecs.Logical) codecs.Logical {
	either := func(l codecs.Logical) bool { return a == l || b == l }
	switch {
	case a == b && Is(a):
		return a
	case HasDate(a) && HasDate(b) && either(codecs.LogicalTimestamp):
		return codecs.LogicalTimestamp
	case HasDate(a) && HasDate(b):
		return codecs.LogicalLocalTimestamp
	case either(codecs.LogicalTime) && either(codecs.LogicalZonedTime):
		return codecs.LogicalZonedTime
	}
	return codecs.NoLogical
}

// Read converts a text, or a number of milliseconds. ok is false if v is not a value of the type.
func (t Type) Read(v codecs.Value) (x Value, ok bool) {
	const mostMs = math.MaxInt64 / 1000
	switch {
	case v.Kind == codecs.String:
		return t.readText(v.Str)
	case !v.IsNumber() || !(math.Abs(v.AsFloat()) < mostMs):
		return x, false
	case v.Kind == codecs.Int:
		x.Micros = v.Int()*1000 + v.Detail().Nanos()/1000
	default:
		x.Micros = int64(math.RoundToEven(v.AsFloat() * 1000))
	}
	if HasDate(t.Logical) {
		x.Days, x.Micros = x.Span()
	}
	return x, true
}

func (t Type) readText(text string) (x Value, ok bool) {
	switch t.Logical {
	case codecs.LogicalInterval:
		return parseInterval(text)
	case codecs.LogicalZonedTime:
		if at := strings.IndexAny(text, "+-Z"); at > 0 {
			zone := parser{rest: text[at:]}
			zone.zone()
			if zone.bad || zone.rest != "" {
				return x, false
			}
			text, x.Offset = text[:at], -zone.Seconds
		}
		fallthrough
	case codecs.LogicalTime:
		p, ok := Parse(text)
		x.Micros = p.Seconds*microsPerSecond + p.Nanos/1000
		return x, ok && p.Form == Clock && x.Micros >= 0 && x.Micros <= microsPerDay
	}
	p, ok := Parse(text)
	if !ok || p.Form > Instant || p.Infinite != 0 {
		return Value{Infinite: p.Infinite}, ok && p.Infinite != 0
	}
	if p.Form != Instant {
		p.Seconds = t.instantOf(p.Seconds)
	}
	days, seconds := floorDiv(p.Seconds, secondsPerDay)
	return Value{Days: days, Micros: seconds*microsPerSecond + p.Nanos/1000}, true
}

// offsetAt returns by how many seconds the clocks of the type are ahead of UTC at an instant.
func (t Type) offsetAt(seconds int64) int64 {
	if t.Logical != codecs.LogicalTimestamp || t.Zone == nil || t.Zone == time.UTC {
		return 0
	}
	_, offset := time.Unix(seconds, 0).In(t.Zone).Zone()
	return int64(offset)
}

// instantOf returns when the clocks of the type show a time. Like Postgres, it takes the later of two such instants,
// and the earlier offset for a time that the clocks skip.
func (t Type) instantOf(clock int64) int64 {
	if after := t.offsetAt(clock + secondsPerDay); t.offsetAt(clock-after) == after {
		return clock - after
	}
	return clock - t.offsetAt(clock-secondsPerDay)
}

// Local returns what the clocks of the type show at a finite instant.
func (t Type) Local(x Value) Value {
	x.Micros += t.offsetAt(x.Days*secondsPerDay+x.Micros/microsPerSecond) * microsPerSecond
	x.Days, x.Micros = x.Span()
	return x
}

// Instant reverses Local.
func (t Type) Instant(local Value) Value {
	days, seconds := floorDiv(t.instantOf(local.Days*secondsPerDay+local.Micros/microsPerSecond), secondsPerDay)
	return Value{Days: days, Micros: seconds*microsPerSecond + local.Micros%microsPerSecond}
}

// Compare orders two values of the same type.
func Compare(a, b Value) int {
	daysA, microsA := a.Span()
	daysB, microsB := b.Span()
	return cmp.Or(cmp.Compare(a.Infinite, b.Infinite), cmp.Compare(daysA, daysB), cmp.Compare(microsA, microsB),
		cmp.Compare(b.Offset, a.Offset))
}

// Text returns a value in the notation in which a source writes it.
func (t Type) Text(x Value) codecs.Value {
	var buffer [48]byte
	text := buffer[:0]
	switch {
	case x.Infinite > 0:
		return codecs.StringValue(infinity)
	case x.Infinite < 0:
		return codecs.StringValue(minusInfinity)
	case t.Logical == codecs.LogicalInterval:
		text = appendInterval(text, x)
	case HasDate(t.Logical):
		text = t.appendTimestamp(text, x)
	case t.Logical == codecs.LogicalTime:
		text = appendClock(text, x.Micros)
	default:
		text = appendOffset(appendClock(text, x.Micros), x.Offset)
	}
	return codecs.StringValue(string(text))
}

// appendTimestamp appends a date or a timestamp. Years that ISO 8601 lacks are written as Postgres does.
func (t Type) appendTimestamp(dst []byte, x Value) []byte {
	at := time.Unix(x.Days*secondsPerDay, x.Micros*1000).UTC()
	year, month, day := at.Date()
	switch ordinary := year >= 1 && year <= 9999; {
	case ordinary && t.Logical == codecs.LogicalDate:
		return at.AppendFormat(dst, time.DateOnly)
	case ordinary:
		return at.AppendFormat(dst, timestampLayout)
	}
	dst = fmt.Appendf(dst, "%04d-%02d-%02d", max(year, 1-year), month, day) // the year 0 is 1 BC
	if t.Logical != codecs.LogicalDate {
		dst = appendClock(append(dst, ' '), x.Micros)
	}
	if t.Logical == codecs.LogicalTimestamp {
		dst = appendOffset(dst, 0)
	}
	if year < 1 {
		dst = append(dst, " BC"...)
	}
	return dst
}

const timestampLayout = "2006-01-02T15:04:05.000000Z"

func appendClock(dst []byte, micros int64) []byte {
	seconds := micros / microsPerSecond
	dst = append(appendTwo(dst, seconds/3600), ':')
	dst = append(appendTwo(dst, seconds/60%60), ':')
	return appendFraction(appendTwo(dst, seconds%60), micros%microsPerSecond)
}

func appendTwo(dst []byte, n int64) []byte { return append(dst, byte('0'+n/10), byte('0'+n%10)) }

// appendFraction appends the microseconds of less than a second, without zeros at the end.
func appendFraction(dst []byte, micros int64) []byte {
	if micros > 0 {
		dst = append(dst, '.')
	}
	for unit := int64(microsPerSecond / 10); micros > 0; unit /= 10 {
		dst, micros = append(dst, byte('0'+micros/unit)), micros%unit
	}
	return dst
}

func appendOffset(dst []byte, seconds int64) []byte {
	sign := byte('+')
	if seconds < 0 {
		sign, seconds = '-', -seconds
	}
	dst = appendTwo(append(dst, sign), seconds/3600)
	for unit := int64(3600); seconds%unit != 0; unit /= 60 {
		dst = appendTwo(append(dst, ':'), seconds%unit/(unit/60))
	}
	return dst
}

// Cast returns v in the notation of the type. Like Key and Rank, it returns v itself if that is not a value of the
// type, such as null.
func (t Type) Cast(v codecs.Value) codecs.Value {
	n := len(v.Str)
	if v.Kind == codecs.String && HasDate(t.Logical) {
		if t.Logical == codecs.LogicalDate && n == len(time.DateOnly) ||
			n == len(timestampLayout) && v.Str[n-1] == 'Z' && v.Str[len(time.DateOnly)] == 'T' {
			return v
		}
	}
	if x, ok := t.Read(v); ok {
		return t.Text(x)
	}
	return v
}

// Milliseconds returns the length of an interval, or the time since 1970, rounded down. It returns v itself if that is
// infinite or is not a value of the type.
func (t Type) Milliseconds(v codecs.Value) codecs.Value {
	x, ok := t.Read(v)
	if !ok || x.Infinite != 0 {
		return v
	}
	days, micros := x.Span()
	return codecs.IntValue(days*(microsPerDay/1000) + micros/1000)
}

func (v Value) sign() int {
	days, micros := v.Span()
	return cmp.Or(v.Infinite, cmp.Compare(days, 0), cmp.Compare(micros, 0))
}
