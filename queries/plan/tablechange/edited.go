package tablechange

import (
	"slices"

	"leat/codecs"
	"leat/queries/plan/rowformat"
	"leat/queries/spec"
)

// copyOfRow returns a copy of the type of rows whose list of columns may be changed.
func copyOfRow(row *codecs.Type) *codecs.Type {
	own := *row
	own.Fields = slices.Clone(row.Fields)
	return &own
}

// Edited implements spec.SourceTables for an edit. The query keeps the keys and the types that its state was
// computed with, and learns the columns that have been added since.
type Edited struct {
	Pinned  spec.PinnedTables
	Present spec.SourceTables
}

// SourceTable implements spec.SourceTables.
func (e Edited) SourceTable(topic string) (*spec.SourceTable, error) {
	now, err := e.Present.SourceTable(topic)
	pinned, _ := e.Pinned.SourceTable(topic)
	if pinned == nil || err != nil {
		return now, err
	}
	if now == nil {
		return pinned, nil
	}
	both := *pinned
	both.Row, both.Declared = copyOfRow(pinned.Row), now.Declared
	for _, f := range now.Row.Fields {
		if rowformat.Column(both.Row, f.Name) == nil {
			both.Row.Fields = append(both.Row.Fields, f)
		}
	}
	return &both, nil
}
