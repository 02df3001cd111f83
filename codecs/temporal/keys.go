package temporal

import (
	"encoding/binary"
	"encoding/hex"
	"regexp"
	"strings"

	"leat/codecs"
)

// Keys and ranks are stored in the state of queries, so their notation must not change.

// Key returns the one notation that all values have which are equal to v.
//
// Intervals are equal if they have the same length, where a month counts as 30 days and a day as 24 hours. The key has
// only months if the length is a whole number of them, and otherwise days and less than 24 hours.
func (t Type) Key(v codecs.Value) codecs.Value {
	if t.Logical != codecs.LogicalInterval {
		return t.Cast(v)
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
	if key.Days, key.Micros = x.span(); key.Micros == 0 && key.Days%daysPerMonth == 0 {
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

// Most dates, timestamps and times of day sort correctly as text, and so do "-infinity" and "infinity". These are their
// own ranks. The rank of any other value is a mark and 32 hexadecimal digits. The marks sort between the infinities,
// and before or after all digits.
const (
	lowMark, highMark = '.', '@'
	rankBytes         = 1 + 32
)

// Rank returns a value that codecs.Compare orders as the type orders v. v has to be in the notation of the type, or a
// number.
func (t Type) Rank(v codecs.Value) codecs.Value { return t.rank(v, false) }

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
	days, micros := x.span()
	var number [16]byte
	binary.BigEndian.PutUint64(number[:], uint64(days)^1<<63)
	binary.BigEndian.PutUint64(number[8:], uint64(micros<<20+1<<19-x.Offset)) // of equal times, the eastern one is first
	rank := [rankBytes]byte{highMark}
	if hex.Encode(rank[1:], number[:]); HasDate(t.Logical) && days < 0 {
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
