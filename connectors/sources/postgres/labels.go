package postgres

import (
	"unicode/utf8"

	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// If an enum value is added and then renamed between two reads of the catalogs, it looks as if it had only been added.
// But the rows streamed in between have the original label. So the labels in each row are checked. A label that is not
// known yet must be older than the row's transaction. It is then added to the table's shape, so that the reviewer
// notices a later rename.

// checkLabels queues a copy of t if the new row, rw.scratch.after, has an enum label that no longer exists.
func (rw *rowWriter) checkLabels(t *table) error {
	if t.state == store.Waiting || rw.knowsLabels(t) {
		return nil
	}
	if !t.seen.Snapshot.Sees(rw.tx.xid) {
		if err := rw.reviewer.observeTable(t); err != nil || !t.storesAll() || rw.knowsLabels(t) {
			return err
		}
	}
	rw.tables.recopy(t, typesChanged)
	return nil
}

func (rw *rowWriter) knowsLabels(t *table) bool {
	s := &t.detail.Shape
	accept := func(l introspect.Label) bool {
		if _, known := s.Versions.Types[l.OID]; known {
			return true
		}
		if int32(l.Version-rw.tx.xid) >= 0 {
			return false
		}
		s.watchLabel(l)
		t.describe(nil)
		return true
	}
	for i, text := range rw.scratch.after.Texts {
		// A label that is not valid UTF-8 cannot be compared, because the catalogs are read as JSON.
		if e := t.seen.Enums[s.Columns[i].Number]; e != nil && text != nil && !e.All(text, accept) && utf8.Valid(text) {
			return false
		}
	}
	return true
}
