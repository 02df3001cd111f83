package running

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
)

// storedTimers has timers in a store.
type storedTimers struct {
	timers
	store keyed.Store
	disk  keyedtest.Disk
}

// restart commits the timers, and continues with them on disk.
func (q *storedTimers) restart() {
	q.commit()
	sizes := q.store.Sizes()
	q.timers, q.store = timers{blocks: keyed.NewMultimap()}, keyed.Store{}
	q.store.Add(1, &q.blocks.Space)
	q.store.Attach(&q.disk, sizes)
}

func (q *storedTimers) add(t dataflow.Time, key []byte) {
	var fresh newTimers
	fresh.add(t, key)
	fresh.moveTo(&q.queue)
}

func (q *storedTimers) commit() {
	q.flush()
	q.store.Snapshot(&q.disk, false)
}

func newStoredTimers() *storedTimers {
	q := &storedTimers{}
	q.restart()
	return q
}

// TestTimersAreASortedSet has timers that are added several times, and keys with the same first 8 bytes.
func TestTimersAreASortedSet(t *testing.T) {
	t.Parallel()
	type pair struct {
		t   dataflow.Time
		key string
	}
	for seed := range testenv.Seeds(t, 40) {
		r, q, model := rand.New(rand.NewPCG(seed, 1)), newStoredTimers(), map[pair]bool{}
		times, keys, prefix := 1+r.Int64N(60), 1+r.IntN(40), strings.Repeat("k", r.IntN(3)*r.IntN(30))
		for round := range 30 {
			for range r.IntN(100) {
				p := pair{dataflow.Time(r.Int64N(times) - 5), fmt.Sprint(prefix, r.IntN(keys))}
				q.add(p.t, []byte(p.key))
				model[p] = true
			}
			[]func(){q.commit, q.restart, q.flush, func() {}}[r.IntN(4)]()
			w, most := dataflow.Time(r.Int64N(times)-5), r.IntN(80)
			if round == 29 {
				w, most = dataflow.MaxTime, len(model)
			}
			for _, want := range slices.SortedFunc(maps.Keys(model), func(x, y pair) int {
				return cmp.Or(cmp.Compare(x.t, y.t), cmp.Compare(x.key, y.key))
			})[:min(most, len(model))] {
				isDue := q.isDue(w)
				first, found := q.take(w)
				if got := (pair{first.t, string(first.key)}); found != (want.t <= w) || found != isDue || found && got != want {
					t.Fatalf("seed %d: at %d the first timer is %v, %v, want %v", seed, w, got, found, want)
				}
				if found {
					delete(model, want)
				}
			}
		}
		q.commit()
		if q.disk.Len() > 0 {
			t.Fatalf("seed %d: %d blocks are left", seed, q.disk.Len())
		}
	}
}

// TestOverlappingTimersAreMerged has more blocks with the same range than fit in the queue together.
func TestOverlappingTimersAreMerged(t *testing.T) {
	t.Parallel()
	const blocks, each = 800, 60
	q := newStoredTimers()
	for block := range blocks {
		for i := range each {
			q.add(dataflow.Time(i*blocks+block), []byte("a key"))
		}
		q.commit()
	}
	written := q.disk.Written
	for want := range dataflow.Time(blocks * each) {
		q.trim()
		if x, _ := q.take(dataflow.MaxTime); x.t != want || q.bytes > maxQueuedBytes+each*(timerBytes+5) {
			t.Fatalf("timer %d in place of %d, with %d bytes in the queue", x.t, want, q.bytes)
		}
		if want%500 == 0 {
			q.commit()
		}
	}
	if again := q.disk.Written - written; again > 4*written {
		t.Errorf("%d bytes of timers were stored, and %d were written while taking them", written, again)
	}
}
