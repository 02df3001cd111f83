package tables

import (
	"bytes"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// In the state log, a Table has an entry for each row. The key is 'r' and the canonical key. The value has the append
// time, partition, offset and cells, see state.go. If the change of the row has not been emitted, the byte 01 and the
// text of the cells before follow.
//
// Release 0.3 knows nothing else, but it ignores the deletion of a row that does not exist. So beside that release, 0.4
// and 0.5 have written the rest of the state as such deletions, which are called notes here. The key of a note is
// notePrefix, a byte for its kind, the text of a name, and a value:
//
//	's'  the key of the row before the note   its sections
//	't'  no name                              a truncation
//	'h'  the name of a carryover              the carryover; nothing if it is gone
//
// Format 37, which no release has, wrote the sections into the entry of the row, and the two others as entries whose
// keys are their kind and name.
//
// The entries of a Lookup are those of its space, with 'l' before each key.

const (
	rowEntry    = 'r'
	lookupEntry = 'l'
	notePrefix  = "r\xff" // no key of a row begins with ff

	sectionsNote   = 's'
	truncationNote = 't'
	carryoverNote  = 'h'
)

// splitEntry returns the parts of an entry or of a note.
func splitEntry(e dataflow.StateEntry) (kind byte, name, value []byte, _ error) {
	if note, is := bytes.CutPrefix(e.Key, []byte(notePrefix)); is && e.Deleted {
		r := entry.Reader{Src: note}
		kind, name = r.Byte(), r.Sized()
		if r.Bad || kind == rowEntry {
			return 0, nil, nil, entry.ErrDamaged
		}
		return kind, name, r.Src, nil
	}
	if len(e.Key) < 2 {
		return 0, nil, nil, entry.ErrDamaged
	}
	return e.Key[0], e.Key[1:], e.Value, nil
}

// Restore implements dataflow.Keyed.
func (t *Table) Restore(e dataflow.StateEntry) error {
	kind, name, value, err := splitEntry(e)
	switch {
	case err != nil:
		return err
	case kind != rowEntry:
		return t.restoreNote(kind, name, value)
	case !e.Deleted:
		return t.restoreRow(name, value)
	}
	if old, known := t.lookup(name); known {
		if t.waits(&old) {
			t.changes.cancel(old.change)
		} else if len(old.cells) == 0 {
			t.tombstones.remove(old.place.t, old.key)
		}
		t.remove(&old)
	}
	return nil
}

func (t *Table) restoreRow(key, value []byte) error {
	r := entry.Reader{Src: value}
	v := version{place: readPlace(&r), cells: r.Sized()}
	v.readSections(&r)
	var before []byte
	waits := len(r.Src) > 0
	if waits {
		r.Bad = r.Byte() != beforeSection || r.Bad
		before = r.Sized()
	}
	if r.Bad || len(r.Src) > 0 || !t.isRow(v.cells) || !t.isRow(before) {
		return entry.ErrDamaged
	}
	old, _ := t.lookup(key)
	if waits && t.waits(&old) && bytes.Equal(before, t.changes.before(old.change)) {
		v.change = old.change // it keeps its place in the queue
	} else if waits {
		v.change = t.changes.add(key, bytes.Clone(before))
	}
	if t.waits(&old) && v.change != old.change {
		t.changes.cancel(old.change)
	}
	t.upgrade(key, &v)
	t.set(key, &old, &v)
	return nil
}

func (t *Table) restoreNote(kind byte, name, value []byte) error {
	switch r := (entry.Reader{Src: value}); {
	case kind == sectionsNote:
		old, known := t.lookup(name)
		v := version{place: old.place, cells: old.cells, change: old.change}
		v.readSections(&r)
		if known && !r.Bad && len(r.Src) == 0 {
			t.set(name, &old, &v)
			return nil
		}
	case kind == truncationNote:
		c := readTruncation(&r)
		if !r.Bad && len(r.Src) == 0 {
			c.unpurged = true // release 0.3 may have added older rows since
			t.addTruncation(c)
			return nil
		}
	case kind == carryoverNote && len(name) > 0 && len(r.Src) == 0:
		t.carryovers.set(string(name), nil)
		return nil
	case kind == carryoverNote && len(name) > 0:
		if h, ok := readCarryover(r.Src); ok && t.isRow(h.cells) {
			t.carryovers.set(string(name), h)
			return nil
		}
	}
	return entry.ErrDamaged
}

// AddLogged is like Seeder.AddKeyed for an entry of the state log.
func (s *Seeder) AddLogged(e dataflow.StateEntry) error {
	kind, name, value, err := splitEntry(e)
	switch {
	case err != nil:
		return err
	case kind == carryoverNote:
		return s.addCarryover(name, value)
	case kind != rowEntry:
		return s.table.restoreNote(kind, name, value)
	case e.Deleted:
		s.drop(name)
		return nil
	}
	r := entry.Reader{Src: value}
	v := version{place: readPlace(&r), cells: r.Sized()}
	v.readSections(&r)
	if r.Bad {
		return entry.ErrDamaged
	}
	s.table.upgrade(name, &v)
	return s.addRow(name, v)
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

// isRow reports whether the cells of a row fit the columns.
func (t *Table) isRow(cells []byte) bool {
	r, n := entry.Reader{Src: cells}, 0
	for ; len(r.Src) > 0 && !r.Bad; n++ {
		r.Value()
	}
	return !r.Bad && (n == 0 || n == t.Width)
}

// Restore implements dataflow.Keyed.
func (l *Lookup) Restore(e dataflow.StateEntry) error {
	if len(e.Key) < 2 || e.Key[0] != lookupEntry {
		return entry.ErrDamaged
	}
	if e.Deleted {
		l.found.Delete(e.Key[1:])
		return nil
	}
	r := entry.Reader{Src: e.Value}
	rows := r.Uvarint()
	for range l.Columns {
		r.Value()
	}
	if rows == 0 || r.Bad || len(r.Src) > 0 {
		return entry.ErrDamaged
	}
	l.found.Put(e.Key[1:], e.Value)
	return nil
}
