package keyed_test

import (
	"bytes"
	"fmt"
	"testing"
)

// TestFillAndEvictSettle alternates Fill and Evict as an idle job does. A wide entry fits in memory, but only after the
// deleted entries of the other parts have been evicted.
func TestFillAndEvictSettle(t *testing.T) {
	t.Parallel()
	const owners, deletions, maxSteps = 7, 40, 300
	for wide := range 20 {
		r := newRig(t, 1)
		r.values.Divide(owners)
		r.values.Put(fmt.Append(nil, "wide", wide), bytes.Repeat([]byte("v"), 2000))
		for i := range deletions {
			r.values.Put(fmt.Append(nil, i), nil)
		}
		r.snapshot()
		r.copyLog(len(r.log))
		r.store.Evict(&r.disk, 0)
		for i := range deletions {
			r.values.Delete(fmt.Append(nil, i))
		}
		r.snapshot()
		r.copyLog(len(r.log))

		limit := r.values.Bytes() * 3 / 2
		for step := 0; r.store.IsPartial(); step++ {
			if step == maxSteps {
				t.Fatalf("wide key %d: the store is still partial after %d steps: %+v", wide, step, r.store.Usage())
			}
			if r.store.Usage().Memory > limit {
				r.store.Evict(&r.disk, limit*4/5)
			}
			if err := r.store.Fill(limit, 2048); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := r.store.Usage().Memory, r.values.Bytes(); got != want {
			t.Errorf("wide key %d: %d bytes are in memory, want %d", wide, got, want)
		}
	}
}
