package keyed_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
)

// fetchSome fetches keys like those of rig.operate, and returns them. Some are repeated, and some do not exist.
func (r *rig) fetchSome() (keys [][]byte) {
	for range r.random.IntN(30) {
		keys = append(keys, fmt.Append(nil, 1+r.random.IntN(50)))
	}
	r.values.Fetch(slices.Values(keys))
	r.lists.Fetch(slices.Values(keys))
	return keys
}

// TestFetch: Fetch changes no entry, also where the disk is behind memory. Afterwards the entries of its keys are read
// without the disk.
func TestFetch(t *testing.T) {
	t.Parallel()
	var fetched int64
	for n := range uint64(10) {
		r := newDividedRig(t, testenv.Seed(t)+n)
		for range 200 {
			for range 10 {
				r.operate()
			}
			r.maintain()
			if r.random.IntN(20) == 0 {
				r.restart(true)
			}
			before, sizes := r.store.Usage(), r.store.Sizes()
			keys := r.fetchSome()
			after := r.store.Usage()
			if after.Changed != before.Changed || !maps.Equal(sizes, r.store.Sizes()) {
				t.Fatalf("Fetch has changed the state from %+v to %+v", before, after)
			}
			fetched += after.Misses - before.Misses
			r.checkFetched(keys)
		}
	}
	if fetched < 1000 {
		t.Errorf("%d lookups on disk show too little", fetched)
	}
}

func (r *rig) checkFetched(keys [][]byte) {
	for _, key := range keys {
		before, used := r.store.Usage().Misses, map[string]string{}
		if _, exists := r.want[string(key)]; exists {
			value, _ := r.values.Get(key)
			used[string(key)] = string(value)
		}
		members := 0
		for member := range 5 {
			if _, exists := r.want[fmt.Sprintf("%s/%d", key, member)]; exists {
				members++
			}
		}
		if members > 0 {
			for member, value := range r.lists.Scan(key, nil) {
				used[string(key)+"/"+string(member)] = string(value)
				members--
			}
		}
		if misses := r.store.Usage().Misses - before; misses != 0 || members != 0 {
			r.t.Fatalf("key %s: %d lookups on disk after Fetch, and %d members are missing", key, misses, members)
		}
		for name, got := range used {
			if want, exists := r.want[name]; !exists || got != want {
				r.t.Fatalf("%s is %q after Fetch, want %q", name, got, want)
			}
		}
	}
}

// TestFetchMembers: afterwards those members are read without the disk, and the others are still only there.
func TestFetchMembers(t *testing.T) {
	t.Parallel()
	r, key := newDividedRig(t, 1), []byte("list")
	var members [][]byte
	for n := range 100 {
		members = append(members, fmt.Append(nil, n))
		r.lists.Put(key, members[n], members[n])
	}
	r.snapshot()
	r.copyLog(len(r.log))
	r.store.Evict(&r.disk, 0)
	r.lists.FetchMembers(key, slices.Values(members[:50]))
	for n, member := range members {
		before := r.store.Usage().Misses
		value, _ := r.lists.Get(key, member)
		if missed := r.store.Usage().Misses > before; missed != (n >= 50) || string(value) != string(member) {
			t.Errorf("member %d is %q; it was read from the disk: %v", n, value, missed)
		}
	}
}

// TestLargeEntriesAreNotAllRead: Fetch and Rewrite take little memory, whatever the entries on disk take together.
func TestLargeEntriesAreNotAllRead(t *testing.T) {
	t.Parallel()
	const entries, size = 200, 100 << 10
	r := newRig(t, 1)
	var keys [][]byte
	for n := range entries {
		keys = append(keys, fmt.Append(nil, n))
		r.values.Put(keys[n], make([]byte, size))
	}
	r.store.Snapshot(&r.disk, false)
	r.store.Evict(&r.disk, 0)
	r.values.Fetch(slices.Values(keys))
	if memory := r.store.Usage().Memory; memory < size || memory > entries*size/5 {
		t.Errorf("Fetch has read %d bytes", memory)
	}

	r.store.Evict(&r.disk, 0)
	w := &readingAhead{disk: &r.disk}
	r.disk.Read.Store(0)
	if done, err := r.store.Rewrite(keyed.Alone(w), 1<<30); err != nil || !done || w.written != entries {
		t.Fatalf("Rewrite has written %d entries; done: %v, %v", w.written, done, err)
	}
	if w.most > entries/4 {
		t.Errorf("Rewrite has read %d entries at once", w.most)
	}
}

// readingAhead is a keyed.Writer that finds out how many entries have been read from a disk before they are written.
type readingAhead struct {
	disk          *keyedtest.Disk
	written, most int64
}

func (w *readingAhead) Put(_, _ []byte) {
	w.most = max(w.most, w.disk.Read.Load()-w.written)
	w.written++
}

func (w *readingAhead) Delete([]byte) {}

// TestDoNotCache: such a space leaves memory although there is room, as far as the disk has it, and is not read back.
// The other spaces stay.
func TestDoNotCache(t *testing.T) {
	t.Parallel()
	const entries, ample = 500, 1 << 30
	r, key := newRig(t, 1), []byte("list")
	r.lists.DoNotCache()
	for n := range entries {
		r.values.Put(fmt.Append(nil, n), []byte("cached"))
		r.lists.Put(key, fmt.Appendf(nil, "%04d", n), make([]byte, 1000))
	}
	r.snapshot()
	r.copyLog(len(r.log))
	r.lists.Put(key, []byte("unsaved"), []byte("value"))
	r.store.Evict(&r.disk, ample)
	if err := r.store.Fill(ample, 10*entries); err != nil {
		t.Fatal(err)
	}
	u, most := r.store.Usage(), r.values.Bytes()+r.lists.Bytes()/20
	if u.Memory > most || u.Useful > most || u.Useful < r.values.Bytes() || r.store.CanFill(ample) {
		t.Errorf("%+v, want at most %d bytes in memory; it can be filled: %v", u, most, r.store.CanFill(ample))
	}
	if !r.values.InMemory() {
		t.Error("the cached space has left memory")
	}
	found := 0
	for range r.lists.Scan(key, nil) {
		found++
	}
	if found != entries+1 {
		t.Errorf("the list has %d members, want %d", found, entries+1)
	}
}

// TestFetchOfLargeMembers: Fetch caches only a few large members of a key, and a scan still finds all.
func TestFetchOfLargeMembers(t *testing.T) {
	t.Parallel()
	store, lists, disk, key := &keyed.Store{}, keyed.NewMultimap(), &keyedtest.Disk{}, []byte("hot")
	store.Add(0, &lists.Space)
	for member := range byte(16) {
		lists.Insert(key, []byte{member}, make([]byte, 512<<10))
	}
	store.Snapshot(disk, false)
	store.Evict(disk, 0)
	lists.Fetch(slices.Values([][]byte{key}))
	members := 0
	for range lists.Scan(key, nil) {
		members++
	}
	if memory := store.Usage().Memory; members != 16 || memory > 3<<20 {
		t.Errorf("%d of 16 members, and %d bytes in memory", members, memory)
	}
}
