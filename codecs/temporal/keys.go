package temporal

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"leat/codecs"
)

// Keys and ranks are stored in the state of queries, so their notation must not change.

// Key returns the one notation that all values have which are equal to v.
//
// Intervals are equal if they have the same length, where a month counts as 30 days and a day as 24 hours. The key has
// only months if the length is a whole number of them, and otherwise days and less than 24 hours.
func (t Type) Key(v codecs.Value) codecs.Value {
	if t.Logical != codecs.LogicalInterval {
		return t.withNanos(t.Cast(v), v)
	}
	x, ok := t.Read(v)
	if !ok {
		return v
	}
	negative := x.sign() < 0
	if negative {
		x = x.Negated()
	}
	key := Value{Infinite: x.Infinite}
	if key.Days, key.Micros = x.Span(); key.Micros == 0 && key.Days%daysPerMonth == 0 {
		key.Months, key.Days = key.Days/daysPerMonth, 0
	}
	if negative {
		key = key.Negated()
	}
	if !key.fits() { // it could not be read again
		key.Months, key.Days = key.Months+key.Days/daysPerMonth, key.Days%daysPerMonth
	}
	return t.Text(key)
}

// Notations returns the usual other texts of the intervals that are equal to v: with the same units, and with months,
// days or hours as the largest one. It returns nil if v is not an interval.
func Notations(v codecs.Value) (texts []string) {
	t := Type{Logical: codecs.LogicalInterval}
	x, ok := t.Read(v)
	if !ok {
		return nil
	}
	key, _ := t.Read(t.Key(v))
	days := key.Months*daysPerMonth + key.Days
	all := []Value{x, {Months: days / daysPerMonth, Days: days % daysPerMonth, Micros: key.Micros},
		{Days: days, Micros: key.Micros}}
	if most := int64(math.MaxInt64/microsPerDay - 1); -most < days && days < most {
		all = append(all, Value{Micros: days*microsPerDay + key.Micros})
	}
	for _, other := range all {
		other.Infinite = x.Infinite
		if text := t.Text(other).Str; text != v.Str && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return texts
}

// Most dates, timestamps and times of day sort correctly as text, and so do "-infinity" and "infinity". These are their
// own ranks. The rank of any other value is a mark and 32 hexadecimal digits. The marks sort between the infinities,
// and before or after all digits.
const (
	lowMark, highMark = '.', '@'
	rankBytes         = 1 + 32
)

// Rank returns a value that codecs.Compare orders as the type orders v. v has to be in the notation of the type, or a
// number, unless Nanos is set.
func (t Type) Rank(v codecs.Value) codecs.Value {
	if t.Nanos {
		return t.withNanos(t.rank(t.Cast(v), false), v)
	}
	return t.rank(v, false)
}

// withNanos adds the digits that v has after its microseconds to its key or rank, if Nanos is set. They follow a space,
// which sorts before the rest of any longer key or rank.
func (t Type) withNanos(key, v codecs.Value) codecs.Value {
	const microDigits = 6
	if !t.Nanos || v.Kind != codecs.String {
		return key
	}
	if from, to := fraction(v.Str); to-from > microDigits {
		if digits := strings.TrimRight(v.Str[from+microDigits:to], "0"); digits != "" {
			return codecs.StringValue(key.Str + " " + digits)
		}
	}
	return key
}

// fraction returns where the digits after the seconds of a time begin and end. Both are 0 if there are none.
func fraction(text string) (from, to int) {
	from = strings.IndexByte(text, '.') + 1
	for to = from; from > 0 && to < len(text) && '0' <= text[to] && text[to] <= '9'; {
		to++
	}
	return from, to
}

// InFile returns a date or timestamp as a Parquet file has it, with so many digits after the seconds. ok is false if v
// has more digits or is not in the years 1 to 9999, or if the type has no date.
func (t Type) InFile(v codecs.Value, digits int) (text codecs.Value, ok bool) {
	t.Nanos = true
	key := t.Key(v).Str // it is longer if v has nanoseconds
	if t.Logical == codecs.LogicalDate {
		return codecs.StringValue(key), len(key) == len(time.DateOnly)
	}
	if !HasDate(t.Logical) || len(key) != len(timestampLayout) || !strings.HasSuffix(key, "Z") {
		return v, false
	}
	all, end := strings.TrimSuffix(key, "Z")+"000", len(time.DateTime)+len(".")+digits
	text = codecs.StringValue(all[:end])
	if t.Logical == codecs.LogicalTimestamp {
		text = codecs.StringValue(all[:end] + "Z")
	}
	return text, strings.Trim(all[end:], "0") == ""
}

// WithDigits adds zeros to the digits after the seconds of a time until there are so many. It returns other values,
// and times without such digits, as they are.
func WithDigits(v codecs.Value, digits int) codecs.Value {
	if from, to := fraction(v.Str); v.Kind == codecs.String && from > 0 && to-from < digits {
		return codecs.StringValue(v.Str[:to] + strings.Repeat("0", digits-(to-from)) + v.Str[to:])
	}
	return v
}

// Sortable is like Rank, but Restore can get v back. Equal values with different notations are ordered by their texts.
func (t Type) Sortable(v codecs.Value) codecs.Value { return t.rank(v, true) }

func (t Type) rank(v codecs.Value, withText bool) codecs.Value {
	if v.Kind != codecs.String {
		if v = t.Cast(v); v.Kind != codecs.String {
			return v
		}
	}
	if t.Logical == codecs.LogicalTime ||
		HasDate(t.Logical) && len(v.Str) > 4 && v.Str[4] == '-' && !strings.HasSuffix(v.Str, "BC") {
		return v
	}
	x, ok := t.Read(v)
	if !ok || x.Infinite != 0 {
		return v
	}
	days, micros := x.Span()
	var number [16]byte
	binary.BigEndian.PutUint64(number[:], uint64(days)^1<<63)
	binary.BigEndian.PutUint64(number[8:], uint64(micros<<20+1<<19-x.Offset)) // of equal times, the eastern one is first
	rank := [rankBytes]byte{highMark}
	hex.Encode(rank[1:], number[:])
	if HasDate(t.Logical) && days < 0 {
		rank[0] = lowMark
	}
	if withText {
		return codecs.StringValue(string(rank[:]) + v.Str)
	}
	return codecs.StringValue(string(rank[:]))
}

var quotedRank = regexp.MustCompile(`"[.@][0-9a-f]{32}`)

// Restore reverses Sortable, also for the values in an array and in its elements.
func Restore(v codecs.Value) codecs.Value {
	switch {
	case v.Kind == codecs.String && len(v.Str) > rankBytes && (v.Str[0] == lowMark || v.Str[0] == highMark):
		v.Str = v.Str[rankBytes:]
	case v.Kind == codecs.Array && (strings.Contains(v.Str, `".`) || strings.Contains(v.Str, `"@`)):
		v.Str = quotedRank.ReplaceAllLiteralString(v.Str, `"`)
	}
	return v
}
