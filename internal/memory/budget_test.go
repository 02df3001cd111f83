package memory

import (
	"slices"
	"testing"
	"testing/synctest"
)

// testTotal gives 6,912 units to share, and a minimum of 100.
const (
	unit      = 1 << 16
	testTotal = 9600 * unit
)

func TestLimitsFallInOrderOfPriority(t *testing.T) {
	t.Parallel()
	b := NewBudget(testTotal)
	b.Pool(Caches).Add(2000 * unit)
	b.Pool(SpillableState).Add(3000 * unit)
	for _, step := range []struct {
		use   Use
		units int64
		want  []int64 // the limits of caches, state, statements and keys
	}{
		{Keys, 0, []int64{2400, 6112, 4800, 4800}},
		{Keys, 2000, []int64{1212, 4112, 4112, 4800}},
		{Statements, 2000, []int64{100, 2212, 4112, 4800}},
		{PinnedState, 3000, []int64{100, 100, 1112, 3012}},
		{Other, 5000, []int64{100, 100, 100, 3012}},
	} {
		b.Pool(step.use).Add(step.units * unit)
		var got []int64
		for _, use := range []Use{Caches, SpillableState, Statements, Keys} {
			got = append(got, b.Pool(use).Limit()/unit)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("after %d for %v the limits are %v, want %v", step.units, step.use, got, step.want)
		}
	}
}

func TestGrowthShrinksCachesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(testTotal)
		caches := b.Pool(Caches)
		caches.Add(2400 * unit)
		caches.OnPressure(caches.Release)
		b.Pool(Keys).Track(func() int64 { return 3000 * unit })
		go func() { _ = b.Run(t.Context(), func() (int64, int64) { return 0, 0 }) }()
		synctest.Wait()
		if !b.Pool(Statements).TryReserve(3000*unit) || b.Pool(Statements).TryReserve(200*unit) {
			t.Fatalf("statements have %d of %d bytes", b.Pool(Statements).Used(), b.Pool(Statements).Limit())
		}
		synctest.Wait()
		if got := caches.Used() / unit; got != 212 {
			t.Errorf("the caches keep %d units, want 212", got)
		}
	})
}

func TestRefusalNamesTheLargestUse(t *testing.T) {
	t.Parallel()
	b := NewBudget(500e6)
	b.Pool(Caches).Add(300e6) // they shrink, so they are not the cause
	b.Pool(Keys).Add(200e6)
	const want = "the node has too little memory for this statement: it uses 200.0 MB of its budget of 500.0 MB for " +
		"keys and values; try again, or give it more memory"
	if got := b.Pool(Statements).Refuse("this statement"); got.Message != want || b.Usage()[Statements].Refusals != 1 {
		t.Errorf("%v, %+v", got, b.Usage()[Statements])
	}
}

func TestUncountedMemory(t *testing.T) {
	t.Parallel()
	var u uncounted
	for i, step := range []struct{ counted, live, collections, want int64 }{
		{100, 130, 1, 0},
		{100, 130, 2, 0},
		{100, 130, 3, 30},
		{100, 400, 4, 30}, // a burst during one collection
		{0, 400, 4, 30},   // released, but not yet collected
		{0, 130, 5, 30},
		{0, 20, 6, 20},
	} {
		if got := u.update(step.counted, step.live, step.collections); got != step.want {
			t.Errorf("step %d: %d, want %d", i, got, step.want)
		}
	}
}
