package tables

import (
	"bytes"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/operators/internal/entry"
)

// A column for which Debezium sends a placeholder keeps the value of the previous row. That row may be in a different
// partition, which is read earlier or later: a change of the primary key, called a move here, is the deletion of one
// key and the insertion of another, and a key changes its partition when the topic gets more of them. Carryovers
// connect the two records, whichever comes first.

// moveOf returns the name of the move that a record is one half of.
func (t *Table) moveOf(r *record, from, to recordkey.Key) string {
	var log uint64 // tells moves between the same keys apart, and is the same when the connector repeats one
	if t.Op >= 0 && r.kind != tombstoneRecord {
		log = debezium.PositionOf(t.envelopeOf(r), 0).Log
	}
	return moveName(from, to, log)
}

func moveName(from, to recordkey.Key, log uint64) string {
	kind := byte(moveCarryover)
	if log > 0 {
		kind = loggedMoveCarryover
	}
	name := entry.AppendSized(entry.AppendSized([]byte{kind}, from.AppendValues(nil)), to.AppendValues(nil))
	return string(binary.AppendUvarint(name, log))
}

// inherit copies unchanged columns from the previous row to t.values. It returns a carryover if some of them are
// unknown, or if a record that has not been read yet may have newer values.
func (t *Table) inherit(r *record, columns []codecs.Path) (waiting *carryover) {
	old := t.previous(r)
	if cells := t.displacedCells(r); cells != nil {
		old = version{place: r.place, cells: cells}
	}
	t.copyColumns(t.values, old.cells, columns)
	lacks := len(old.cells) == 0 || t.mayBeOutdated(old.place)
	if len(r.nameOf()) == 0 && lacks {
		t.failure = UnknownValue(t.Topic, columns[0])
	}
	if len(r.nameOf()) == 0 || !lacks && !r.oldKey.Exists() && old.place.partition == r.place.partition {
		return nil
	}
	return &carryover{t: r.place.t, wanted: columns, lacks: lacks}
}

// arrive applies the second half of a move to t.values. waiting is the result of inherit, nil if the record has all
// values. The new key has a previous row only if the move is repeated; its values stay unless the move has some.
func (t *Table) arrive(r *record, waiting *carryover) {
	name := t.moveOf(r, r.oldKey, r.key)
	if other := moveName(r.oldKey, r.key, 0); t.carryovers.get(name) == nil && t.carryovers.get(other) != nil {
		name = other // compaction has left only the tombstone record of the deletion
	}
	move := t.carryover(name, r.place.t)
	if move.cells == nil && t.Partitions == 1 {
		name = "" // the deletion cannot follow
	}
	move.arrived, move.heir = true, ""
	if waiting != nil {
		move.heir, waiting.donor = rowName(r.nameOf()), name
		switch {
		case move.cells != nil && move.lacks:
			t.copyColumns(t.values, move.cells, without(waiting.wanted, move.wanted))
			waiting.wanted = within(waiting.wanted, move.wanted)
		case move.cells != nil:
			t.copyColumns(t.values, move.cells, waiting.wanted)
			waiting.wanted, waiting.lacks = within(waiting.wanted, move.wanted), false
		case waiting.lacks: // until the deletion comes, the row of the old key is the best guess
			old := t.spelledAs(r.oldKey)
			t.copyColumns(t.values, old.cells, waiting.wanted)
			waiting.lacks = len(old.cells) == 0
		}
	}
	if name != "" {
		t.setMove(name, move)
	}
}

// within returns those of some columns that are among others, and without returns the rest.
func within(columns, others []codecs.Path) []codecs.Path {
	return without(columns, without(columns, others))
}

func without(columns, others []codecs.Path) []codecs.Path {
	isOther := func(c codecs.Path) bool { return slices.ContainsFunc(others, c.Equal) }
	return slices.DeleteFunc(slices.Clone(columns), isOther)
}

// previous returns the row that a record replaces; a version without cells if there is none. t.key may be empty, or
// wrong because it has been computed without the unchanged columns.
func (t *Table) previous(r *record) version {
	var fallback version
	for _, key := range [][]byte{t.before, t.key} {
		v, known := t.lookup(key)
		switch {
		case !known || !t.exists(&v):
		case t.mayBe(r, &v) && (len(v.alias) > 0 || t.aliased == 0):
			return v
		case len(fallback.cells) == 0:
			fallback = v
		}
	}
	if v := t.spelledAs(r.key); len(v.cells) > 0 {
		return v
	}
	return fallback
}

// copyColumns copies some columns of the database from the cells of a row to the values of another.
func (t *Table) copyColumns(to []codecs.Value, cells []byte, columns []codecs.Path) {
	from := valuesOf(cells) // nil makes the columns null
	for _, column := range columns {
		debezium.CopyColumn(t.Paths, to, from, column)
	}
}

func valuesOf(cells []byte) (values []codecs.Value) {
	for r := (entry.Reader{Src: cells}); len(r.Src) > 0; {
		values = append(values, r.Value())
	}
	return values
}

