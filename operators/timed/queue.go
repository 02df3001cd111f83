package timed

import (
	"bytes"
	"encoding/binary"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The state of a Filter is in three spaces. The first two are Multimaps with the empty key alone:
//
//	waiting  member: from, until, id   value: count, cells   a row that has not entered yet
//	passing  member: until, id         value: count, cells   a row that has entered, and will leave
//	numbered key: empty                value: uvarint        the number of rows that a stream has had
//
// Times and cells are as package entry writes them, and count is a uvarint. The id of a stream's row is its number, 8
// bytes, big endian, and its count is 1. The id of a table's row is the first 16 bytes of the SHA-256 of its cells, and
// count is the number of equal rows. In place of its cells, a table's row may have a reference, see table.go.

const timeBytes = 8

// queue has rows in the order of the times at which they are due.
type queue struct {
	*keyed.Multimap
	head  []byte // no member is less, see keyed.Multimap.Scan
	value []byte // buffer
}

// queued is an entry of a queue.
type queued struct {
	member, cells []byte
	count         int
}

func (e *queued) due() dataflow.Time { return entry.ReadTime(e.member) }

func readQueued(member, value []byte) queued {
	count, n := binary.Uvarint(value)
	return queued{member: member, cells: value[n:], count: int(count)}
}

// count returns how many rows a member stands for.
func (q *queue) count(member []byte) int {
	if q.Len() == 0 {
		return 0
	}
	value, _ := q.Get(nil, member)
	count, _ := binary.Uvarint(value)
	return int(count)
}

// add adds to the count of an entry, which may be 0 before or afterwards.
func (q *queue) add(e queued, more int) {
	if e.count+more == 0 {
		q.Delete(nil, e.member)
		return
	}
	q.value = append(binary.AppendUvarint(q.value[:0], uint64(e.count+more)), e.cells...)
	if e.count > 0 {
		q.Put(nil, e.member, q.value)
		return
	}
	q.Insert(nil, e.member, q.value)
	if bytes.Compare(e.member, q.head) < 0 {
		q.head = append(q.head[:0], e.member...)
	}
}

// first appends the first entries for which wanted holds, up to a limit on their rows and bytes. The last of them may
// exceed the limits.
func (q *queue) first(list []queued, rows int, wanted func(*queued) bool) []queued {
	if q.Len() == 0 {
		return list
	}
	size, seen := 0, false
	for member, value := range q.Scan(nil, q.head) {
		if !seen {
			q.head, seen = append(q.head[:0], member...), true
		}
		list = append(list, readQueued(member, value))
		e := &list[len(list)-1]
		if !wanted(e) {
			return list[:len(list)-1]
		}
		if rows, size = rows-e.count, size+len(value); rows <= 0 || size >= maxBytes {
			break
		}
	}
	return list
}

// due returns the time of the first entry, MaxTime if there is none.
func (q *queue) due() dataflow.Time {
	due := dataflow.MaxTime
	q.first(nil, 1, func(e *queued) bool {
		due = e.due()
		return false
	})
	return due
}
