package joins

import (
	"cmp"
	"slices"
	"testing"

	"leat/dataflow"
	"leat/internal/testenv"
)

func TestMergeKeepsTheOrderOfPartitions(t *testing.T) {
	t.Parallel()
	r, o := testenv.Rand(t), &owner{}
	byTime := func(a, b waitingRow) int { return cmp.Compare(a.t, b.t) }
	for range 200 {
		var want []waitingRow
		o.runs = nil
		span := int64(1) << r.IntN(40)
		for range 2 + r.IntN(3*radixRuns) {
			run := make([]waitingRow, 1+r.IntN(20))
			for i := range run {
				run[i] = waitingRow{t: dataflow.Time(r.Int64N(span) - span/2), i: uint32(len(want) + i)}
			}
			slices.SortStableFunc(run, byTime)
			o.runs, want = append(o.runs, run), append(want, run...)
		}
		slices.SortStableFunc(want, byTime)
		o.mergeRuns()
		if len(o.runs) != 1 || !slices.Equal(o.runs[0], want) {
			t.Fatalf("merged to %v, want %v", o.runs, want)
		}
	}
}
