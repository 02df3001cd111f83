package decimal

import (
	"math/bits"
	"strconv"
)

// Small is the number Unscaled / 10^Scale, with at most 18 digits. Most decimals are that short, and the operations of
// Small do not allocate. Their result is only valid if they return true.
type Small struct {
	Unscaled int64
	Scale    int
}

const smallLimit = 1e18

// SmallOf returns an integer as a Small.
func SmallOf(i int64) (Small, bool) { return Small{Unscaled: i}.checked() }

func (s Small) checked() (Small, bool) { return s, -smallLimit < s.Unscaled && s.Unscaled < smallLimit }

// ParseSmall reads the text that Number.String returns.
func ParseSmall(text string) (s Small, ok bool) {
	if len(text) > 18 || text == "" {
		return s, false
	}
	for i := range len(text) {
		switch c := text[i]; {
		case c-'0' <= 9:
			s.Unscaled = s.Unscaled*10 + int64(c-'0')
		case c == '.':
			s.Scale = len(text) - 1 - i
		case c != '-' || i > 0:
			return s, false
		}
	}
	if text[0] == '-' {
		s.Unscaled = -s.Unscaled
	}
	return s, true
}

// Add is like Number.Add.
func (s Small) Add(t Small) (Small, bool) {
	if s.Scale > t.Scale {
		s, t = t, s
	}
	for ; s.Scale < t.Scale; s.Scale++ {
		if s.magnitude() >= smallLimit/10 {
			return s, false
		}
		s.Unscaled *= 10
	}
	return Small{s.Unscaled + t.Unscaled, s.Scale}.checked()
}

// Sub is like Number.Sub.
func (s Small) Sub(t Small) (Small, bool) { return s.Add(Small{-t.Unscaled, t.Scale}) }

// Mul is like Number.Mul.
func (s Small) Mul(t Small) (Small, bool) {
	high, low := bits.Mul64(s.magnitude(), t.magnitude())
	return Small{s.Unscaled * t.Unscaled, s.Scale + t.Scale}, high == 0 && low < smallLimit
}

func (s Small) magnitude() uint64 { return uint64(max(s.Unscaled, -s.Unscaled)) }

// String is like Number.String.
func (s Small) String() string {
	text, digits := make([]byte, 0, 48), strconv.AppendUint(make([]byte, 0, 20), s.magnitude(), 10)
	if s.Unscaled < 0 {
		text = append(text, '-')
	}
	whole := max(len(digits)-s.Scale, 0)
	text = append(text, digits[:whole]...)
	if whole == 0 {
		text = append(text, '0')
	}
	if s.Scale > 0 {
		text = append(text, '.')
	}
	for range s.Scale - len(digits) {
		text = append(text, '0')
	}
	return string(append(text, digits[whole:]...))
}
