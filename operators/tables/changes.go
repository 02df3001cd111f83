package tables

import (
	"encoding/binary"
	"iter"
	"slices"

	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// change stands for a row that has changed since it was last emitted.
type change struct {
	key    []byte // empty if the change has been cancelled
	before []byte // cells of the row that was emitted last; none if there was none
	row    []byte // current entry of the row, which saves a lookup; nil once the change has been flushed
}

// changes is the queue of the changes that have not been emitted, in the order of the first change of their rows. They
// are numbered from 1, and each row has the number of its last one. So the row itself tells whether it is in the queue,
// and need not be written again when it leaves it.
//
// Usually a change is emitted in the epoch in which it is made, and never gets into a space. flush moves the others
// there, see state.go. It writes their keys in chunks, so that a new row costs no entry of its own.
type changes struct {
	emitted uint64 // number of the last change that has been emitted
	first   uint64 // number of the first change of the oldest chunk; 0 if there is none
	base    uint64 // recent[i] has the number base + 1 + i. The changes up to base are emitted or in the spaces

	chunks, befores keyed.Map

	recent []change
	keys   []byte // memory of the keys in recent
	bytes  int64  // of the keys and cells in recent
	olds   int    // number of the changes in recent that have a row before
	name   []byte // buffer for a key of a space
}

const (
	// A chunk ends when it has one of these sizes.
	chunkChanges = 256
	chunkBytes   = 16 << 10

	changeBytes = 72 // memory of a change besides its texts
	// maxSpareChanges is the longest list whose memory is reused.
	maxSpareChanges = 1 << 17
)

// last returns the number of the last change.
func (q *changes) last() uint64 { return q.base + uint64(len(q.recent)) }

func (q *changes) len() int { return int(q.last() - q.emitted) }

// nameOf returns the key that a number has in the spaces. It is valid until the next call.
func (q *changes) nameOf(number uint64) []byte {
	q.name = binary.AppendUvarint(q.name[:0], number)
	return q.name
}

// add appends a change and returns its number. The key is copied; before must not change.
func (q *changes) add(key, before []byte) (number uint64) {
	from := len(q.keys)
	q.keys = append(q.keys, key...)
	q.recent = append(q.recent, change{key: q.keys[from:], before: before})
	q.bytes, q.olds = q.bytes+int64(len(key)+len(before)), q.olds+min(1, len(before))
	return q.last()
}

// extend appends n changes and returns the number of the first. The caller sets them, and adds to bytes and olds.
func (q *changes) extend(n int) (first uint64) {
	first = q.last() + 1
	if cap(q.recent) < len(q.recent)+n {
		q.recent = slices.Grow(q.recent, max(n, len(q.recent)))
	}
	q.recent = q.recent[:len(q.recent)+n]
	return first
}

// at returns a change that has not been flushed.
func (q *changes) at(number uint64) *change { return &q.recent[number-q.base-1] }

// setRow is called when the entry of a row in the queue has changed.
func (q *changes) setRow(number uint64, row []byte) {
	if number > q.base {
		q.at(number).row = row
	}
}

// cancel cancels a change. The queue must not have flushed changes.
func (q *changes) cancel(number uint64) {
	c := q.at(number)
	q.forget(c)
	for *c = (change{}); q.len() > 0 && len(q.recent[q.emitted-q.base].key) == 0; {
		q.emitted++
	}
}

// forget updates the counts for a change in recent that leaves the queue.
func (q *changes) forget(c *change) {
	q.bytes, q.olds = q.bytes-int64(len(c.key)+len(c.before)), q.olds-min(1, len(c.before))
}

// before returns the cells of the row before a change that is in the queue.
func (q *changes) before(number uint64) (cells []byte) {
	if number > q.base {
		return q.at(number).before
	}
	if q.befores.Len() > 0 {
		cells, _ = q.befores.Get(q.nameOf(number))
	}
	return cells
}

// chunk returns the number of changes in the chunk that begins with a number, and a reader of them.
func (q *changes) chunk(first uint64) (n uint64, r entry.Reader) {
	r.Src, _ = q.chunks.Get(q.nameOf(first))
	if n = r.Uvarint(); n == 0 {
		panic("tables: a chunk of the queue of changes is missing")
	}
	return n, r
}

// after returns the changes after a number, which is at least q.emitted, with their numbers. They are valid until
// remove or flush is called.
func (q *changes) after(number uint64) iter.Seq2[uint64, change] {
	return func(yield func(uint64, change) bool) {
		for at := q.first; number < q.base; {
			n, r := q.chunk(at)
			end := at + n
			for ; at < end && number+1 < end; at++ {
				c, hasBefore := change{key: r.Sized()}, r.Byte() == 1
				if at <= number {
					continue
				}
				number = at
				if hasBefore {
					c.before = q.before(at)
				}
				if !yield(at, c) {
					return
				}
			}
			at = end
		}
		for _, c := range q.recent[number-q.base:] {
			if number++; !yield(number, c) {
				return
			}
		}
	}
}

// remove removes the first changes, which after has returned.
func (q *changes) remove(first []change) {
	for i := range first {
		if q.emitted++; q.emitted > q.base {
			q.forget(&first[i])
		} else if len(first[i].before) > 0 {
			q.befores.Delete(q.nameOf(q.emitted))
		}
	}
	for q.first > 0 {
		n, _ := q.chunk(q.first)
		if q.first+n-1 > q.emitted {
			break
		}
		q.chunks.Delete(q.nameOf(q.first))
		if q.first += n; q.first > q.base {
			q.first = 0
		}
	}
	if q.len() == 0 {
		q.clearRecent()
	}
}

// flush moves the changes that are only in memory to the spaces.
func (q *changes) flush() {
	var keys, value []byte
	number := max(q.emitted, q.base)
	first := number + 1
	for _, c := range q.recent[number-q.base:] {
		number++
		keys = append(entry.AppendSized(keys, c.key), flag(len(c.before) > 0))
		if len(c.before) > 0 {
			q.befores.Insert(q.nameOf(number), c.before)
		}
		if n := number + 1 - first; n == chunkChanges || len(keys) >= chunkBytes || number == q.last() {
			value = append(binary.AppendUvarint(value[:0], n), keys...)
			q.chunks.Insert(q.nameOf(first), value)
			if q.first == 0 {
				q.first = first
			}
			first, keys = number+1, keys[:0]
		}
	}
	q.clearRecent()
}

func (q *changes) clearRecent() {
	clear(q.recent)
	q.base, q.recent, q.keys, q.bytes, q.olds = q.last(), q.recent[:0], q.keys[:0], 0, 0
	if cap(q.recent) > maxSpareChanges || cap(q.keys) > maxSpareChanges*changeBytes {
		q.recent, q.keys = nil, nil
	}
}
