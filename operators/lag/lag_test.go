package lag

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/held/heldtest"
	"leat/operators/internal/statetest"
)

// TestLagRestored: whatever the partitions, watermarks, room and restarts are, each row gets the value of the row before
// it among all of its key in order.
func TestLagRestored(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	for round := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, round))
		c := Config{By: []int{0}, Values: []int{1}, Columns: []int{2}, WithinMs: 1 + random.Int64N(heldtest.MaxWithinMs),
			Partitions: 1 + random.IntN(3)}
		rows, out := heldtest.Run(t, random, c.Partitions, func() heldtest.Operator { return New(c) })
		var want []string
		last := map[string]heldtest.Row{}
		for _, r := range rows {
			value := "null"
			if before, found := last[r.Key]; found && r.Time < before.Time.Plus(c.WithinMs) {
				value = fmt.Sprintf("%q", heldtest.Value(before.Partition, before.Offset))
			}
			last[r.Key] = r
			want = append(want, r.String()+" "+value)
		}
		if !slices.Equal(out.Rows, want) || out.Dropped > 0 {
			t.Fatalf("seed %d/%d: %d are dropped, got\n%s\nwant\n%s", seed, round, out.Dropped,
				strings.Join(out.Rows, "\n"), strings.Join(want, "\n"))
		}
	}
}

// TestRelease03 continues with the state after the keys a, b, a and b at the times 1, 3, 5 and 7. The last row waits.
func TestRelease03(t *testing.T) {
	t.Parallel()
	c := Config{By: []int{0}, Values: []int{1}, Columns: []int{2}, WithinMs: 10, Partitions: 1}
	rig := statetest.New(t, func() *Lag { return New(c) })
	rig.EncodeStateLog = heldtest.EncodeStateLog
	rig.RestoreStateLog(
		"3a728000000000000007000000008000000000000003 0104056200010303302f330501620503302f33",
		"0070 018000000000000005000000008000000000000002",
		"3a6b05620001 0180000000000000030503302f31",
		"896b05610001 0180000000000000050503302f32",
	)
	rig.Migrate()
	var out heldtest.Output
	heldtest.Give(t, rig.Op, &out, heldtest.Row{Time: 11, Offset: 4, Key: "a"})
	heldtest.Advance(t, rig.Op, &out, dataflow.MaxTime)
	if want := []string{`b 0/3 at 7 "0/1"`, `a 0/4 at 11 "0/2"`}; !slices.Equal(out.Rows, want) {
		t.Errorf("got %q, want %q", out.Rows, want)
	}
}

// FuzzRestore: an entry that is damaged is refused.
func FuzzRestore(f *testing.F) {
	f.Add([]byte("kx"), make([]byte, 8))
	f.Add([]byte("kx"), append(make([]byte, 8), 1))
	f.Add([]byte("kx"), append(make([]byte, 8), 1, 1))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		l := New(Config{By: []int{0}, Values: []int{1}, Columns: []int{2}, WithinMs: 10, Partitions: 2})
		if err := l.Restore(dataflow.StateEntry{Key: key, Value: value}); err == nil {
			heldtest.Advance(t, l, &heldtest.Output{}, dataflow.MaxTime)
		}
	})
}
