package timepattern

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Append appends a time, as the clocks of its location show it. Its year is 0 or later. It fails if a part is longer
// than the width to which the pattern pads it.
func (p *Pattern) Append(dst []byte, t time.Time) ([]byte, error) {
	return appendItems(dst, p.items, t)
}

func appendItems(dst []byte, items []item, t time.Time) (_ []byte, err error) {
	for i := range items {
		it, from := &items[i], len(dst)
		switch it.kind {
		case literal:
			dst = append(dst, it.text...)
		case section:
			if dst, err = appendItems(dst, it.inside, t); err != nil {
				return nil, err
			}
		case number:
			dst = it.appendNumber(dst, valueOf(it.field, t))
		case fraction:
			dst = appendDigits(dst, int64(t.Nanosecond()), 9)
			dst = append(dst, strings.Repeat("0", max(it.count-9, 0))...)[:from+it.count]
		case name:
			dst = append(dst, it.names[valueOf(it.field, t)-lowest(it.field)]...)
		case offset:
			_, seconds := t.Zone()
			dst = it.offsetStyle().append(dst, seconds)
		case zone:
			dst = it.appendZone(dst, t)
		}
		if it.pad == 0 {
			continue
		}
		missing := it.pad - (len(dst) - from)
		if missing < 0 {
			return nil, fmt.Errorf("%q is longer than the %d characters to which the format pads it", dst[from:], it.pad)
		}
		dst = slices.Insert(dst, from, []byte(strings.Repeat(" ", missing))...)
	}
	return dst, nil
}

func (it *item) isYear() bool { return it.field >= year && it.field <= weekYear }

func (it *item) appendNumber(dst []byte, v int64) []byte {
	switch {
	case it.isYear() && it.count == 2:
		v %= 100
	case v < 0:
		dst, v = append(dst, '-'), -v
	case it.isYear() && it.count == 4 && v > 9999:
		dst = append(dst, '+')
	}
	return appendDigits(dst, v, it.least)
}

// appendDigits appends a number that is not negative, with zeros in front if it has fewer than width digits.
func appendDigits(dst []byte, v int64, width int) []byte {
	var memory [20]byte
	digits := strconv.AppendInt(memory[:0], v, 10)
	for range width - len(digits) {
		dst = append(dst, '0')
	}
	return append(dst, digits...)
}
