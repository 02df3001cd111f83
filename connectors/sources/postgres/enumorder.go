package postgres

import (
	"maps"
	"slices"

	"leat/queries/source/store"
)

// enums returns the labels of the table's enum columns, for store.Table.Enums. If the catalogs no longer show a column
// as an enum, its stored labels are used, because the records in the topic lag behind the catalogs.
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

// reviewEnums stores the enum labels last read from the catalogs, because queries compare enum values by the order of
// the labels. Until its first copy begins, a table keeps the labels that Kind.Check has found.
func (t *table) reviewEnums() {
	same := func(a, b store.Enum) bool { return a.ID == b.ID && slices.Equal(a.Labels, b.Labels) }
	if t.detail.Shape.OID != 0 && !maps.EqualFunc(t.enums(), t.writer.Table().Enums, same) {
		t.describe(nil)
	}
}
