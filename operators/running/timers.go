package running

import (
	"bytes"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// timers is a set of timers, which are taken in ascending order. It has those of all owners.
//
// New timers are in the queue. flush stores them in blocks, so that a timer costs no entry of its own. The blocks are
// the members of the empty key of a Multimap:
//
//	member  the first timer of the block: its time, see entry.AppendTime, and its key
//	value   the further timers, as in run.rest
//
// The ranges of blocks may overlap. A block moves to the queue when its first timer is the first of all. What is left
// of such blocks is merged by the next flush.
type timers struct {
	queue
	blocks *keyed.Multimap
	from   []byte // no member is less; nil = unknown
	known  bool   // from is the first member
	rest   []byte // its value, if known

	member, value []byte // buffers
}

const (
	// timerBlockBytes is the size at which a block ends. An epoch in which one timer fires writes that much.
	timerBlockBytes = 1 << 10
	// maxQueuedBytes is the size at which trim flushes the queue.
	maxQueuedBytes = 512 << 10
)

func (q *timers) isEmpty() bool { return len(q.heap) == 0 && q.blocks.Len() == 0 }

// take removes the first timer if it is at w or before.
func (q *timers) take(w dataflow.Time) (first timer, found bool) {
	if q.beginsInBlock(w) {
		q.unpack()
	}
	if len(q.heap) == 0 || q.heap[0].t > w {
		return timer{}, false
	}
	return q.pop(), true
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
	return bytes.Compare(q.from[8:], q.heap[0].key) <= 0
}

func (q *timers) findFirstBlock() {
	for member, value := range q.blocks.Scan(nil, q.from) {
		q.from, q.rest, q.known = member, value, true
		break
	}
}

// unpack moves the first block to the queue.
func (q *timers) unpack() {
	r := run{timer{entry.ReadTime(q.from), q.from[8:]}, q.rest}
	q.push(r)
	for more := true; more; more = r.next() {
		q.bytes += len(r.key) + timerBytes
	}
	q.blocks.Delete(nil, q.from)
	q.known, q.rest = false, nil
}

// trim flushes the queue if it is large.
func (q *timers) trim() {
	if q.bytes > maxQueuedBytes {
		q.flush()
	}
}

// flush moves the timers of the queue to new blocks.
func (q *timers) flush() {
	for len(q.heap) > 0 {
		last := q.pop()
		q.member = append(entry.AppendTime(q.member[:0], last.t), last.key...)
		if _, stored := q.blocks.Get(nil, q.member); stored {
			continue
		}
		for q.value = q.value[:0]; len(q.heap) > 0 && len(q.value) < timerBlockBytes; {
			next := q.pop()
			q.value, last = appendTimer(q.value, next.t-last.t, next.key), next
		}
		q.blocks.Insert(nil, q.member, q.value)
		if bytes.Compare(q.member, q.from) < 0 {
			q.from, q.known = bytes.Clone(q.member), false
		}
	}
}

// firstTime returns the time of the first timer, MaxTime if there is none.
func (q *timers) firstTime() dataflow.Time {
	switch {
	case q.beginsInBlock(dataflow.MaxTime):
		return entry.ReadTime(q.from)
	case len(q.heap) > 0:
		return q.heap[0].t
	}
	return dataflow.MaxTime
}
