package sqltable

import (
	"strings"

	"leat/codecs/recordfile"
	"leat/queries/sql/sqltype"
)

// Member is a member of the records of a topic, with the type that a table declares for it.
type Member struct {
	Name string
	Type sqltype.Type
}

// Members returns the members that the columns of a table read.
func (d *Definition) Members() (members []Member) {
	for i := range d.Columns {
		members = append(members, Member{d.Columns[i].member(), d.Columns[i].Type})
	}
	return members
}

// CellsOf returns how a column of a CSV file is read, so that declared members get the values that COPY would give
// them. As in SQL, a name in lower case also matches a column with capital letters.
func CellsOf(declared []Member, column string) recordfile.Cells {
	cells, lower := recordfile.DetectedCells, strings.ToLower(column)
	for _, m := range declared {
		switch t := m.Type; {
		case m.Name != column && m.Name != lower:
		case t.IsText(), t.Is(sqltype.Bytea), t.Is(sqltype.UUID):
			return recordfile.TextCells
		case t.Is(sqltype.JSONB):
			cells = recordfile.JSONCells
		}
	}
	return cells
}
