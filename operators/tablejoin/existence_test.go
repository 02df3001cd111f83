package tablejoin

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"leat/internal/testenv"
	"leat/operators/joins"
)

// TestSemiAndAnti is like TestJoin for the joins that keep left rows.
func TestSemiAndAnti(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 80) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 2))
			r := randomRig(t, random)
			r.config.Outer, r.config.Existence = [2]bool{}, joins.Semi+joins.Existence(seed%2)
			r.start()
			changeAtRandom(r, random, func() { r.pauseAtRandom(random) })
		})
	}
}

// TestPartnersThatChangeNoAnswer: without a condition, the left rows of a key are not read as long as it has a right
// row, even if its only one is replaced by another.
func TestPartnersThatChangeNoAnswer(t *testing.T) {
	t.Parallel()
	for _, existence := range []joins.Existence{joins.Semi, joins.Anti} {
		c := configOf(false, false, nil)
		c.Existence = existence
		r := newRig(t, c, usualLimits(), [2]bool{})
		for id := range int64(1000) {
			r.feed(0, given{id: id})
		}
		r.feed(1, given{id: 0})
		r.drain()
		r.evict()
		r.disk.moves, r.order = 0, nil
		r.feed(1, given{id: 1})
		r.feed(1, given{id: 1, value: 5})
		r.feed(1, given{id: 1, value: -1})
		r.feed(1, given{id: 0, value: -1}, given{id: 2, key: 7}, given{id: 3})
		r.drain()
		if r.disk.moves > 10 || len(r.order) > 0 {
			t.Errorf("%d reads, %d new rows", r.disk.moves, len(r.order))
		}
		r.verify()
	}
}
