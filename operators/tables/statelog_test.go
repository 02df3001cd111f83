package tables

import (
	"math"

	"leat/dataflow"
	"leat/operators/internal/entry"
)

// encode03 is statetest.Rig.EncodeStateLog for a Table. It repeats the unchanged rows too, so a restore has to apply many
// entries over earlier ones.
func encode03(t *Table, w *dataflow.StateWriter) {
	for e := range t.rows.Changes(w.Full) {
		if e.Deleted {
			w.Delete(0, append([]byte{rowEntry}, e.Key...))
		}
	}
	for e := range t.rows.Changes(true) {
		var v version
		v.read(e.Key, e.Value)
		if !t.waits(&v) {
			encodeRow03(t, w, &v)
		}
	}
	for _, c := range t.changes.after(t.changes.emitted) {
		if v, found := t.lookup(c.key); found {
			encodeRow03(t, w, &v)
		}
	}
	for i := range t.truncations {
		encodeNote(w, truncationNote, nil, t.truncations[i].appendTo(nil))
	}
	for e := range t.carryovers.byName.Changes(w.Full) {
		encodeNote(w, carryoverNote, e.Key, e.Value)
	}
}

// encodeRow03 encodes a row. Release 0.3 does not purge, so a truncated row is a deleted one that waits.
func encodeRow03(t *Table, w *dataflow.StateWriter, v *version) {
	before, waits := v.cells, t.waits(v)
	if waits {
		before = t.changes.before(v.change)
	}
	if len(v.cells) > 0 && t.isTruncated(v) {
		v, waits = &version{key: v.key, place: v.place, alias: v.alias}, true
	}
	value := entry.AppendSized(appendPlace(nil, v.place), v.cells)
	if waits {
		value = entry.AppendSized(append(value, beforeSection), before)
	}
	w.Put(0, append([]byte{rowEntry}, v.key...), value)
	if sections := v.appendSections(nil); len(sections) > 0 {
		limit := w.ChunkBytes
		w.ChunkBytes = math.MaxInt // the note is in the chunk of its row
		encodeNote(w, sectionsNote, v.key, sections)
		w.ChunkBytes = limit
	}
}

func encodeNote(w *dataflow.StateWriter, kind byte, name, value []byte) {
	w.Delete(0, append(entry.AppendSized(append([]byte(notePrefix), kind), name), value...))
}

// encodeLookup03 is statetest.Rig.EncodeStateLog for a Lookup.
func encodeLookup03(l *Lookup, w *dataflow.StateWriter) {
	for e := range l.found.Changes(w.Full) {
		key := append([]byte{lookupEntry}, e.Key...)
		if e.Deleted {
			w.Delete(0, key)
		} else {
			w.Put(0, key, e.Value)
		}
	}
}
