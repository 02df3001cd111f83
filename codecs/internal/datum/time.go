package datum

import (
	"strings"

	"leat/codecs"
)

// Nanos returns the nanoseconds, 0 to 999,999, to add to the milliseconds of a time. They are in its detail or its
// text.
func (v Datum) Nanos() int64 {
	if nanos := v.Detail.Nanos(); nanos != 0 || v.Value.Kind != codecs.String {
		return nanos
	}
	return SubMillisecond(v.Value.Str)
}

// SubMillisecond returns the nanoseconds, 0 to 999,999, that are dropped when a time or a time of day is parsed to
// milliseconds. It returns 0 for other texts.
func SubMillisecond(text string) (nanos int64) {
	if _, ok := codecs.ParseTimeOfDay(text); !ok {
		text, _ = codecs.PlainTime(text)
	}
	point := strings.IndexAny(text, ".,")
	if point < 0 {
		return 0
	}
	unit := int64(1e9)
	for _, c := range text[point+1:] {
		if c < '0' || c > '9' {
			break
		}
		unit /= 10
		nanos += int64(c-'0') * unit
	}
	return nanos % 1e6
}

// AsTime returns a number of milliseconds with a fraction, as in keys and decoded records, as a whole one with a
// detail. A small instant stays as it is, because it probably counts seconds.
func (v Datum) AsTime(isInstant bool) Datum {
	if v.Value.Kind != codecs.Float || isInstant && codecs.PlausibleUnit(v.Value) != codecs.Milliseconds {
		return v
	}
	whole := v.Value.WithoutFraction()
	return Datum{Value: whole.WithoutDetail(), Detail: whole.Detail(), Node: v.Node}
}
