package consolidation

import (
	"bytes"
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/rows"
)

// change has the row of an identity that was emitted last, and its current one. Cells are empty for no row.
type change struct {
	key, before, after []byte
	owner              int
}

// queue has the changes that have not been emitted, one for each identity, in the order of their first rows.
//
// Usually a change is emitted in the epoch in which it is made, and never gets into a space. flush moves the others
// there, see state.go. Those come before the ones that are only in memory.
type queue struct {
	stored, chunks keyed.Map
	firstChunk     uint64 // number of the oldest chunk
	nextChunk      uint64 // number that the next one gets
	skipped        int    // keys of the oldest chunk whose changes have been emitted
	value          []byte // buffer

	workers dataflow.Workers
	parts   []part  // by owner
	order   []uint8 // for each recent change, its owner
	head    int     // the changes in order before this one have been emitted
}

// part has the recent changes of one owner.
type part struct {
	recent       []recentChange
	head, listed int        // the changes before head have been emitted; listed is the cursor of eachRecent
	index        rows.Index // of recent, by the hash of the key
	text         []byte     // keys and cells of recent; it is only appended to
	cells, value []byte     // buffers
	_            [64]byte   // keeps the parts in different cache lines
}

// recentChange is a change whose parts are in part.text.
type recentChange struct{ key, before, after span }

type span struct{ from, to int }

// recentBytes is the memory of a recent change besides its text, with its place in the index.
const recentBytes = int64(unsafe.Sizeof(recentChange{})) + 16

// maxSpareBytes is the largest memory for recent changes that is reused.
const maxSpareBytes = 8 << 20

func (q *queue) hasStored() bool { return q.firstChunk < q.nextChunk }

func (q *queue) isEmpty() bool { return !q.hasStored() && q.head == len(q.order) }

func (q *queue) ownerOf(key []byte) int { return dataflow.OwnerOf(codecs.KeyHash(key), len(q.parts)) }

// eachOwner calls task for all owners at the same time. Together they handle so many changes.
func (q *queue) eachOwner(changes int, task func(owner int) error) error {
	return q.workers.Each(len(q.parts), changes, func(owner int) (err error) {
		defer keyed.Recover(&err)
		return task(owner)
	})
}

func (p *part) keep(text []byte) span {
	p.text = append(p.text, text...)
	return span{len(p.text) - len(text), len(p.text)}
}

func (p *part) at(s span) []byte { return p.text[s.from:s.to] }

// note records that the row of a key is added or retracted. It copies the key and the cells. If it returns true, the
// caller has to add the owner to q.order.
func (q *queue) note(p *part, keyHash uint64, key, cells []byte, retracted bool) (isNew bool) {
	after := cells
	if retracted {
		after = nil
	}
	hash := uint32(keyHash >> 32) // the low bits are alike for all keys of an owner
	waits := func(i uint32) bool { return int(i) >= p.head && bytes.Equal(p.at(p.recent[i].key), key) }
	if i, found := p.index.Find(hash, waits); found {
		p.recent[i].after = p.keep(after)
		return false
	}
	if q.hasStored() && q.updateStored(p, key, after) {
		return false
	}
	c := recentChange{key: p.keep(key), after: p.keep(after)}
	if retracted {
		c.before = p.keep(cells)
	}
	p.index.Add(hash, uint32(len(p.recent)))
	p.recent = append(p.recent, c)
	return true
}

// eachRecent yields the recent changes that have not been emitted, in their order.
func (q *queue) eachRecent(yield func(change) bool) {
	for i := range q.parts {
		q.parts[i].listed = q.parts[i].head
	}
	for _, owner := range q.order[q.head:] {
		p := &q.parts[owner]
		r := &p.recent[p.listed]
		p.listed++
		if !yield(change{p.at(r.key), p.at(r.before), p.at(r.after), int(owner)}) {
			return
		}
	}
}

// first appends the first changes to an empty list, as many as fit in a batch. They are valid until the next call of
// note.
func (q *queue) first(list []change) []change {
	if q.hasStored() {
		return q.firstStored(list)
	}
	size := 0
	for c := range q.eachRecent {
		if list, size = append(list, c), size+len(c.before)+len(c.after); len(list) == maxChanges || size >= maxBytes {
			break
		}
	}
	return list
}

// remove removes some changes from the beginning of what first has returned.
func (q *queue) remove(list []change) error {
	if q.hasStored() {
		return q.removeStored(list)
	}
	for i := range list {
		q.parts[list[i].owner].head++
	}
	if q.head += len(list); q.head == len(q.order) {
		q.clearRecent()
	}
	return nil
}

func (q *queue) clearRecent() {
	var spare int64
	for i := range q.parts {
		p := &q.parts[i]
		p.index.Clear()
		p.recent, p.head, p.text = p.recent[:0], 0, p.text[:0]
		spare += int64(cap(p.text)) + int64(cap(p.recent))*recentBytes
	}
	q.order, q.head = q.order[:0], 0
	if spare > maxSpareBytes {
		q.release()
	}
}

// release frees the memory for recent changes, of which there must be none.
func (q *queue) release() {
	clear(q.parts)
	q.order = nil
}

// memory returns the size of the recent changes.
func (q *queue) memory() int64 {
	bytes := int64(len(q.order)) * recentBytes
	for i := range q.parts {
		bytes += int64(len(q.parts[i].text))
	}
	return bytes
}
