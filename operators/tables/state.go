package tables

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// The state of a Table has an entry for each key, also for one that was deleted as long as that matters:
//
//	key    +-----+---------------+
//	       | 'r' | canonical key |
//	       | u8  |               |
//	       +-----+---------------+
//	value  +------------+-----------+---------+---------+-------+----------+
//	       | event time | partition | offset  | size    | cells | sections |
//	       | i64        | uvarint   | uvarint | uvarint |       |          |
//	       +------------+-----------+---------+---------+-------+----------+
//
// The cells are the columns of the newest row, as package entry writes them; a deleted one has none. The sections are
// optional, and come in this order. All numbers in them are uvarints, and a text follows its size.
//
//	02 or 03, text    the alias, see names.go; 03 if it is shared
//	04, two numbers   the debezium.Position
//	05, two numbers   the debezium.Commit, if the row has an alias
//	01, text          the cells of the row before, none if there was none; only if the change has not been emitted
//
// A truncation has the key 't' and its partition. Its value is the first three fields of a row, the position, and a
// byte that is 1 while rows remain to be deleted. A handover has the key 'h' and its name. Its value is the time, a
// byte of flags, the texts source, heir, cells and key, and for each wanted column the number of its steps and their
// texts.

// The bytes that begin the sections.
const (
	beforeSection = 1 + iota
	aliasSection
	sharedAliasSection
	positionSection
	commitSection
)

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

// version is a row as one record has left it. The slices of a stored one are views.
type version struct {
	key      []byte // set by versionOf only
	place    place
	position debezium.Position
	commit   debezium.Commit // only of a row with an alias
	cells    []byte          // none if the row is deleted
	alias    []byte
	shared   bool
}

// precedes reports whether a version is older than another one of its key. Changes of different rows of the database
// are ordered by their positions if they have some, because append times depend on the batches of the producer.
func (v *version) precedes(other *version) bool {
	if v.place.partition != other.place.partition && !bytes.Equal(v.alias, other.alias) {
		// The two halves of a move have the same position, and the deletion comes first.
		if order := v.position.Compare(other.position); order != 0 || v.position.Log > 0 && v.position == other.position {
			return order < 0 || order == 0 && len(v.cells) == 0
		}
	}
	return v.place.before(other.place)
}

// appendRow appends a row as it is in memory: the length of its key, the key, and its entry without the row before.
func appendRow(dst, key []byte, v *version) []byte {
	dst = entry.AppendSized(appendPlace(entry.AppendSized(dst, key), v.place), v.cells)
	switch {
	case len(v.alias) > 0 && v.shared:
		dst = entry.AppendSized(append(dst, sharedAliasSection), v.alias)
	case len(v.alias) > 0:
		dst = entry.AppendSized(append(dst, aliasSection), v.alias)
	}
	if v.position != (debezium.Position{}) {
		dst = appendPosition(append(dst, positionSection), v.position)
	}
	if v.commit != (debezium.Commit{}) {
		dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, commitSection), v.commit.Micros), v.commit.Log)
	}
	return dst
}

func versionOf(row []byte) version {
	r := entry.Reader{Src: row}
	key := r.Sized()
	v := readVersion(&r)
	v.key = key
	return v
}

func readVersion(r *entry.Reader) version {
	v := version{place: readPlace(r), cells: r.Sized()}
	if len(r.Src) > 0 && (r.Src[0] == aliasSection || r.Src[0] == sharedAliasSection) {
		v.shared = r.Byte() == sharedAliasSection
		v.alias = r.Sized()
	}
	if len(r.Src) > 0 && r.Src[0] == positionSection {
		r.Byte()
		v.position = readPosition(r)
	}
	if len(r.Src) > 0 && r.Src[0] == commitSection {
		r.Byte()
		v.commit = debezium.Commit{Micros: r.Uvarint(), Log: r.Uvarint()}
	}
	return v
}

func appendPosition(dst []byte, p debezium.Position) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, p.Micros), p.Log)
}

func readPosition(r *entry.Reader) debezium.Position {
	return debezium.Position{Micros: r.Uvarint(), Log: r.Uvarint()}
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
	return r.Sized()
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
	for i := range t.truncations {
		if c := &t.truncations[i]; w.Full || c.unsaved {
			key, value := c.entry()
			w.Put(0, key, value)
			c.unsaved = false
		}
	}
	t.handovers.snapshot(w)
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
		t.row = entry.AppendSized(append(append(t.row[:0], value...), beforeSection), cellsOf(before))
		value = t.row
	}
	w.Put(groupOf(key), t.key, value)
}

// Restore implements dataflow.Stateful.
func (t *Table) Restore(e dataflow.StateEntry) error {
	switch {
	case len(e.Key) > 0 && e.Key[0] == handoverEntry:
		return t.restoreHandover(e)
	case len(e.Key) > 0 && e.Key[0] == truncationEntry && !e.Deleted:
		return t.restoreTruncation(e.Value)
	case len(e.Key) < 2 || e.Key[0] != rowEntry:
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
	v := readVersion(&r)
	var before []byte
	waits := len(r.Src) > 0
	if waits {
		r.Bad = r.Byte() != beforeSection || r.Bad
		if cells := r.Sized(); len(cells) > 0 {
			before = appendRow(nil, key, &version{cells: cells})
		}
	}
	if r.Bad || len(r.Src) > 0 || !t.isRow(v.cells) || !t.isRow(cellsOf(before)) {
		return entry.ErrDamaged
	}
	t.upgrade(key, &v)
	number = t.set(number, known, key, v)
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

// upgrade looks at a restored row that release 0.3 may have written, which knew neither aliases nor placeholders.
func (t *Table) upgrade(key []byte, v *version) {
	if t.ByRecord && v.alias == nil {
		if text, _, err := codecs.DecodeKey(key); err == nil && text.Kind == codecs.String {
			v.alias = t.aliasFor(&record{key: t.reader.keys.Read([]byte(text.Str))})
		}
	}
	if debezium.MayHaveUnchanged(v.cells) && slices.ContainsFunc(valuesOf(v.cells), debezium.HasUnchanged) {
		t.warnings.add(fmt.Sprintf(storedPlaceholder, t.Topic))
	}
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
