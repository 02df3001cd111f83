package tables

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// A column for which Debezium sends a placeholder keeps the value of the previous row. That row may be in a different
// partition, which is read earlier or later: a change of the primary key is the deletion of one key and the insertion
// of another, and a key moves when the topic gets more partitions. A handover connects the two, whichever comes first.

// handover is the cells of a deleted row that wait for the insertion under its new key, or a row that waits for values.
type handover struct {
	t    dataflow.Time // append time of the record that made it
	from []byte        // name of the record key that the row had before; empty if it has not changed
	// cells are those of the deleted row. If wanted is set too, the waiting row itself has been deleted for yet another
	// key, whose name is next.
	cells, next []byte
	key         []byte        // of the row that waits
	wanted      []codecs.Path // columns that it waits for; nil if cells wait for a row
	lacks       bool          // the columns are null. Otherwise they have values that may be outdated
}

// handovers has the handovers by the name of the record key that the values are for.
type handovers struct {
	byName  map[string]*handover
	unsaved map[string]struct{}
	expired dataflow.Time // those before it have been removed
}

const (
	handoverEntry = 'h'
	// handoverMs is how far apart the append times of the two records may be at least. Kafka's producers give up on a
	// record after two minutes.
	handoverMs = 10 * 60 * 1000
)

// setHandover replaces the handover of a name, or removes it if h is nil. A handover does not change once it is set.
func (t *Table) setHandover(name string, h *handover) {
	all := &t.handovers
	if all.byName == nil {
		all.byName, all.unsaved = map[string]*handover{}, map[string]struct{}{}
	}
	size := func(h *handover) int64 {
		if h == nil {
			return 0
		}
		return int64(256 + len(name) + len(h.from) + len(h.cells) + len(h.next) + len(h.key) + 64*len(h.wanted))
	}
	t.bytes += size(h) - size(all.byName[name])
	t.changed += size(h)
	if all.unsaved[name] = struct{}{}; h == nil {
		delete(all.byName, name)
	} else {
		all.byName[name] = h
	}
}

