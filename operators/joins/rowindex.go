package joins

import (
	"encoding/binary"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
)

// rowIndex keeps rows in the keyed store until they expire, and finds them by their side, key and time.
//
//	rows           a Multimap
//	    key        the side, u8, and the join key
//	    member     the rank
//	    value      see settings.appendStored
//	lists 'l' 'r'  the same rows, by side
//	    key        the rank
//	    value      the length of the value in rows, a uvarint, and the key there
//
// Rows are removed from the front of the lists, so those of keys that get no more rows are removed too.
type rowIndex struct {
	*settings
	rows     *keyed.Multimap
	expiring [2]*blocks.Queue

	name, rank, value []byte // buffers
}

func newRowIndex(s *settings, lists blocks.Lists) *rowIndex {
	return &rowIndex{
		settings: s, rows: keyed.NewMultimap(),
		expiring: [2]*blocks.Queue{lists.Queue([]byte{'l'}), lists.Queue([]byte{'r'})},
	}
}

// nameOf returns the key in x.rows for a side and a join key. It is valid until the next call.
func (x *rowIndex) nameOf(side int, key []byte) []byte {
	x.name = append(append(x.name[:0], byte(side)), key...)
	return x.name
}

// insert adds a new row. The ranks of the rows have to ascend until endRun, which has to be called before expire and
// before the next snapshot.
func (x *rowIndex) insert(r *rowView) {
	name := x.nameOf(r.lane.side, r.key)
	x.rank, x.value = r.appendRank(x.rank[:0]), x.appendStored(x.value[:0], r)
	x.rows.Insert(name, x.rank, x.value)
	x.value = append(binary.AppendUvarint(x.value[:0], uint64(len(x.value))), name...)
	x.expiring[r.lane.side].Add(x.rank, x.value)
}

func (x *rowIndex) endRun() {
	for _, q := range x.expiring {
		q.EndRun()
	}
}

// fetchPartners reads the first partners of some rows from the disk.
func (x *rowIndex) fetchPartners(rows []rowView) {
	x.rows.Fetch(func(yield func([]byte) bool) {
		for i := range rows {
			if r := &rows[i]; len(r.key) > 0 && !yield(x.nameOf(1-r.lane.side, r.key)) {
				return
			}
		}
	})
}

// scan calls visit for the rows of a side and key in the order of their ranks, until it returns false. from is the
// lowest rank or a prefix of it, and to the highest time. visit must not use the index. The cells keep memory of the
// store alive, so they should be copied before the step ends.
func (x *rowIndex) scan(side int, key, from []byte, to dataflow.Time, visit func(rowView) bool) {
	for rank, stored := range x.rows.Scan(x.nameOf(side, key), from) {
		r := x.readRank(rank)
		r.key = key
		x.readStored(&r, stored)
		if r.t > to || !visit(r) {
			return
		}
	}
}

// mark marks a row of the index, which must have its cells. It never reads the disk.
func (x *rowIndex) mark(r rowView) {
	r.mark = marked
	name := x.nameOf(r.lane.side, r.key)
	x.rank, x.value = r.appendRank(x.rank[:0]), x.appendStored(x.value[:0], &r)
	x.rows.Remove(name, x.rank, len(x.value))
	x.rows.Insert(name, x.rank, x.value)
}

// expire takes the first rows of a side before a time from their list, and reports whether there were any. remove has
// to remove each of them from x.rows.
func (x *rowIndex) expire(side int, before dataflow.Time, remove func(name, rank []byte, valueBytes int)) (some bool) {
	expiring, size := x.expiring[side], 0
	for ; size < stepBytes && firstTime(expiring) < before; expiring.Take() {
		rank, value, _ := expiring.First()
		in := entry.Reader{Src: value}
		length := in.Uvarint()
		if in.Bad || length > dataflow.MaxRowMemory {
			keyed.Fail(entry.ErrDamaged)
		}
		remove(in.Src, rank, int(length))
		size += len(rank) + len(value) + int(length)
	}
	if size > 0 {
		expiring.Release()
	}
	return size > 0
}
