package blocks

import (
	"bytes"
	"slices"

	"leat/operators/internal/entry"
)

// Queue reads a list in the order of its keys, and adds runs to it. Records that have been taken stay in the list
// until Release. Keys and values that a Queue returns must not be changed, and stay valid for ever.
//
// A Queue has nothing that has to be saved: a new one continues after the last record that has been released. Only one
// Queue may change a list at a time.
//
// Invariant: the blocks whose members are less than from are in open or in spent, or have been removed.
type Queue struct {
	lists Lists
	list  []byte

	open  []*cursor // a heap of the blocks with records that have not been taken
	spent []*cursor // the blocks whose records have all been taken, in the order of their last keys
	taken []byte    // the key of the last record that has been taken; nil = none
	from  []byte
	ahead []block // the first blocks that are not less than from
	ended bool    // there are no blocks after those in ahead

	begun       bool // the position has been read
	hasPosition bool

	run block // the block that Add is filling; it has no member if there is none
}

// Queue returns a Queue at the front of a list.
func (l Lists) Queue(list []byte) *Queue { return l.QueueFrom(list, []byte{0}) }

// QueueFrom returns a Queue that leaves out the blocks which begin before a key.
func (l Lists) QueueFrom(list, key []byte) *Queue {
	return &Queue{lists: l, list: bytes.Clone(list), from: bytes.Clone(key)}
}

// begin reads the position of the list.
func (q *Queue) begin() {
	if q.begun {
		return
	}
	q.begun = true
	if !q.lists.IsEmpty() {
		q.taken, q.hasPosition = q.lists.blocks.Get(q.list, nil)
	}
}

// First returns the first record that has not been taken.
func (q *Queue) First() (key, value []byte, found bool) {
	for c := q.front(); c != nil; c = q.front() {
		if !q.isTaken(c.key) {
			return c.key, c.value, true
		}
		q.advance()
	}
	return nil, nil, false
}

func (q *Queue) isTaken(key []byte) bool { return q.taken != nil && bytes.Compare(key, q.taken) <= 0 }

// front returns the cursor with the lowest key, which may have been taken. It returns nil at the end of the list.
func (q *Queue) front() *cursor {
	for q.begin(); ; {
		if len(q.ahead) == 0 && !q.ended {
			q.readAhead()
		}
		switch {
		case len(q.ahead) > 0 && (len(q.open) == 0 || bytes.Compare(q.ahead[0].member, q.open[0].key) <= 0):
			q.openNext()
		case len(q.open) == 0:
			return nil
		default:
			return q.open[0]
		}
	}
}

// Take moves past the record that First has just returned.
func (q *Queue) Take() {
	q.taken = q.open[0].key
	q.advance()
}

// aheadBytes is how much one scan of a list reads. A scan of the disk begins with a seek, and blocks may be tiny. A key
// counts for an eighth of it at most, because the seek of a long key is all the more expensive.
const aheadBytes = 2 * blockBytes

func (q *Queue) readAhead() {
	q.ahead, q.ended = nil, true
	if q.lists.IsEmpty() {
		return
	}
	size := 0
	for member, records := range q.lists.blocks.Scan(q.list, q.from) {
		q.ahead = append(q.ahead, block{member, records})
		if size += min(len(member), aheadBytes/8) + len(records); size >= aheadBytes {
			q.ended = false
			return
		}
	}
}

// openNext adds the first block of ahead to the heap.
func (q *Queue) openNext() {
	c := newCursor(q.ahead[0])
	q.ahead[0], q.ahead = block{}, q.ahead[1:]
	q.from = append(append(q.from[:0], c.member...), 0)
	at := len(q.open)
	for q.open = append(q.open, c); at > 0 && bytes.Compare(c.key, q.open[(at-1)/2].key) < 0; at = (at - 1) / 2 {
		q.open[at] = q.open[(at-1)/2]
	}
	q.open[at] = c
}

// advance moves the first cursor of the heap to its next record.
func (q *Queue) advance() {
	c := q.open[0]
	if !c.next() {
		last := len(q.open) - 1
		q.spent, c = append(q.spent, c), q.open[last]
		q.open[last], q.open = nil, q.open[:last]
		if last == 0 {
			return
		}
	}
	at := 0
	for child := 1; child < len(q.open); at, child = child, 2*child+1 {
		if child+1 < len(q.open) && bytes.Compare(q.open[child+1].key, q.open[child].key) < 0 {
			child++
		}
		if bytes.Compare(c.key, q.open[child].key) <= 0 {
			break
		}
		q.open[at] = q.open[child]
	}
	q.open[at] = c
}

// Release removes the records that have been taken from the list.
func (q *Queue) Release() {
	if q.taken != nil {
		q.ReleaseUpTo(q.taken)
	}
}

