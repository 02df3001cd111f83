package distinct

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/held/heldtest"
	"leat/operators/internal/statetest"
)

// TestDistinctRestored: whatever the partitions, watermarks, room and restarts are, the rows are those of a simple
// evaluation over all of them in order.
func TestDistinctRestored(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	for round := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, round))
		c := Config{By: []int{0}, WithinMs: 1 + random.Int64N(heldtest.MaxWithinMs), Partitions: 1 + random.IntN(3)}
		rows, out := heldtest.Run(t, random, c.Partitions, func() heldtest.Operator { return New(c) })
		var want []string
		last := map[string]dataflow.Time{}
		for _, r := range rows {
			if before, found := last[r.Key]; !found || r.Time >= before.Plus(c.WithinMs) {
				last[r.Key] = r.Time
				want = append(want, r.String())
			}
		}
		if !slices.Equal(out.Rows, want) || out.Dropped != len(rows)-len(want) {
			t.Fatalf("seed %d/%d: %d are dropped, got\n%s\nwant\n%s", seed, round, out.Dropped,
				strings.Join(out.Rows, "\n"), strings.Join(want, "\n"))
		}
	}
}

// TestRelease03 continues with the state after the keys a, b, a and b at the times 1, 3, 5 and 7. The last row waits.
func TestRelease03(t *testing.T) {
	t.Parallel()
	c := Config{By: []int{0}, WithinMs: 10, Partitions: 1}
	rig := statetest.New(t, func() *Distinct { return New(c) })
	rig.EncodeStateLog = heldtest.EncodeStateLog
	rig.RestoreStateLog(
		"3a728000000000000007000000008000000000000003 0104056200010303302f330501620503302f33",
		"0070 018000000000000005000000008000000000000002",
		"896b05610001 018000000000000001",
		"3a6b05620001 018000000000000003",
	)
	rig.Migrate()
	var out heldtest.Output
	heldtest.Give(t, rig.Op, &out, heldtest.Row{Time: 11, Offset: 4, Key: "a"})
	heldtest.Advance(t, rig.Op, &out, dataflow.MaxTime)
	if want := []string{"a 0/4 at 11"}; !slices.Equal(out.Rows, want) {
		t.Errorf("got %q, want %q", out.Rows, want)
	}
}

// FuzzRestore: an entry that is damaged is refused.
func FuzzRestore(f *testing.F) {
	const place = 20 // bytes
	f.Add([]byte("r"), []byte{})
	f.Add(append([]byte("r"), make([]byte, place)...), []byte{1, 'k', 0, 1, 'v', 3, 0xFF})
	f.Add([]byte("kx"), make([]byte, 8))
	f.Add([]byte("p"), make([]byte, place))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		d := New(Config{By: []int{0}, WithinMs: 10, Partitions: 2})
		if err := d.Restore(dataflow.StateEntry{Key: key, Value: value}); err == nil {
			heldtest.Advance(t, d, &heldtest.Output{}, dataflow.MaxTime)
		}
	})
}
