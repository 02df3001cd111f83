package windows

import (
	"slices"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/operators/aggregates"
)

// TestSortRanked compares the order of many partials with that of all comparisons.
func TestSortRanked(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	none, err := aggregates.Compile(nil)
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		parts := []*aggregates.Groups{none.NewGroups(), none.NewGroups()}
		var list []ranked
		for size := r.IntN(6 * fewRanked); len(list) < size; {
			key := make([]byte, r.IntN(12))
			for i := range key {
				key[i] = byte(r.IntN(1 + i%3*100))
			}
			order := r.IntN(len(parts))
			slot := parts[order].Find(codecs.KeyHash(key), key)
			list = append(list, ranked{prefixOf(key), parts[order].Partial(slot, int32(order))})
		}
		want := slices.Clone(list)
		slices.SortStableFunc(want, ranked.compare)
		got, _ := sortRanked(list, make([]ranked, len(list)))
		if !slices.Equal(got, want) {
			t.Fatalf("%d partials are in the wrong order", len(list))
		}
	}
}