// ReleaseUpTo removes the records up to and including key from the list. The key must be that of a record that has
// been taken, and must not be less than the last key released.
func (q *Queue) ReleaseUpTo(key []byte) {
	q.First() // it passes further copies of the last record
	n := 0
	for ; n < len(q.spent) && bytes.Compare(q.spent[n].key, key) <= 0; n++ {
		q.remove(q.spent[n].block)
	}
	q.spent = slices.Delete(q.spent, 0, n)
	isBegun := func(c *cursor) bool { return bytes.Compare(c.member, key) <= 0 }
	if slices.ContainsFunc(q.spent, isBegun) || slices.ContainsFunc(q.open, isBegun) {
		q.lists.blocks.Put(q.list, nil, key)
		q.hasPosition = true
	} else {
		q.removePosition()
	}
}

// discardedBytes is how much one call of Discard or Purge reads at most.
const discardedBytes = 1 << 20

// Discard takes and releases some of the first records, as long as their keys are obsolete. It reports whether there
// were any.
func (q *Queue) Discard(isObsolete func(key []byte) bool) (some bool) {
	size := 0
	for key, value, found := q.First(); found && size < discardedBytes && isObsolete(key); key, value, found = q.First() {
		size += len(key) + len(value)
		q.Take()
	}
	if size > 0 {
		q.Release()
	}
	return size > 0
}

// Truncate releases the records of a list up to and including a key at once, however many they are. It returns a Queue
// that replaces the previous one. The blocks of these records stay until Purge removes them.
func (l Lists) Truncate(list, key []byte) *Queue {
	l.blocks.Put(list, nil, key)
	return l.Queue(list)
}

// Unpurged returns the key of the first released record that the Queue has yet to pass. First would read all of these
// into memory, so call Purge until there is none. No record may have been taken and not released.
func (q *Queue) Unpurged() (key []byte, found bool) {
	if c := q.front(); c != nil && q.isTaken(c.key) {
		return c.key, true
	}
	return nil, false
}

// Purge passes some of the records that Unpurged reports, and removes their blocks. It reports whether there were any.
func (q *Queue) Purge() (some bool) {
	size := 0
	for c := q.front(); c != nil && q.isTaken(c.key); c = q.front() {
		if size >= discardedBytes {
			for _, c := range q.spent {
				q.remove(c.block)
			}
			q.spent = nil
			return true
		}
		size += len(c.key) + len(c.value)
		q.advance()
	}
	if size > 0 {
		q.Release()
	}
	return size > 0
}

// Pass frees the memory of the records that have been taken, but leaves them in the list. After a call of Pass, the
// Queue must only be used for reading.
func (q *Queue) Pass() {
	clear(q.spent)
	q.spent = q.spent[:0]
}

func (q *Queue) remove(b block) { q.lists.blocks.Remove(q.list, b.member, len(b.records)) }

func (q *Queue) removePosition() {
	if q.hasPosition {
		q.lists.blocks.Delete(q.list, nil)
		q.hasPosition = false
	}
}

// Settle is like Release, but leaves no record in the blocks that has been taken. It writes the rest of each open block
// again, so that the list needs no position.
func (q *Queue) Settle() {
	first, _, found := q.First()
	for _, c := range q.spent {
		q.remove(c.block)
	}
	for _, c := range q.open {
		if c.moved {
			q.remove(c.block)
		}
	}
	for _, c := range q.open {
		if c.moved {
			q.insert(c.remainder())
		}
	}
	q.removePosition()
	if found {
		q.from = append(q.from[:0], first...)
	}
	q.open, q.spent, q.taken, q.ahead, q.ended = nil, nil, nil, nil, false
}

// Add adds a record to the current run. The keys of a run ascend. Key and value are copied.
//
// A run ends with EndRun, before any other method is called. No record may have been taken and not released.
func (q *Queue) Add(key, value []byte) {
	if len(q.run.member) == 0 {
		q.run.member = append(q.run.member, key...)
	} else {
		q.run.records = entry.AppendSized(q.run.records, key)
	}
	q.run.records = entry.AppendSized(q.run.records, value)
	if len(q.run.records) >= blockBytes {
		q.EndRun()
	}
}

// EndRun stores the last records of a run.
func (q *Queue) EndRun() {
	member := q.run.member
	if len(member) == 0 {
		return
	}
	q.begin()
	if bytes.Compare(member, q.from) < 0 || q.isTaken(member) {
		q.Settle()
		if bytes.Compare(member, q.from) < 0 {
			q.from = append(q.from[:0], member...)
		}
	}
	q.insert(q.run)
	q.ahead, q.ended = nil, false
	q.run = block{member[:0], q.run.records[:0]}
	if cap(q.run.records) > 4*blockBytes {
		q.run.records = nil
	}
}

// insert adds a block to the list. If another block begins with the same record, that record is left out.
func (q *Queue) insert(b block) {
	for !q.lists.blocks.Add(q.list, b.member, b.records) {
		c := newCursor(b)
		if !c.next() {
			return
		}
		b = c.remainder()
	}
}
