package tablejoin

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/dataflow"
	"leat/internal/testenv"
)

// randomRig returns a join of any kind, with small limits.
func randomRig(t *testing.T, random *rand.Rand) *rig {
	var condition dataflow.Expr
	if random.IntN(2) == 0 {
		condition = &isLess{}
	}
	l := limits{batch: 1 + random.IntN(8), page: 1 + random.IntN(8), few: 1 + random.IntN(5), copied: 32}
	noIDs := [2]bool{random.IntN(3) == 0, random.IntN(3) == 0}
	c := configOf(random.IntN(2) == 0, random.IntN(2) == 0, condition)
	for side := range c.Keys {
		c.Keys[side][0] = min(1, random.IntN(4)) // sometimes the id
	}
	return newRig(t, c, l, noIDs)
}

// changeAtRandom changes the tables in rounds, and verifies the output after each. It calls pause between the calls of
// the join. At the end all rows are deleted.
func changeAtRandom(r *rig, random *rand.Rand, pause func()) {
	notes := []string{"", "", strings.Repeat("a", 30), strings.Repeat("b", 30)}
	keys := 1 + random.Int64N(5)
	feed := func() {
		var rows []given
		for _, id := range random.Perm(24)[:random.IntN(8)] {
			rows = append(rows, given{int64(id), random.Int64N(keys+1) - 1, random.Int64N(4) - 1, notes[random.IntN(4)]})
		}
		r.feed(random.IntN(2), rows...)
	}
	for range 5 {
		for range random.IntN(10) {
			feed()
		}
		for more := 3; !r.step(random.IntN(10)); {
			pause()
			if more > 0 && random.IntN(10) == 0 {
				feed()
				more--
			}
		}
		r.verify()
	}
	for side, rows := range r.tables {
		for id := range int64(24) {
			if _, there := rows[idOf(id)]; there {
				r.feed(side, given{id: id, value: -1})
			}
		}
	}
	r.drain()
	r.j.Flush()
	cached, unflushed := r.j.Cached()
	held := 0
	for _, rows := range slices.Concat(r.j.sides[0].held, r.j.sides[1].held) {
		held += len(rows)
	}
	if bytes := r.store.Usage().Bytes; len(r.rows) > 0 || bytes != 0 || cached != 0 || unflushed != 0 || held > 0 {
		r.t.Fatalf("left are %d joined rows, %d held ones, %d bytes, %d cached and %d unflushed", len(r.rows), held, bytes,
			cached, unflushed)
	}
}

// TestJoin changes the rows of two tables at random. The emitted rows add up to the join of what is there, in batches
// of any size, between which the state is evicted and restored.
func TestJoin(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 80) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			r := randomRig(t, random)
			changeAtRandom(r, random, func() { r.pauseAtRandom(random) })
		})
	}
}

// pauseAtRandom sometimes commits, evicts the state or restarts the join.
func (r *rig) pauseAtRandom(random *rand.Rand) {
	switch n := random.IntN(16); n {
	case 0:
		r.commit()
	case 1, 2:
		r.evict()
	case 3, 4:
		r.restart(n == 3)
	}
}

// TestPartnersKeepTheirOrder: a row is joined to its partners in the order in which those came.
func TestPartnersKeepTheirOrder(t *testing.T) {
	t.Parallel()
	for _, noIDs := range []bool{false, true} {
		r := newRig(t, configOf(false, false, nil), usualLimits(), [2]bool{noIDs})
		r.feed(0, given{id: 2, value: 2}, given{id: 3, value: 3}, given{id: 1, value: 1})
		r.feed(1, given{})
		r.drain()
		if want := []string{`2 "" 0 ""`, `3 "" 0 ""`, `1 "" 0 ""`}; !slices.Equal(r.order, want) {
			t.Errorf("got %q, want %q", r.order, want)
		}
	}
}

// TestHotKey: the work for a change of a row does not depend on how many rows its side has with the same join key. Those
// rows are joined to a new partner in batches, and do not stay in memory.
func TestHotKey(t *testing.T) {
	t.Parallel()
	const rows, changes = 5000, 20
	for _, tt := range []struct {
		name                 string
		outer, filter, noIDs bool
	}{
		{name: "inner"}, {name: "equal rows without ids", noIDs: true}, {name: "outer", outer: true},
		{name: "outer with a filter that no other row passes", outer: true, filter: true},
	} {
		var condition dataflow.Expr
		evaluated := &isLess{}
		if tt.filter {
			condition = evaluated
		}
		r := newRig(t, configOf(tt.outer, tt.outer, condition), usualLimits(), [2]bool{tt.noIDs})
		for id := range int64(rows) {
			r.feed(0, given{id: id, value: 9})
		}
		r.drain()
		r.evict()
		for r.feed(1, given{value: 5}); !r.step(1 << 20); r.restart(true) {
			if emitted, memory := 1<<20-r.room, r.store.Usage().Memory; emitted > 1030 || memory > 10_000 {
				t.Fatalf("%s: a batch of %d rows, and %d bytes in memory", tt.name, emitted, memory)
			}
		}
		r.disk.moves, r.disk.Written, evaluated.calls = 0, 0, 0
		for i := range int64(changes) {
			r.feed(0, given{id: rows, value: 1 - 2*(i%2)}, given{id: i, value: -1})
			r.drain()
			r.evict()
		}
		if d := &r.disk; d.moves > 10*changes || d.Written > 200*changes || evaluated.calls > 10*changes {
			t.Errorf("%s: %d reads, %d bytes written, and %d calls of the filter", tt.name, d.moves, d.Written, evaluated.calls)
		}
		r.verify()
	}
}

// TestNewRowsAreNotLookedUp: rows of a table are added to their side without reading it from the disk.
func TestNewRowsAreNotLookedUp(t *testing.T) {
	t.Parallel()
	r := newRig(t, configOf(false, false, nil), usualLimits(), [2]bool{})
	for id := range int64(10) {
		r.evict()
		r.disk.moves = 0
		r.feed(0, given{id: id})
		r.drain()
		if r.disk.moves > 0 {
			t.Fatalf("%d reads", r.disk.moves)
		}
	}
}

// TestPauseWithoutOutput: a change whose partners all fail the filter is not joined to them in a single call, because
// the job could not evict the rows that it reads.
func TestPauseWithoutOutput(t *testing.T) {
	t.Parallel()
	r := newRig(t, configOf(false, false, &isLess{}), usualLimits(), [2]bool{})
	for id := range int64(100) {
		r.feed(0, given{id: id, value: 9, note: strings.Repeat("x", maxBytes/10)})
	}
	r.drain()
	calls := 0
	for r.feed(1, given{}); !r.step(1); {
		calls++
	}
	if calls != 10 {
		t.Errorf("%d calls", calls)
	}
}
