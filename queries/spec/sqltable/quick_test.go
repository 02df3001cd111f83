package sqltable

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/internal/testenv"
)

// nearlyQuickCell returns a cell that has one of the quick notations, or almost has it.
func nearlyQuickCell(r *rand.Rand) codecs.Value {
	switch r.IntN(6) {
	case 0:
		edges := []float64{0, math.Copysign(0, -1), 1e-6, 9e-7, 1e21, 9e20, math.NaN(), math.Inf(-1), -12.5}
		return codecs.FloatValue(edges[r.IntN(len(edges))])
	case 1:
		return codecs.FloatValue(math.Float64frombits(r.Uint64()>>2 | 1<<62>>r.IntN(2)))
	case 2:
		edges := []int64{0, firstSecond * 1000, endSecond * 1000, int64(r.Uint64()) >> r.IntN(64)}
		return codecs.IntValue(edges[r.IntN(len(edges))] - r.Int64N(2))
	}
	text := fmt.Appendf(nil, "%04d-%02d-%02dT%02d:%02d:%02d%sZ", []int{0, 1, 1900, 2000, 2026, 2028, 9999}[r.IntN(7)],
		r.IntN(14), []int{0, 1, 28, 29, 30, 31, 32}[r.IntN(7)], 21+r.IntN(4), 57+r.IntN(4), 57+r.IntN(4), ".9876543"[:r.IntN(9)])
	if r.IntN(4) == 0 {
		text[r.IntN(len(text))] = "0-:T. Zx/"[r.IntN(9)]
	}
	return codecs.StringValue(string(text))
}

func TestQuickConversionsAgree(t *testing.T) {
	r := testenv.Rand(t)
	for _, name := range []string{"numeric", "timestamptz", "timestamp", "numeric(5,2)", "timestamptz(3)"} {
		d, quick := tableOf(t, name), 0
		for range 20_000 {
			d.Columns[0].Inferred = r.IntN(2) == 0
			c, v, dropped := d.conversionOf(&d.Columns[0], 0, nil), nearlyQuickCell(r), r.IntN(2) == 0
			cells := codecs.Column{Kinds: []codecs.Kind{v.Kind}, Nums: []uint64{v.Num}, Strs: []string{v.Str}}
			if !c.convertQuickly(c.quickType(), &cells, 0, dropped) {
				continue
			}
			quick++
			if want, err := c.value(v); err != nil || !dropped && cells.Value(0) != want {
				t.Fatalf("%s: %v becomes %v, want %v, %v", name, v, cells.Value(0), want, err)
			}
		}
		if (quick > 0) == d.Columns[0].Type.Sized {
			t.Errorf("%s: %d cells were converted quickly", name, quick)
		}
	}
}

func TestDroppedRowsAreCheckedButNotConverted(t *testing.T) {
	d, paths := tableOf(t, "timestamptz", "smallint"), codecstest.Paths(t, "a", "b")
	onlySecond := codecs.Prefilter{Deferred: []int{0}, Candidates: func(*codecs.Columns) []int32 { return []int32{1} }}
	const given, converted = "2026-01-05T09:00:00Z", "2026-01-05T09:00:00.000000Z"
	for last, first := range map[string]string{
		`"2026-02-30T09:00:00Z"`:    given,
		`"` + given + `","b":40000`: converted, // the filter must not get that cell
	} {
		records := recordsOf(`"`+given+`"`, `"`+given+`"`, last)
		var cells codecs.Columns
		want := d.Decoder(paths).Decode(records, &cells)
		bad := Prefiltered(d.Decoder(paths), onlySecond).Decode(records, &cells)
		if got := cells.Cols[0].Strs; len(bad) != 1 || !slices.Equal(bad, want) || got[0] != first || got[1] != converted {
			t.Errorf("with %s: %q and %v, want the errors %v", last, got, bad, want)
		}
	}
}