// inherit copies unchanged columns from the previous row to t.values. It returns a handover if a record that has not
// been read yet may have newer values.
func (t *Table) inherit(r *record, columns []codecs.Path) (waiting *handover) {
	waiting = &handover{t: r.place.t, wanted: columns}
	old, sure := version{}, false
	if oldKey := keyInHeader(r.Batch, r.row, debezium.OldKeyHeader); oldKey.Exists() {
		waiting.from = oldKey.AppendName(nil)
		h := t.handovers.byName[string(r.nameOf())]
		if sure = h != nil && h.wanted == nil && bytes.Equal(h.from, waiting.from); sure {
			old.cells = h.cells
		} else {
			old = t.spelledAs(oldKey)
		}
	}
	if len(old.cells) == 0 && !sure && (waiting.from == nil || t.again[r.place.partition] != nil) {
		old = t.previous(r)
		sure = len(old.cells) > 0 && old.place.partition == r.place.partition
		if len(old.cells) > 0 && t.mayBeOutdated(old.place) {
			t.warnings.add(fmt.Sprintf(outdatedValue, t.Topic, columns[0]))
		}
	}
	if waiting.lacks = len(old.cells) == 0; !waiting.lacks {
		t.copyColumns(t.values, old.cells, columns)
	}
	if !sure && t.Partitions > 1 && len(r.nameOf()) > 0 {
		return waiting
	}
	if waiting.lacks {
		t.warnings.addUnknown(t.Topic, columns)
	}
	return nil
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
	from := valuesOf(cells)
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

// settle updates the handover of a record's key after its row has been applied. unchanged are the columns that the
// record did not have, and waiting is the result of inherit.
func (t *Table) settle(r *record, newest bool, unchanged []codecs.Path, waiting *handover) {
	name := string(r.nameOf())
	h := t.handovers.byName[name]
	isUnchanged := func(column codecs.Path) bool { return slices.ContainsFunc(unchanged, column.Equal) }
	switch {
	case !newest && h != nil && h.wanted != nil && len(h.from) == 0: // an older record of the row that waits
		next := *h
		next.lacks = h.lacks && slices.ContainsFunc(h.wanted, isUnchanged)
		t.patch(h.key, t.cells, slices.DeleteFunc(slices.Clone(h.wanted), isUnchanged))
		t.setHandover(name, &next)
	case !newest:
	case waiting != nil:
		waiting.key = bytes.Clone(t.key)
		t.setHandover(name, waiting)
	case h != nil && h.next == nil:
		next := *h
		next.key = bytes.Clone(t.key)
		next.wanted = slices.DeleteFunc(slices.Clone(h.wanted), func(c codecs.Path) bool { return !isUnchanged(c) })
		if len(next.wanted) > 0 {
			t.setHandover(name, &next)
		} else {
			t.setHandover(name, nil)
		}
	}
}

// patch gives the row of a key the values that some columns have in other cells.
func (t *Table) patch(key, cells []byte, columns []codecs.Path) {
	number, known := t.find(key)
	if !known || len(cells) == 0 {
		return
	}
	if v := versionOf(t.rows.Get(number)); len(v.cells) > 0 {
		v.cells = t.merged(v.cells, cells, columns)
		t.put(number, true, key, v)
	}
}

// merged returns the cells of a row with some columns of another.
func (t *Table) merged(cells, other []byte, columns []codecs.Path) []byte {
	values := valuesOf(cells)
	t.copyColumns(values, other, columns)
	return t.appendCells(nil, values)
}

// bequeath passes on the values of a row that a record is about to delete, if the record says that it gets a new key.
func (t *Table) bequeath(r *record, old version) {
	newKey := keyInHeader(r.Batch, r.row, debezium.NewKeyHeader)
	if !newKey.Exists() || len(old.cells) == 0 || r.place.before(old.place) {
		return
	}
	from, to, cells := bytes.Clone(r.nameOf()), newKey.AppendName(nil), bytes.Clone(old.cells)
	if own := t.handovers.byName[string(from)]; own != nil && own.wanted != nil && len(own.from) > 0 {
		next := *own
		next.cells, next.next = cells, to
		t.setHandover(string(from), &next)
		return
	}
	for {
		h := t.handovers.byName[string(to)]
		if h == nil || h.wanted == nil || !bytes.Equal(h.from, from) {
			t.setHandover(string(to), &handover{t: r.place.t, from: from, cells: cells})
			return
		}
		if t.setHandover(string(to), nil); h.next == nil {
			t.patch(h.key, cells, h.wanted)
			return
		}
		from, to, cells = to, h.next, t.merged(h.cells, cells, h.wanted)
	}
}

// expireHandovers removes the handovers whose other record can no longer come.
func (t *Table) expireHandovers() {
	if len(t.handovers.byName) == 0 || t.reached < 2*handoverMs {
		return
	}
	before := t.reached - t.reached%handoverMs - handoverMs // moves in steps, so that few calls look at all of them
	if before == t.handovers.expired {
		return
	}
	t.handovers.expired = before
	for name, h := range t.handovers.byName {
		if h.t < before {
			if t.setHandover(name, nil); h.lacks {
				t.warnings.addUnknown(t.Topic, h.wanted)
			}
		}
	}
}

func (all *handovers) snapshot(w *dataflow.StateWriter) {
	names := maps.Keys(all.unsaved)
	if w.Full {
		names = maps.Keys(all.byName)
	}
	for _, name := range slices.Sorted(names) {
		key := append([]byte{handoverEntry}, name...)
		if h := all.byName[name]; h != nil {
			w.Put(0, key, h.appendTo(nil))
		} else {
			w.Delete(0, key)
		}
	}
	clear(all.unsaved)
}

func (h *handover) appendTo(dst []byte) []byte {
	dst = entry.AppendTime(dst, h.t)
	if dst = append(dst, 0); h.lacks {
		dst[len(dst)-1] = 1
	}
	for _, text := range [][]byte{h.from, h.cells, h.next, h.key} {
		dst = entry.AppendSized(dst, text)
	}
	return entry.AppendPaths(dst, h.wanted)
}

func (t *Table) restoreHandover(e dataflow.StateEntry) error {
	name := string(e.Key[1:])
	defer func() { delete(t.handovers.unsaved, name); t.changed = 0 }()
	if e.Deleted {
		t.setHandover(name, nil)
		return nil
	}
	r := entry.Reader{Src: bytes.Clone(e.Value)}
	h := &handover{}
	if at := r.Take(8); at != nil {
		h.t = entry.ReadTime(at)
	}
	h.lacks = r.Byte() == 1
	for _, text := range []*[]byte{&h.from, &h.cells, &h.next, &h.key} {
		if read := r.Sized(); len(read) > 0 {
			*text = read
		}
	}
	h.wanted = r.Paths()
	if r.Bad || !t.isRow(h.cells) {
		return entry.ErrDamaged
	}
	t.setHandover(name, h)
	return nil
}
