package joins

import (
	"encoding/binary"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
)

// overflow has the rows of a rowIndex that are not in blocks. It needs no memory of its own, and reads the rows of a
// key in order from any rank on. The price is an entry of the store for each row.
//
//	rows           a Multimap
//	    key        the side, u8, and the join key
//	    member     the rank
//	    value      see settings.appendStored
//	lists 'L' 'R'  the same rows, by side
//	    key        the rank
//	    value      the length of the value in rows, a uvarint, and the key there
//
// Rows are removed from the front of the lists, so those of keys that get no more rows are removed too.
type overflow struct {
	*settings
	rows     *keyed.Multimap
	expiring [2]*blocks.Queue
	old      [2]*blocks.Queue // see oldindex.go
	matched  *markSet         // the marks that rows get later; nil = their entries are written again

	name, rank, value []byte // buffers
}

func (o *overflow) init(s *settings, lists blocks.Lists, matched *markSet) {
	o.settings, o.rows, o.matched = s, keyed.NewMultimap(), matched
	o.expiring = [2]*blocks.Queue{lists.Queue([]byte{'L'}), lists.Queue([]byte{'R'})}
	o.old = [2]*blocks.Queue{lists.Queue([]byte{'l'}), lists.Queue([]byte{'r'})}
}

func (o *overflow) isEmpty() bool { return o.rows.Len() == 0 }

// nameOf returns the key in o.rows for a side and a join key. It is valid until the next call.
func (o *overflow) nameOf(side int, key []byte) []byte {
	o.name = append(append(o.name[:0], byte(side)), key...)
	return o.name
}

func (o *overflow) insert(r *rowView) {
	name := o.nameOf(r.lane.side, r.key)
	o.rank, o.value = r.appendRank(o.rank[:0]), o.appendStored(o.value[:0], r)
	o.rows.Insert(name, o.rank, o.value)
	o.value = append(binary.AppendUvarint(o.value[:0], uint64(len(o.value))), name...)
	o.expiring[r.lane.side].Add(o.rank, o.value)
}

// readListed decodes the value of a record in the lists.
func readListed(value []byte) (name []byte, valueBytes int) {
	in := entry.Reader{Src: value}
	length := in.Uvarint()
	if in.Bad || length > dataflow.MaxRowMemory || len(in.Src) == 0 {
		keyed.Fail(entry.ErrDamaged)
	}
	return in.Src, int(length)
}

func (o *overflow) endRun() {
	for _, q := range o.expiring {
		q.EndRun()
	}
}

func (o *overflow) fetchPartners(rows []rowView) {
	if o.isEmpty() {
		return
	}
	o.rows.Fetch(func(yield func([]byte) bool) {
		for i := range rows {
			if r := &rows[i]; len(r.key) > 0 && !yield(o.nameOf(1-r.lane.side, r.key)) {
				return
			}
		}
	})
}

func (o *overflow) scan(side int, key, from []byte, to dataflow.Time, visit func(rowView) bool) {
	for rank, stored := range o.rows.Scan(o.nameOf(side, key), from) {
		r := o.readRank(rank)
		r.key = key
		o.readStored(&r, stored)
		if r.t > to || !visit(r) {
			return
		}
	}
}

// get returns the row of a record in the lists, unless it has been deleted.
func (o *overflow) get(name, rank []byte) (r rowView, found bool) {
	stored, found := o.rows.Get(name, rank)
	if !found {
		return r, false
	}
	r = o.readRank(rank)
	r.key = name[1:]
	o.readStored(&r, stored)
	return r, true
}

func (o *overflow) mark(r rowView) {
	r.mark = marked
	name := o.nameOf(r.lane.side, r.key)
	o.rank, o.value = r.appendRank(o.rank[:0]), o.appendStored(o.value[:0], &r)
	o.rows.Remove(name, o.rank, len(o.value))
	o.rows.Insert(name, o.rank, o.value)
}

// delete leaves the record of the row in its list.
func (o *overflow) delete(r rowView) {
	o.rank = r.appendRank(o.rank[:0])
	o.rows.Delete(o.nameOf(r.lane.side, r.key), o.rank)
}

func (o *overflow) firstTime(side int) dataflow.Time {
	return min(firstTime(o.expiring[side]), firstTime(o.old[side]))
}

// expire removes the first rows of a side before a time, and reports whether there were any.
func (o *overflow) expire(side int, before dataflow.Time, unmatched func(rowView)) (some bool) {
	list, size := o.old[side], 0
	if firstTime(list) >= before {
		list = o.expiring[side]
	}
	for ; size < stepBytes && firstTime(list) < before; list.Take() {
		rank, value, _ := list.First()
		name, valueBytes := readListed(value)
		o.remove(side, name, rank, valueBytes, unmatched)
		size += len(rank) + len(value) + valueBytes
	}
	if size == 0 {
		return false
	}
	list.Release()
	if o.matched != nil {
		o.matched.apply(unmarked)
	}
	return true
}

// remove removes an expired row from o.rows. It reads the disk only if it has to.
func (o *overflow) remove(side int, name, rank []byte, valueBytes int, unmatched func(rowView)) {
	switch {
	case o.emitsExpired(side):
		r, found := o.get(name, rank)
		if !found {
			keyed.Fail(entry.ErrDamaged)
		}
		if r.mark == unmarked {
			unmatched(r)
		}
	case o.onArrival && o.existence == Semi && side == Left: // it may have been deleted
		o.rows.Delete(name, rank)
		return
	case o.matched != nil && o.marks:
		o.matched.note(o.readRank(rank))
	}
	o.rows.Remove(name, rank, valueBytes)
}
