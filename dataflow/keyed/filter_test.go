package keyed_test

import (
	"fmt"
	"testing"
)

// TestNewKeysSeldomReadTheDisk lets the state grow far beyond its memory, so that filters are built and replaced while
// entries are evicted. Old keys have to be found all the time.
func TestNewKeysSeldomReadTheDisk(t *testing.T) {
	t.Parallel()
	const keys = 16_000
	r, member := newRig(t, 1), []byte("m")
	has := func(n int) (inMap, inMultimap bool) {
		key := fmt.Append(nil, n)
		_, inMap = r.values.Get(key)
		for range r.lists.Scan(key, nil) {
			inMultimap = true
		}
		return inMap, inMultimap
	}
	var missesOfNew int64
	for n := range keys {
		before := r.store.Usage().Misses
		if x, y := has(n); x || y {
			t.Fatalf("key %d exists before it is put", n)
		}
		missesOfNew += r.store.Usage().Misses - before
		r.values.Put(fmt.Append(nil, n), nil)
		r.lists.Put(fmt.Append(nil, n), member, nil)
		if x, y := has(r.random.IntN(n + 1)); !x || !y {
			t.Fatalf("after %d keys an old one is missing", n)
		}
		switch {
		case n == keys/2:
			r.restart(true)
		case n%100 == 0:
			r.snapshot()
			r.copyLog(len(r.log))
			r.store.Evict(&r.disk, r.store.Usage().Bytes/4)
		}
	}
	if missesOfNew > 2*keys/8 {
		t.Errorf("%d of %d searches for new keys have read the disk", missesOfNew, 2*keys)
	}
}
