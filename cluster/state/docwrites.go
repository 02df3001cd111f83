package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/tidwall/btree"
)

// docWrites are writes of documents that are not applied yet. In the order of their keys they take a fraction of the
// time, because neighbours in the tree lie in the same nodes.
type docWrites [][]docWrite // as they were made; all blocks are full but the last

// docWrite puts a document, or removes it if there is none.
type docWrite struct {
	key       string
	doc       storedDoc
	bytes     int64 // docBytes
	expiresMs int64
}

const (
	docWriteBlock  = 1 << 10
	docWriteBlocks = 1 << 7 // that are sorted together
)

func (w *docWrites) add(write docWrite) {
	last := len(*w) - 1
	if last < 0 || len((*w)[last]) == docWriteBlock {
		*w = append(*w, make([]docWrite, 0, docWriteBlock))
		last++
	}
	(*w)[last] = append((*w)[last], write)
}

func (w docWrites) at(i int) *docWrite { return &w[i/docWriteBlock][i%docWriteBlock] }

// writePlace is the place of a write, with a part of its key that decides most comparisons.
type writePlace struct {
	part uint64
	at   int
}

// inKeyOrder returns the places of the writes by key, those of the same key as they were made.
func (w docWrites) inKeyOrder() []writePlace {
	var places []writePlace
	if last := len(w) - 1; last >= 0 {
		places = make([]writePlace, last*docWriteBlock+len(w[last]))
	}
	for i := range places {
		places[i].at = i
	}
	w.sort(places)
	return places
}

// sort sorts by the eight bytes after what all keys begin with, and then those that share these as well.
func (w docWrites) sort(places []writePlace) {
	if len(places) < 2 {
		return
	}
	first := w.at(places[0].at).key
	shared := len(first)
	for _, p := range places {
		shared = sharedPrefix(first[:shared], w.at(p.at).key)
	}
	for i, p := range places {
		var part [8]byte
		copy(part[:], w.at(p.at).key[shared:])
		places[i].part = binary.BigEndian.Uint64(part[:])
	}
	slices.SortFunc(places, func(a, b writePlace) int {
		return cmp.Or(cmp.Compare(a.part, b.part), cmp.Compare(a.at, b.at))
	})
	for from := 0; from < len(places); {
		to := from + 1
		for to < len(places) && places[to].part == places[from].part {
			to++
		}
		if to-from < len(places) {
			w.sort(places[from:to])
		} else { // the same key, or zeros at the end of one
			slices.SortFunc(places, func(a, b writePlace) int {
				return cmp.Or(cmp.Compare(w.at(a.at).key, w.at(b.at).key), cmp.Compare(a.at, b.at))
			})
		}
		from = to
	}
}

func sharedPrefix(a, b string) int {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i
		}
	}
	return min(len(a), len(b))
}

// sorted returns the writes by key, those of the same key as they were made.
func (w docWrites) sorted() []docWrite {
	places := w.inKeyOrder()
	run := make([]docWrite, len(places))
	for i, p := range places {
		run[i] = *w.at(p.at)
	}
	return run
}

// docReplay applies the writes of documents that a State replays from a file. Other goroutines sort them in runs, and
// settle merges these.
type docReplay struct {
	state   *State
	dueMs   int64 // State.expire has nothing to do before this log time
	pending docWrites
	runs    []*[]docWrite // as they were made; complete once sorting is done
	sorting sync.WaitGroup
}

const (
	// maxDocRuns bounds the memory of the writes that are not applied yet.
	maxDocRuns = 8
	// rebuildShare is how many documents the tree may have for each write, to be built again instead of changed. Adding
	// a document at the end of a tree takes a tenth of the time of finding its place.
	rebuildShare = 8
)

func (r *docReplay) add(w docWrite) {
	if w.expiresMs > 0 {
		r.dueMs = min(r.dueMs, w.expiresMs)
	}
	if r.pending.add(w); len(r.pending) <= docWriteBlocks {
		return
	}
	if r.flush(); len(r.runs) == maxDocRuns {
		r.settle()
	}
}

// flush begins to sort the pending writes.
func (r *docReplay) flush() {
	writes, run := r.pending, new([]docWrite)
	r.pending, r.runs = nil, append(r.runs, run)
	r.sorting.Go(func() { *run = writes.sorted() })
}

// settle applies all writes. It has to come before everything that reads or changes documents.
func (r *docReplay) settle() {
	if len(r.pending) > 0 {
		r.flush()
	}
	r.sorting.Wait()
	s, writes := r.state, 0
	for _, run := range r.runs {
		writes += len(*run)
	}
	var old btree.Map[string, storedDoc]
	set := s.docs.Set
	if writes*rebuildShare > s.docs.Len() {
		old, s.docs, set = s.docs, old, s.docs.Load
	}
	kept := old.Iter()
	more := kept.First()
	for w := r.next(); w != nil; w = r.next() {
		for ; more && kept.Key() <= w.key; more = kept.Next() {
			s.docs.Load(kept.Key(), kept.Value())
		}
		if w.doc != "" {
			s.storeDoc(w, set)
		} else {
			s.unputDoc(w.key)
		}
	}
	for ; more; more = kept.Next() {
		s.docs.Load(kept.Key(), kept.Value())
	}
	r.runs = nil
}

// next removes the write with the lowest key from the runs, of several the oldest. It returns nil if there is none.
func (r *docReplay) next() *docWrite {
	var lowest *[]docWrite
	for _, run := range r.runs {
		if len(*run) > 0 && (lowest == nil || (*run)[0].key < (*lowest)[0].key) {
			lowest = run
		}
	}
	if lowest == nil {
		return nil
	}
	w := &(*lowest)[0]
	*lowest = (*lowest)[1:]
	return w
}
