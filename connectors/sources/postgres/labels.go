package postgres

import (
	"unicode/utf8"

	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// A value of an enum that is added and renamed between two observations looks like one that has only been added. The
// difference is in the changes: they have its first label. So the labels of each row are checked. A new one has to
// be older than the row's transaction, and becomes part of the shape, so that review notices if it is renamed later.

// checkLabels has a table copied if r.scratch.after has a label that its enum does not have any more.
func (rw *rowWriter) checkLabels(t *table) error {
	if t.state == store.Waiting || rw.knowsLabels(t) {
		return nil
	}
	if !t.seen.Snapshot.Sees(rw.tx.xid) {
		if err := rw.observeTable(t); err != nil || !t.storesAll() || rw.knowsLabels(t) {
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
