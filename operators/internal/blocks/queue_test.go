package blocks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
)

// listRig has a list, and the set of keys that it should have.
type listRig struct {
	*testing.T
	random *rand.Rand
	store  *keyed.Store
	disk   keyedtest.Disk
	lists  Lists
	queue  *Queue

	want  []string // the keys that have not been released, sorted
	taken int      // how many of them have been taken
}

const listName = "list"

// valueOf returns the value of a key. A few are empty, and a few are larger than a block.
func valueOf(key string) string {
	switch {
	case strings.HasSuffix(key, "77"):
		return strings.Repeat(key, blockBytes/2)
	case strings.HasSuffix(key, "0"):
		return ""
	}
	return strings.Repeat(key, 10*int(key[len(key)-1]-'0'))
}

func (r *listRig) start() {
	r.store, r.lists = &keyed.Store{}, NewLists()
	r.store.Add(1, r.lists.Space())
	r.queue, r.taken = r.lists.Queue([]byte(listName)), 0
}

// addRun adds a run that may overlap others, repeat their keys, and begin before the position of the list.
func (r *listRig) addRun() {
	r.queue.Release()
	r.released(r.taken)
	number, stride := r.random.IntN(600), 1+r.random.IntN(6)
	for range r.random.IntN(1 << r.random.IntN(8)) {
		number += 1 + r.random.IntN(stride)
		key := fmt.Sprintf("%04d", number)
		r.queue.Add([]byte(key), []byte(valueOf(key)))
		if at, found := slices.BinarySearch(r.want, key); !found {
			r.want = slices.Insert(r.want, at, key)
		}
	}
	r.queue.EndRun()
}

func (r *listRig) released(n int) { r.want, r.taken = r.want[n:], r.taken-n }

// take takes up to n records, and compares them with the set.
func (r *listRig) take(n int) {
	for range n {
		key, value, found := r.queue.First()
		if !found && r.taken == len(r.want) {
			return
		}
		if r.taken == len(r.want) || string(key) != r.want[r.taken] || string(value) != valueOf(string(key)) {
			r.Fatalf("the first record is %q with %d bytes, want the first of %.5q", key, len(value), r.want[r.taken:])
		}
		r.queue.Take()
		r.taken++
	}
}

func (r *listRig) operate() {
	switch r.random.IntN(12) {
	case 0, 1, 2:
		r.addRun()
	case 3, 4, 5, 6:
		r.take(r.random.IntN(1 << r.random.IntN(8)))
	case 7:
		if r.taken > 0 {
			n := 1 + r.random.IntN(r.taken)
			r.queue.ReleaseUpTo([]byte(r.want[n-1]))
			r.released(n)
		}
	case 8:
		r.queue.Settle()
		r.released(r.taken)
	case 9:
		r.queue, r.taken = r.lists.Queue([]byte(listName)), 0
	case 10:
		r.store.Snapshot(&r.disk, false)
		r.store.Evict(&r.disk, 0)
	default:
		r.store.Snapshot(&r.disk, false)
		sizes := r.store.Sizes()
		r.start()
		r.store.Attach(&r.disk, sizes)
	}
}

// TestQueueIsASortedSet: a list has each record that was added and has not been released once, in the order of the
// keys. That holds for a new Queue too, and if the blocks are only on disk. An empty list leaves no entries behind.
func TestQueueIsASortedSet(t *testing.T) {
	t.Parallel()
	random := testenv.Rand(t)
	for range testenv.Count(15, 40) {
		r := &listRig{T: t, random: random}
		r.start()
		for range 300 {
			r.operate()
		}
		r.take(len(r.want) + 1)
		r.queue.Release()
		r.store.Snapshot(&r.disk, false)
		if !r.lists.IsEmpty() || r.lists.Space().Bytes() != 0 || r.disk.Len() != 0 {
			t.Fatalf("%d bytes are left of an empty list, and %d entries on disk", r.lists.Space().Bytes(), r.disk.Len())
		}
	}
}
