package postgres

import (
	"maps"
	"slices"

	"leat/queries/source/store"
)

// enums returns store.Table.Enums for the shape of a table. A column that the last observation does not show as an enum
// keeps its stored labels, because the observation is ahead of the records.
func (t *table) enums() map[string]store.Enum {
	s, stored, enums := &t.detail.Shape, t.writer.Table().Enums, map[string]store.Enum{}
	for _, c := range s.Columns {
		if c.Family != store.FamilyEnum {
			continue
		}
		if e, ok := t.seen.Enums[c.Number].Enum(); ok && t.seen.OID == s.OID {
			enums[c.Name] = e
		} else if e, ok := stored[c.Name]; ok {
			enums[c.Name] = e
		}
	}
	return enums
}

// reviewEnums stores the observed enum labels, whose order queries use to compare values. Before its first copy, a
// table has no shape, and keeps the labels that Check has found.
func (t *table) reviewEnums() {
	same := func(a, b store.Enum) bool { return a.ID == b.ID && slices.Equal(a.Labels, b.Labels) }
	if t.detail.Shape.OID != 0 && !maps.EqualFunc(t.enums(), t.writer.Table().Enums, same) {
		t.describe(nil)
	}
}