// settle updates the carryover of a record's row after the record has been applied. unchanged are the columns that the
// record did not have, and waiting is the result of inherit.
func (t *Table) settle(r *record, newest bool, unchanged []codecs.Path, waiting *carryover) {
	name := rowName(r.nameOf())
	h := t.carryover(name, r.place.t)
	if !newest {
		if len(h.wanted) > 0 && h.donor == "" { // an older record of the row that waits
			t.patch(name, &h, t.cells, without(h.wanted, unchanged))
			h.lacks = h.lacks && len(within(h.wanted, unchanged)) > 0
			t.carryovers.set(name, &h)
		}
		return
	}
	h.wanted = within(h.wanted, unchanged)
	if waiting != nil {
		h = *waiting
	}
	h.key, h.cells = bytes.Clone(t.key), nil
	if r.displaced {
		h.cells = bytes.Clone(t.cells)
	}
	t.setRow(name, h)
}

// displace keeps the cells of a row whose key another row of the database takes. If the key is a unique column, the
// change that has freed it is still to come, and may need them.
func (t *Table) displace(r *record, old version) {
	if t.Op >= 0 && len(old.cells) > 0 && len(old.alias) > 0 && t.carryovers.hasRoom() {
		name := rowName(old.alias)
		h := t.carryover(name, r.place.t)
		h.t, h.cells = r.place.t, bytes.Clone(old.cells)
		t.setRow(name, h)
	}
}

// displacedCells returns the cells of a record's row if another row has taken its key, and otherwise nil.
func (t *Table) displacedCells(r *record) []byte {
	if t.carryovers.byName.Len() > 0 {
		if h := t.carryovers.get(rowName(r.nameOf())); h != nil {
			return h.cells
		}
	}
	return nil
}

// patch copies some columns from other cells to the row or move that a carryover stands for.
func (t *Table) patch(name string, h *carryover, cells []byte, columns []codecs.Path) {
	if h.cells != nil {
		h.cells = t.merged(h.cells, cells, columns)
	} else if old, exists := t.rowOf(name, h); exists {
		v := old
		v.cells = t.merged(old.cells, cells, columns)
		t.put(h.key, &old, v)
	}
}

// rowOf returns the row in the table that a carryover stands for.
func (t *Table) rowOf(name string, h *carryover) (v version, exists bool) {
	if name[0] != rowCarryover {
		return v, false
	}
	v, _ = t.lookup(h.key)
	return v, t.exists(&v) && (len(v.alias) == 0 || string(v.alias) == name[1:])
}

// merged returns the cells of a row with some columns of another.
func (t *Table) merged(cells, other []byte, columns []codecs.Path) []byte {
	values := valuesOf(cells)
	t.copyColumns(values, other, columns)
	return t.appendCells(nil, values)
}

// depart is called before a record deletes the row old, which may be unknown. If the record is the first half of a
// move, it passes on the values of the row.
func (t *Table) depart(r *record, old version) {
	if r.place.before(old.place) {
		return
	}
	var own carryover
	if t.carryovers.byName.Len() > 0 {
		own = t.carryover(rowName(r.nameOf()), r.place.t)
		t.carryovers.set(rowName(r.nameOf()), nil)
	}
	if own.cells != nil {
		old.cells = own.cells
	}
	if len(old.cells) == 0 {
		return
	}
	newKey := t.reader.keyInHeader(r.Batch, r.row, debezium.NewKeyHeader)
	if !newKey.Exists() {
		return
	}
	name := t.moveOf(r, r.key, newKey)
	move := t.carryover(name, r.place.t)
	// When the connector repeats a move, the old key may belong to another row by now. So the first values stay.
	if move.cells == nil || name[0] != loggedMoveCarryover {
		move.arrived = move.arrived && move.cells == nil
		move.cells, move.wanted, move.donor, move.lacks = bytes.Clone(old.cells), own.wanted, own.donor, own.lacks
	}
	if donor := t.carryovers.get(own.donor); donor != nil && own.donor == move.donor && own.donor != name {
		donor.heir = name
		t.carryovers.set(own.donor, donor)
	}
	t.passOn(name, move)
}

// passOn stores a move that has got values, and copies them along the moves and to the row that wait for them.
func (t *Table) passOn(name string, h carryover) {
	for name[0] != rowCarryover {
		t.setMove(name, h)
		heir := t.carryover(h.heir, h.t)
		known := without(heir.wanted, h.wanted)
		if heir.donor != name || len(known) == 0 && (h.lacks || !heir.lacks) {
			return
		}
		if !h.lacks { // values that may be outdated are better than none
			known = heir.wanted
		}
		t.patch(h.heir, &heir, h.cells, known)
		heir.wanted, heir.lacks = within(heir.wanted, h.wanted), heir.lacks && h.lacks
		name, h = h.heir, heir
	}
	t.setRow(name, h)
}
