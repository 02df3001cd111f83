package state

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/tidwall/btree"
)

// docWrite puts a document, or removes it if there is none.
type docWrite struct {
	key       string
	doc       storedDoc
	bytes     int64 // docBytes
	memory    int64 // DocMemory
	expiresMs int64
	at        int // position in its run before that is sorted
}

// docReplay applies the writes of documents that a State replays from a file. Other goroutines sort them in runs, and
// settle merges these. In the order of their keys, writes take a fraction of the time, because neighbours in the tree
// lie in the same nodes.
type docReplay struct {
	state   *State
	dueMs   int64 // State.expire has nothing to do before this log time
	pending []docWrite
	runs    []*[]docWrite // as they were made; complete once sorting is done
	sorting sync.WaitGroup

	bytes, maxBytes int64 // memory of the writes that are not applied yet
}

const (
	// docRunWrites is the number of writes that are sorted together.
	docRunWrites = 1 << 17
	// docWriteBytes is the memory of a docWrite, and of its share of a tree that is built again.
	docWriteBytes = 192
	// maxDocRuns bounds the number of runs that are merged.
	maxDocRuns = 8
	// rebuildShare is how many documents the tree may have for each write, to be built again instead of changed. Adding
	// a document at the end of a tree takes a tenth of the time of finding its place.
	rebuildShare = 8
)

func (r *docReplay) add(w docWrite) {
	if w.expiresMs > 0 {
		r.dueMs = min(r.dueMs, w.expiresMs)
	}
	w.at = len(r.pending)
	r.bytes += int64(max(len(w.key), len(w.doc))) + docWriteBytes
	if r.pending = append(r.pending, w); len(r.pending) == docRunWrites {
		r.flush()
	}
	if len(r.runs) == maxDocRuns || r.bytes > r.maxBytes {
		r.settle()
	}
}

// flush begins to sort the pending writes by key, those of the same key as they were made.
func (r *docReplay) flush() {
	run := r.pending
	r.pending, r.runs = nil, append(r.runs, &run)
	r.sorting.Go(func() {
		slices.SortFunc(run, func(a, b docWrite) int { return cmp.Or(strings.Compare(a.key, b.key), a.at-b.at) })
	})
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
	old, set := newMap[storedDoc](), s.docs.Set
	if writes*rebuildShare > s.docs.Len() {
		old, s.docs = s.docs, old
		set, s.docSweep.inserted = s.docs.Load, true
	}
	kept := old.(*btree.Map[string, storedDoc]).Iter()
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
	r.runs, r.bytes = nil, 0
	s.docSweep.step(s.docs, s.docBytes)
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
