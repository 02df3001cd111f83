package recent

import (
	"fmt"
	"testing"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
)

func put(k *Keys, key string, t dataflow.Time) {
	k.Get([]byte(key), t)
	k.Put([]byte(key), t, nil)
	k.Commit()
}

// TestStateFollowsTheKeys: the state has the keys that have not expired and few others, however many rows they have.
func TestStateFollowsTheKeys(t *testing.T) {
	t.Parallel()
	const within, hot = 1600, 10
	k := New(within)
	for now := range dataflow.Time(10 * within) {
		put(k, fmt.Sprint("hot ", now%hot), now)
		put(k, fmt.Sprint("twice ", now/2), now)
		for !k.Expire(now, nil) {
		}
		live := hot + min(int64(now)+2, within+2)/2
		if n := k.last.Len(); n > live+within/blocksPerSpan/2+1 || k.queue.blocks.Bytes() > k.last.Bytes() {
			t.Fatalf("at %d there are %d keys, of which %d are live, and a queue of %d bytes", now, n, live,
				k.queue.blocks.Bytes())
		}
	}
}

// TestExpiryInSteps: keys that expire together are deleted in many calls, and each call reads a small part of them from
// the disk.
func TestExpiryInSteps(t *testing.T) {
	t.Parallel()
	const keys = 20_000
	k, store, disk := New(10), &keyed.Store{}, &keyedtest.Disk{}
	store.Add(0, k.Spaces()...)
	for i := range keys {
		put(k, fmt.Sprintf("%032d", i), 0)
	}
	for done := false; !done; {
		k.Flush()
		store.Snapshot(disk, false)
		store.Evict(disk, 0)
		before := store.Usage().Misses
		done = k.Expire(10, nil)
		if read := store.Usage().Misses - before; read > keys/5 {
			t.Fatalf("one call has read %d entries", read)
		}
	}
	store.Snapshot(disk, false)
	if disk.Len() > 0 || store.Usage().Bytes > 0 {
		t.Errorf("%d entries are left", disk.Len())
	}
}
