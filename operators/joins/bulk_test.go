package joins

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
)

// TestLargeBatchesOfIntegerKeys: two workers, which add such rows in bulk, have the results and the sizes of one.
func TestLargeBatchesOfIntegerKeys(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 12) {
		random := rand.New(rand.NewPCG(seed, 3))
		c := randomConfig(random)
		one, two := &graphRun{t: t, config: c}, &graphRun{t: t, config: c}
		one.start(1)
		two.start(2)
		for step := range 8 {
			w, rows := dataflow.Time(10*step), make([]givenRow, 500)
			for i := range rows {
				rows[i] = givenRow{w + dataflow.Time(random.IntN(20)), log.Offset(step*len(rows) + i), 2 + random.Int64N(700)}
			}
			if step == 5 {
				rows[100].t = 0
			}
			for _, r := range []*graphRun{one, two} {
				r.feed(step%4, w, rows, []int{12, 300}[seed%2])
				r.advance(w, nil)
			}
			if got, want := two.join.ChangedBytes(), one.join.ChangedBytes(); got != want {
				t.Fatalf("seed %d: %d bytes have changed, want %d", seed, got, want)
			}
		}
		one.advance(dataflow.MaxTime, nil)
		two.advance(dataflow.MaxTime, nil)
		for k, want := range one.byLog() {
			if got := two.byLog()[k]; !slices.Equal(got, want) {
				t.Fatalf("seed %d: %d events differ from the %d of one worker", seed, len(got), len(want))
			}
		}
	}
}

type chargedBytes struct{ atomic.Int64 }

func (c *chargedBytes) Charge(bytes int64) error {
	c.Add(bytes)
	return nil
}

// TestLargeRowsAreCharged: each large row counts towards the limit of the state, also if it is added in bulk.
func TestLargeRowsAreCharged(t *testing.T) {
	t.Parallel()
	const count, length = 200, 2000
	rows := make([]givenRow, count)
	for i := range rows {
		rows[i] = givenRow{5, log.Offset(i), int64(2 + i)}
	}
	random := testenv.Rand(t)
	config := randomConfig(random)
	for config.Behind || config.RightBehind { // only rows that come from a source are added in bulk
		config = randomConfig(random)
	}
	for _, workers := range []int{1, 2} {
		r := &graphRun{t: t, config: config}
		r.start(workers)
		var charged chargedBytes
		r.graph.ChargeTo(&charged)
		r.feed(0, 0, rows, length)
		if got := charged.Load() / count; got < length || got > length+32 {
			t.Errorf("%d workers have charged %d bytes for each row with a text of %d", workers, got, length)
		}
	}
}

// TestRecentKeys: each row is listed under its own key, although many keys share a place in recentKeys.
func TestRecentKeys(t *testing.T) {
	t.Parallel()
	random := testenv.Rand(t)
	var s share
	var rows []waitingRow
	for range 5000 {
		key := codecs.AppendKey(nil, codecs.IntValue(random.Int64N(600)-300))
		switch random.IntN(10) {
		case 0:
			key = nil
		case 1:
			key[0]++ // the same bytes for another type
		case 2:
			key = codecs.AppendKey(key, codecs.BoolValue(true))
		}
		c, i := s.put(0, 0, key, nil)
		rows = append(rows, waitingRow{0, c, i})
	}
	var l lists
	l.appendAll(Left, rows)
	for slot, w := range rows {
		key := w.chunk.keyOf(w.i)
		if got, want := l.sides[Left].row(int64(slot)).key, l.lookup(key); got != want {
			t.Fatalf("row %d with the key %x is in list %d, want %d", slot, key, got, want)
		}
	}
}
