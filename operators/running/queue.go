package running

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"leat/dataflow"
	"leat/internal/headroom"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// timer is a pair of a time and a group key. The key never changes.
type timer struct {
	t   dataflow.Time
	key []byte
}

// timerBytes is the approximate memory of a timer besides its key.
const timerBytes = 8

func (x *timer) compare(y *timer) int {
	if x.t != y.t {
		return cmp.Compare(x.t, y.t)
	}
	return bytes.Compare(x.key, y.key)
}

// run is a sorted list of timers. rest has, for each timer after the first, the uvarint distance to the time before it,
// and the key after its length.
type run struct {
	timer
	rest []byte
}

func appendTimer(rest []byte, distance dataflow.Time, key []byte) []byte {
	return entry.AppendSized(binary.AppendUvarint(rest, uint64(distance)), key)
}

// next moves to the second timer, and returns false if there is none.
func (x *run) next() bool {
	if len(x.rest) == 0 {
		return false
	}
	r := entry.Reader{Src: x.rest}
	x.t += dataflow.Time(r.Uvarint())
	x.key = r.Sized()
	x.rest = r.Src
	return !r.Bad
}

// newTimers collects the timers that one owner sets, and sorts them into runs.
type newTimers struct {
	list  []newTimer
	keys  []byte
	runs  []run
	first dataflow.Time // of all in list and runs, if bytes is not 0
	bytes int           // of all in list and runs, see timerBytes
}

type newTimer struct {
	t        dataflow.Time
	prefix   uint64 // of the key
	from, to uint32 // the key in newTimers.keys
}

// maxRunBytes is the size of the keys at which a run ends.
const maxRunBytes = 64 << 20

// add adds a timer, which may exist already. The key is copied.
func (n *newTimers) add(t dataflow.Time, key []byte) {
	if n.bytes == 0 || t < n.first {
		n.first = t
	}
	n.list = append(n.list, newTimer{t, grouping.KeyPrefix(key), uint32(len(n.keys)), uint32(len(n.keys) + len(key))})
	n.keys, n.bytes = append(headroom.Grow(n.keys, len(key)), key...), n.bytes+len(key)+timerBytes
	if len(n.keys) > maxRunBytes {
		n.seal()
	}
}

// isDue reports whether a timer is at w or before.
func (n *newTimers) isDue(w dataflow.Time) bool { return n.bytes > 0 && n.first <= w }

// seal makes a run of the list.
func (n *newTimers) seal() {
	if len(n.list) == 0 {
		return
	}
	slices.SortFunc(n.list, func(x, y newTimer) int {
		switch {
		case x.t != y.t:
			return cmp.Compare(x.t, y.t)
		case x.prefix != y.prefix:
			return cmp.Compare(x.prefix, y.prefix)
		}
		return bytes.Compare(n.keys[x.from:x.to], n.keys[y.from:y.to])
	})
	r := run{timer: timer{t: n.list[0].t}, rest: headroom.Make[byte](len(n.keys) + 4*len(n.list))}
	last := r.t
	for _, x := range n.list {
		r.rest, last = appendTimer(r.rest, x.t-last, n.keys[x.from:x.to]), x.t
	}
	r.next()
	n.runs, n.list, n.keys = append(n.runs, r), n.list[:0], n.keys[:0]
	if cap(n.keys) > maxQueuedBytes {
		n.list, n.keys = nil, nil
	}
}

// moveTo moves the timers to a queue.
func (n *newTimers) moveTo(q *queue) {
	n.seal()
	for _, r := range n.runs {
		q.push(r)
	}
	clear(n.runs)
	q.bytes, n.runs, n.bytes = q.bytes+n.bytes, n.runs[:0], 0
}

// queue merges runs. The zero value is empty.
type queue struct {
	heap  []run // by their first timers
	bytes int   // of the timers, see timerBytes; it does not depend on how they are divided into runs
}

// push adds a run. The caller adds its bytes.
func (q *queue) push(r run) {
	i := len(q.heap)
	for q.heap = append(q.heap, r); i > 0 && r.compare(&q.heap[(i-1)/2].timer) < 0; i = (i - 1) / 2 {
		q.heap[i] = q.heap[(i-1)/2]
	}
	q.heap[i] = r
}

// pop removes the first timer and those that are equal to it. The queue must not be empty.
func (q *queue) pop() timer {
	first := q.heap[0].timer
	for q.advance(); len(q.heap) > 0 && q.heap[0].compare(&first) == 0; {
		q.advance()
	}
	return first
}

func (q *queue) advance() {
	q.bytes -= len(q.heap[0].key) + timerBytes
	if !q.heap[0].next() {
		last := len(q.heap) - 1
		q.heap[0], q.heap[last] = q.heap[last], run{}
		q.heap = q.heap[:last]
	}
	for i, child := 0, 1; child < len(q.heap); i, child = child, 2*child+1 {
		if child+1 < len(q.heap) && q.heap[child+1].compare(&q.heap[child].timer) < 0 {
			child++
		}
		if q.heap[i].compare(&q.heap[child].timer) <= 0 {
			return
		}
		q.heap[i], q.heap[child] = q.heap[child], q.heap[i]
	}
}
