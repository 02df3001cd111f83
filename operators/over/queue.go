package over

import (
	"bytes"

	"leat/dataflow/keyed"
)

// queue has sorted members under the empty key, which are removed from the front.
type queue struct {
	*keyed.Multimap
	from []byte // no member is before it, so that a scan need not pass over the deleted ones on disk
}

type queued struct{ member, value []byte }

func newQueue() queue { return queue{Multimap: keyed.NewMultimap()} }

func (q *queue) put(member, value []byte) {
	if q.Len() == 0 || bytes.Compare(member, q.from) < 0 {
		q.from = append(q.from[:0], member...)
	}
	q.Put(nil, member, value)
}

// first returns the first entries, as many as amount to some work. Unless end is nil, they are all before it.
func (q *queue) first(work int, end []byte) (list []queued) {
	if q.Len() == 0 {
		return nil
	}
	for member, value := range q.Scan(nil, q.from) {
		if end != nil && bytes.Compare(member, end) >= 0 {
			break
		}
		list = append(list, queued{member, value})
		if work -= workOf(len(member) + len(value)); work <= 0 || int64(len(list)) == q.Len() {
			break
		}
	}
	return list
}

// remove removes the first entry.
func (q *queue) remove(e queued) {
	q.Remove(nil, e.member, len(e.value))
	q.from = append(q.from[:0], e.member...)
}
