package expr

import (
	"math"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
)

// TestVectors: Select keeps the rows for which Eval is true, and decides no batch in which Eval fails for a row.
func TestVectors(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	odd := []codecs.Value{
		codecs.IntValue(0), codecs.IntValue(1<<53 + 1), codecs.IntValue(1 << 32), codecs.IntValue(math.MinInt64),
		codecs.IntValue(math.MaxInt64), codecs.FloatValue(0), codecs.FloatValue(math.Copysign(0, -1)),
		codecs.FloatValue(1 << 53), codecs.FloatValue(math.NaN()), codecs.FloatValue(math.Inf(1)), codecs.FloatValue(1e308),
		codecs.FloatValue(5e-324), codecs.UintValue(math.MaxUint64), codecs.StringValue("1"), codecs.NullValue(), {},
	}
	value := func(float bool, rows int) codecs.Value {
		n := int64(2*r.IntN(8) - 7)
		switch {
		case r.IntN(2*rows) == 0:
			return odd[r.IntN(len(odd))]
		case float:
			return codecs.FloatValue(float64(n) / float64(1+r.IntN(2)))
		}
		return codecs.IntValue(n)
	}
	for _, text := range []string{
		`a <= b`, `a == b`, `a > 1.5`, `a % b != 0`, `a % 3 == -1`, `a + b < 0`, `a - b >= 2`, `a * b > a`, `a / b > 1`,
		`1 / (a / b) < 1`, `0.5 * a > 1 and 0.5 * b < 2`, `b != 0 and a % b == 1`,
	} {
		names := &Fields{}
		e, failure := Parse(text, names)
		if failure != nil {
			t.Fatal(failure)
		}
		filter, decided := e.Filter(), 0
		for round := range 2000 {
			rows, floats := make([]row, 1+r.IntN(2)), r.IntN(4)
			if round%100 == 0 {
				rows = make([]row, 2*vectorRows+1)
			}
			for i := range rows {
				rows[i] = row{"a": value(floats&1 != 0, len(rows)), "b": value(floats&2 != 0, len(rows))}
			}
			if checkSelect(t, text, filter, names, rows) {
				decided++
			}
		}
		if decided < 100 {
			t.Errorf("%s: only %d batches were decided at once", text, decided)
		}
	}
}
