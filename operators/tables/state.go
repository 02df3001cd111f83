package tables

import (
	"bytes"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// The state of a Table has an entry for each key, also for one that was deleted as long as that matters:
//
//	key    +-----+---------------+
//	       | 'r' | canonical key |
//	       | u8  |               |
//	       +-----+---------------+
//	value  +------------+-----------+---------+---------+---------+-------------------------+
//	       | event time | partition | offset  | size    | cells   | 01 | size    | cells    |
//	       | i64        | uvarint   | uvarint | uvarint |         |    | uvarint |          |
//	       +------------+-----------+---------+---------+---------+-------------------------+
//
// The cells are the columns of the newest row, as package entry writes them; a deleted one has none. After 01, which is
// there only if the change has not been emitted yet, is the row before, without cells if there was none.

const rowEntry = 'r'

// place is the position of a record among those of all partitions.
type place struct {
	t         dataflow.Time // append time
	partition int
	offset    int64
}

func (p place) before(other place) bool {
	if p.t != other.t {
		return p.t < other.t
	}
	if p.partition != other.partition {
		return p.partition < other.partition
	}
	return p.offset < other.offset
}

// A row in memory is the length of its key, the key, and the beginning of its entry up to the cells.

// appendRow appends a row. A deleted one has no cells.
func appendRow(dst, key []byte, p place, cells []byte) []byte {
	dst = appendPlace(append(binary.AppendUvarint(dst, uint64(len(key))), key...), p)
	return append(binary.AppendUvarint(dst, uint64(len(cells))), cells...)
}

func appendPlace(dst []byte, p place) []byte {
	dst = entry.AppendTime(dst, p.t)
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.partition)), uint64(p.offset))
}

// keyOf returns the key of a row, a view.
func keyOf(row []byte) []byte {
	n, from := binary.Uvarint(row)
	return row[from : from+int(n)]
}

// bodyOf returns a row without its key.
func bodyOf(row []byte) []byte {
	n, from := binary.Uvarint(row)
	return row[from+int(n):]
}

func placeOf(row []byte) place {
	r := entry.Reader{Src: bodyOf(row)}
	return readPlace(&r)
}

func readPlace(r *entry.Reader) (p place) {
	if t := r.Take(8); t != nil {
		p.t = entry.ReadTime(t)
	}
	p.partition, p.offset = int(r.Uvarint()), int64(r.Uvarint())
	return p
}

// cellsOf returns the cells of a row, a view. There are none if row is nil or deleted.
func cellsOf(row []byte) []byte {
	if row == nil {
		return nil
	}
	r := entry.Reader{Src: bodyOf(row)}
	readPlace(&r)
	return r.Take(int(r.Uvarint()))
}

func isDeleted(row []byte) bool { return len(cellsOf(row)) == 0 }

// fillRow sets the cells of a row. Their texts are views.
func fillRow(into *codecs.Columns, row int, cells []byte) {
	r := entry.Reader{Src: cells}
	for c := 0; len(r.Src) > 0; c++ {
		into.Cols[c].Set(row, r.Value())
	}
}

// Snapshot implements dataflow.Stateful.
func (t *Table) Snapshot(w *dataflow.StateWriter) {
	for _, c := range t.changes {
		if w.Full || t.marks[c.row]&outdated != 0 {
			t.write(w, c.row, c.before, true)
		}
	}
	if w.Full {
		for number := range uint32(t.rows.Len()) {
			if t.rows.Has(number) && t.marks[number]&waits == 0 {
				t.write(w, number, nil, false)
			}
		}
	} else {
		for _, number := range t.unsaved {
			if t.marks[number]&outdated != 0 {
				t.write(w, number, nil, false)
			}
		}
		slices.SortFunc(t.gone, bytes.Compare)
		for _, key := range slices.CompactFunc(t.gone, bytes.Equal) {
			if _, back := t.find(key); !back {
				w.Delete(groupOf(key), append([]byte{rowEntry}, key...))
			}
		}
	}
	t.unsaved, t.gone, t.changed = t.unsaved[:0], nil, 0
}

func groupOf(key []byte) byte { return byte(codecs.KeyHash(key) % dataflow.KeyGroups) }

// write writes the entry of a row, with the one before if it has not been emitted.
func (t *Table) write(w *dataflow.StateWriter, number uint32, before []byte, waits bool) {
	row := t.rows.Get(number)
	key := keyOf(row)
	t.key = append(append(t.key[:0], rowEntry), key...)
	t.marks[number] &^= outdated | hasBefore
	value := bodyOf(row)
	if waits {
		t.marks[number] |= hasBefore
		cells := cellsOf(before)
		t.row = append(append(t.row[:0], value...), 1)
		t.row = append(binary.AppendUvarint(t.row, uint64(len(cells))), cells...)
		value = t.row
	}
	w.Put(groupOf(key), t.key, value)
}

// Restore implements dataflow.Stateful.
func (t *Table) Restore(e dataflow.StateEntry) error {
	if len(e.Key) < 2 || e.Key[0] != rowEntry {
		return entry.ErrDamaged
	}
	key := e.Key[1:]
	number, known := t.find(key)
	if known {
		t.unlist(number)
	}
	if e.Deleted {
		if known {
			t.remove(number)
		}
		return nil
	}
	r := entry.Reader{Src: e.Value}
	p := readPlace(&r)
	cells := r.Take(int(r.Uvarint()))
	var before []byte
	waits := len(r.Src) > 0
	if waits {
		r.Bad = r.Byte() != 1 || r.Bad
		if cells := r.Take(int(r.Uvarint())); len(cells) > 0 {
			before = appendRow(nil, key, place{}, cells)
		}
	}
	if r.Bad || len(r.Src) > 0 || !t.isRow(cells) || !t.isRow(cellsOf(before)) {
		return entry.ErrDamaged
	}
	number = t.set(number, known, key, p, cells)
	if waits {
		if t.restored == nil {
			t.restored = map[uint32]int{}
		}
		t.restored[number] = len(t.changes)
		t.wait(number, before)
		t.marks[number] |= hasBefore
	}
	return nil
}

// unlist removes a restored row from the changes: a later entry says whether it still waits.
func (t *Table) unlist(number uint32) {
	at, listed := t.restored[number]
	if !listed {
		return
	}
	last := len(t.changes) - 1
	t.bytes -= changeSize(t.changes[at].before)
	t.changes[at] = t.changes[last]
	t.restored[t.changes[at].row] = at
	delete(t.restored, number)
	t.changes = t.changes[:last]
	t.marks[number] &^= waits | hasBefore
}

// isRow reports whether the cells of a row fit the columns.
func (t *Table) isRow(cells []byte) bool {
	r, n := entry.Reader{Src: cells}, 0
	for ; len(r.Src) > 0 && !r.Bad; n++ {
		r.Value()
	}
	return !r.Bad && (n == 0 || n == t.Width)
}
