package netting

import (
	"bytes"
	"hash/maphash"
	"unsafe"

	"leat/dataflow/keyed"
	"leat/dataflow/rows"
)

// change has the row of an identity that was emitted last, and its current one. Cells are empty for no row.
type change struct{ key, before, after []byte }

// queue has the changes that have not been emitted, one for each identity, in the order of their first rows.
//
// Usually a change is emitted in the epoch in which it is made, and never gets into a space. flush moves the others
// there, see state.go. Those come before the ones that are only in memory.
type queue struct {
	stored, chunks keyed.Map
	firstChunk     uint64 // number of the oldest chunk
	nextChunk      uint64 // number that the next one gets
	skipped        int    // keys of the oldest chunk whose changes have been emitted

	recent []recentChange
	head   int        // the changes in recent before this one have been emitted
	index  rows.Index // of recent, by the hash of the key
	text   []byte     // keys and cells of recent; it is only appended to
	value  []byte     // buffer
}

// recentChange is a change whose parts are in queue.text.
type recentChange struct{ key, before, after span }

type span struct{ from, to int }

// recentBytes is the memory of a recent change besides its text, with its place in the index.
const recentBytes = int64(unsafe.Sizeof(recentChange{})) + 16

// maxSpareBytes is the largest memory for recent changes that is reused.
const maxSpareBytes = 8 << 20

var seed = maphash.MakeSeed()

func (q *queue) hasStored() bool { return q.firstChunk < q.nextChunk }

func (q *queue) isEmpty() bool { return !q.hasStored() && q.head == len(q.recent) }

func (q *queue) keep(text []byte) span {
	q.text = append(q.text, text...)
	return span{len(q.text) - len(text), len(q.text)}
}

func (q *queue) at(s span) []byte { return q.text[s.from:s.to] }

// note records that the row of a key is added or taken back. Both arguments are copied.
func (q *queue) note(key, cells []byte, takenBack bool) {
	after := cells
	if takenBack {
		after = nil
	}
	hash := uint32(maphash.Bytes(seed, key))
	waits := func(i uint32) bool { return int(i) >= q.head && bytes.Equal(q.at(q.recent[i].key), key) }
	if i, found := q.index.Find(hash, waits); found {
		q.recent[i].after = q.keep(after)
		return
	}
	if q.hasStored() && q.updateStored(key, after) {
		return
	}
	c := recentChange{key: q.keep(key), after: q.keep(after)}
	if takenBack {
		c.before = q.keep(cells)
	}
	q.index.Add(hash, uint32(len(q.recent)))
	q.recent = append(q.recent, c)
}

// first appends the first changes to an empty list, as many as fit in a batch. They are valid until the next call of
// note.
func (q *queue) first(list []change) []change {
	if q.hasStored() {
		return q.firstStored(list)
	}
	for i, size := q.head, 0; i < len(q.recent) && len(list) < maxChanges && size < maxBytes; i++ {
		r := &q.recent[i]
		c := change{q.at(r.key), q.at(r.before), q.at(r.after)}
		list, size = append(list, c), size+len(c.before)+len(c.after)
	}
	return list
}

// remove removes some changes from the beginning of what first has returned.
func (q *queue) remove(list []change) {
	if q.hasStored() {
		q.removeStored(list)
	} else if q.head += len(list); q.head == len(q.recent) {
		q.clearRecent()
	}
}

func (q *queue) clearRecent() {
	q.index.Clear()
	q.recent, q.head, q.text = q.recent[:0], 0, q.text[:0]
	if int64(cap(q.text))+int64(cap(q.recent))*recentBytes > maxSpareBytes {
		q.release()
	}
}

// release frees the memory for recent changes, of which there must be none.
func (q *queue) release() { q.recent, q.text, q.index = nil, nil, rows.Index{} }

// memory returns the size of the recent changes.
func (q *queue) memory() int64 { return int64(len(q.text)) + int64(len(q.recent))*recentBytes }
