package running

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"unsafe"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// timers is a set of pairs of a time and a group key, which are taken in ascending order.
//
// New timers are in a heap. flush sorts them and stores them in blocks, so that a timer costs no entry of its own. The
// blocks are the members of the empty key of a Multimap:
//
//	member  the first timer of the block: its time, see entry.AppendTime, and its key
//	value   for each further timer the uvarint distance to the time before it, and the key after its length
//
// The ranges of blocks may overlap. A block moves to the heap when its first timer is the first of all. What is left of
// such blocks is merged by the next flush.
type timers struct {
	blocks *keyed.Multimap
	from   []byte // no member is less; nil = unknown
	known  bool   // from is the first member
	rest   []byte // its value, if known

	// owners has an entry for each key. It is prefetched when the timers of a block are about to fire.
	owners *keyed.Map

	heap []timer
	keys []byte // of the timers that have been in the heap since the last flush

	member, value []byte // buffers
}

// timer is an element of timers.heap.
type timer struct {
	t        dataflow.Time
	prefix   uint64 // of the key
	from, to uint32 // the key in timers.keys
}

const (
	timerBytes = int(unsafe.Sizeof(timer{}))
	// timerBlockBytes is the size at which a block ends. An epoch in which one timer fires writes that much.
	timerBlockBytes = 1 << 10
	// maxHeapBytes is the memory at which the heap is flushed.
	maxHeapBytes = 512 << 10
)

func (q *timers) isEmpty() bool { return len(q.heap) == 0 && q.blocks.Len() == 0 }

// bytes returns the memory of the heap without its spare capacity.
func (q *timers) bytes() int { return len(q.heap)*timerBytes + len(q.keys) }

func (q *timers) key(x *timer) []byte { return q.keys[x.from:x.to] }

func (q *timers) compare(x, y *timer) int {
	switch {
	case x.t != y.t:
		return cmp.Compare(x.t, y.t)
	case x.prefix != y.prefix:
		return cmp.Compare(x.prefix, y.prefix)
	}
	return bytes.Compare(q.key(x), q.key(y))
}

// add adds a timer, which the set may have already.
func (q *timers) add(t dataflow.Time, key []byte) {
	if q.push(t, key); q.bytes() > maxHeapBytes {
		q.flush()
	}
}

// take removes the first timer if it is at w or before. The key is valid until the next call of a method, and may be
// passed to add.
func (q *timers) take(w dataflow.Time) (t dataflow.Time, key []byte, found bool) {
	if q.bytes() > maxHeapBytes {
		q.flush()
	}
	if q.beginsInBlock(w) {
		q.unpack()
	}
	if len(q.heap) == 0 || q.heap[0].t > w {
		return 0, nil, false
	}
	first := q.heap[0]
	for q.pop(); len(q.heap) > 0 && q.compare(&q.heap[0], &first) == 0; {
		q.pop()
	}
	return first.t, q.key(&first), true
}

// isDue reports whether a timer is at w or before.
func (q *timers) isDue(w dataflow.Time) bool {
	return len(q.heap) > 0 && q.heap[0].t <= w || q.beginsInBlock(w)
}

// beginsInBlock reports whether a block has the first timer, and that is at w or before.
func (q *timers) beginsInBlock(w dataflow.Time) bool {
	if !q.known && q.blocks.Len() > 0 {
		q.findFirstBlock()
	}
	if !q.known {
		return false
	}
	switch t := entry.ReadTime(q.from); {
	case t > w:
		return false
	case len(q.heap) == 0:
		return true
	case t != q.heap[0].t:
		return t < q.heap[0].t
	}
	return bytes.Compare(q.from[8:], q.key(&q.heap[0])) <= 0
}

func (q *timers) findFirstBlock() {
	for member, value := range q.blocks.Scan(nil, q.from) {
		q.from, q.rest, q.known = member, value, true
		break
	}
}

// unpack moves the first block to the heap.
func (q *timers) unpack() {
	t := entry.ReadTime(q.from)
	q.push(t, q.from[8:])
	for r := (entry.Reader{Src: q.rest}); len(r.Src) > 0 && !r.Bad; {
		t += dataflow.Time(r.Uvarint())
		q.push(t, r.Sized())
	}
	q.owners.Prefetch(func(yield func([]byte) bool) {
		for r := (entry.Reader{Src: q.rest}); len(r.Src) > 0 && !r.Bad; {
			if r.Uvarint(); !yield(r.Sized()) {
				return
			}
		}
	})
	q.blocks.Delete(nil, q.from)
	q.known, q.rest = false, nil
}

// flush moves the timers of the heap to new blocks.
func (q *timers) flush() {
	slices.SortFunc(q.heap, func(x, y timer) int { return q.compare(&x, &y) })
	for rest := q.heap; len(rest) > 0; {
		q.member = append(entry.AppendTime(q.member[:0], rest[0].t), q.key(&rest[0])...)
		if _, stored := q.blocks.Get(nil, q.member); stored {
			rest = rest[1:]
			continue
		}
		n := 1
		for q.value = q.value[:0]; n < len(rest) && len(q.value) < timerBlockBytes; n++ {
			q.value = entry.AppendSized(binary.AppendUvarint(q.value, uint64(rest[n].t-rest[n-1].t)), q.key(&rest[n]))
		}
		if q.blocks.Insert(nil, q.member, q.value); bytes.Compare(q.member, q.from) < 0 {
			q.from, q.known = bytes.Clone(q.member), false
		}
		rest = rest[n:]
	}
	q.heap, q.keys = q.heap[:0], q.keys[:0]
}

// release frees the memory of the heap. It has to follow a flush.
func (q *timers) release() { q.heap, q.keys = nil, nil }

// push and pop are written out, because container/heap would allocate each timer.

func (q *timers) push(t dataflow.Time, key []byte) {
	x := timer{t, grouping.KeyPrefix(key), uint32(len(q.keys)), uint32(len(q.keys) + len(key))}
	q.keys, q.heap = append(q.keys, key...), append(q.heap, x)
	q.raise(len(q.heap)-1, x)
}

// raise puts a timer in the free place i of the heap, or above it.
func (q *timers) raise(i int, x timer) {
	for ; i > 0 && q.compare(&x, &q.heap[(i-1)/2]) < 0; i = (i - 1) / 2 {
		q.heap[i] = q.heap[(i-1)/2]
	}
	q.heap[i] = x
}

// pop removes the first timer of the heap. The last one, which has to fill the gap, usually belongs at the bottom. So
// the gap is moved there first, which takes one comparison at each level.
func (q *timers) pop() {
	last, i := len(q.heap)-1, 0
	for child := 1; child < last; i, child = child, 2*child+1 {
		if child+1 < last && q.compare(&q.heap[child+1], &q.heap[child]) < 0 {
			child++
		}
		q.heap[i] = q.heap[child]
	}
	q.raise(i, q.heap[last])
	q.heap = q.heap[:last]
}
