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

// TestNewMembersSeldomReadTheDisk is the same for the members of one key. Remove never reads the disk.
func TestNewMembersSeldomReadTheDisk(t *testing.T) {
	t.Parallel()
	const members = 8000
	r, key, value := newRig(t, 1), []byte("k"), []byte("v")
	var missesOfNew int64
	for n := range members {
		before := r.store.Usage().Misses
		if !r.lists.Add(key, fmt.Append(nil, n), value) {
			t.Fatalf("member %d exists before it is added", n)
		}
		missesOfNew += r.store.Usage().Misses - before
		if r.lists.Add(key, fmt.Append(nil, r.random.IntN(n+1)), value) {
			t.Fatalf("after %d members an old one is missing", n)
		}
		switch {
		case n == members/2:
			r.restart(true)
		case n%100 == 0:
			r.snapshot()
			r.copyLog(len(r.log))
			r.store.Evict(&r.disk, r.store.Usage().Bytes/4)
		}
	}
	if missesOfNew > members/8 {
		t.Errorf("%d of %d new members have read the disk", missesOfNew, members)
	}
	before := r.store.Usage().Misses
	for n := range members {
		r.lists.Remove(key, fmt.Append(nil, n), len(value))
	}
	r.snapshot()
	r.copyLog(len(r.log))
	if u := r.store.Usage(); u.Misses != before || u.Bytes != 0 || r.disk.Len() != 0 {
		t.Errorf("after %d reads, %d bytes and %d entries on disk are left", u.Misses-before, u.Bytes, r.disk.Len())
	}
}
