package tablejoin

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/joins"
)

// row is a row of a side. The zero value stands for none.
type row struct {
	id    []byte // its key in the table of the side; empty if that is not known
	key   []byte // its join key; empty if it matches nothing
	cells []byte // the columns that joined rows need, as package entry writes them; not nil
	rank  []byte // see ranks.go; empty if it has none
}

// encoded is a row as its id and its join key, each after its size, and its cells. nil stands for none.
type encoded []byte

func (e encoded) row() (r row) {
	if e != nil {
		r.id, e = keyed.Cut(e)
		r.key, r.cells = keyed.Cut(e)
	}
	return r
}

// change replaces a row of a side by another one with the same join key. Either may be none.
type change struct {
	side     int
	key      []byte
	old, new row
	ranking  *ranking // nil unless the rows of its key have ranks
}

// queued is a change in the queue.
type queued struct {
	side     int
	old, new encoded
	group    byte // the key group of their join key; it is not used with one worker
	keyed    bool // that key is not empty
}

// queuedBytes is the memory of a queued change besides its rows.
const queuedBytes = 64

func (q *queued) size() int64 { return int64(len(q.old) + len(q.new)) }

func (q *queued) owner(owners int) int { return dataflow.OwnerOf(uint64(q.group), owners) }

// key returns the join key of the rows.
func (q *queued) key() []byte {
	if q.new != nil {
		return q.new.row().key
	}
	return q.old.row().key
}

func (q *queued) change() change {
	c := change{side: q.side, old: q.old.row(), new: q.new.row()}
	c.key = c.new.key
	if q.new == nil {
		c.key = c.old.key
	}
	return c
}

// queue has the changes that have not been joined completely. It is short, see Join.Backlogged.
type queue struct {
	backlog
	changes []queued
	memory  []queued // changes is a part of it, and the rest is zero
	olds    int      // number of those that have an old row
	bySide  [2]int   // numbers of the changes
	bytes   int64    // of their rows
	unsaved int64    // the part of bytes that Join.pending does not have
	// The sequence numbers of the first changes for which Join.prefetch has not prepared the disk and the memory.
	fetched, prefetched uint64
}

// push adds a change.
func (q *queue) push(c queued) {
	if n := len(q.changes); n == cap(q.changes) {
		if 2*n >= len(q.memory) {
			q.memory = make([]queued, max(8, 3*n))
		}
		copy(q.memory, q.changes)
		clear(q.changes)
		q.changes = q.memory[:n]
	}
	q.changes, q.bytes, q.unsaved = append(q.changes, c), q.bytes+c.size(), q.unsaved+c.size()
	q.olds += min(1, len(c.old))
	q.bySide[c.side]++
}

// restoreChange adds a change that has been stored to the queue.
func (j *Join) restoreChange(c queued) {
	key := c.key()
	c.group, c.keyed = byte(codecs.KeyHash(key)), len(key) > 0
	j.queue.push(c)
	if c.old != nil && (len(j.queue.changes) > 1 || !j.at.begun) {
		j.sides[c.side].hold(c.old.row())
	}
}

// prefetch prepares both sides for the first changes of the queue, unless it has done so for the first one.
func (j *Join) prefetch() {
	q := &j.queue
	if q.first >= q.fetched {
		n := min(len(q.changes), keyed.FetchedKeys)
		q.fetched = q.first + uint64(n)
		j.fetch(n, func(i int) *queued { return &q.changes[i] })
	}
	if q.first < q.prefetched {
		return
	}
	next := q.changes[:min(len(q.changes), keyed.PrefetchedKeys)]
	q.prefetched = q.first + uint64(len(next))
	for side := range j.sides {
		j.sides[side].scope.Prefetch(func(yield func([]byte) bool) {
			for i := range next {
				if !yield(next[i].key()) {
					return
				}
			}
		})
	}
}

// fetch reads from the disk what the next n changes will look up by their keys: their partners, and the row that they
// replace on a unique side. A semi or an anti join seldom needs all partners, so it fetches only unique ones.
func (j *joiner) fetch(n int, change func(int) *queued) {
	for side := range j.sides {
		s := &j.sides[side]
		s.scope.Fetch(func(yield func([]byte) bool) {
			for i := range min(n, keyed.FetchedKeys) {
				c := change(i)
				wanted := s.unique || j.Existence == joins.Pairs
				if int(c.side) == side {
					wanted = s.unique && c.old != nil
				}
				if wanted && len(c.key()) > 0 && !yield(c.key()) {
					return
				}
			}
		})
	}
}

// pop removes the first n changes from the queue.
func (j *Join) pop(n int) {
	q := &j.queue
	for i := range n {
		c := &q.changes[i]
		q.bytes -= c.size()
		if q.first+uint64(i) >= q.saved {
			q.unsaved -= c.size()
		}
		q.olds -= min(1, len(c.old))
		q.bySide[c.side]--
	}
	q.advance(changeEntry, n, func(key []byte, i int) { j.pending.Remove(key, q.changes[i].savedBytes()) })
	clear(q.changes[:n])
	if q.changes = q.changes[n:]; len(q.changes) == 0 {
		q.changes = q.memory[:0]
	}
}
