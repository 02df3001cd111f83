package sqltable

import (
	"slices"
	"strings"
	"unicode"

	"leat/codecs/recordfile"
	"leat/queries/sql/linerecord"
	"leat/queries/sql/sqltype"
)

// Member is a member of the records of a topic, with the type that a table declares for it.
type Member struct {
	Name string
	Type sqltype.Type
	// Format is that of the table if it HasLines.
	Format string
}

// Members returns the members that the columns of a table read.
func (d *Definition) Members() (members []Member) {
	for _, c := range d.Stored().Columns {
		m := Member{Name: c.member(), Type: c.Type}
		if d.HasLines() {
			m.Format = d.Option("format")
		}
		members = append(members, m)
	}
	return members
}

// LinesOf returns nil unless all tables over a topic read lines. The result then finds the header of CSV, which has the
// names of the members, apart from case and punctuation.
func LinesOf(declared []Member) (isHeader func(line []byte) bool) {
	if len(declared) == 0 || slices.ContainsFunc(declared, func(m Member) bool { return m.Format == "" }) {
		return nil
	}
	letters := func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}
	var header string
	for _, m := range declared {
		if m.Format == linerecord.CSV {
			header += strings.Map(letters, m.Name)
		}
	}
	return func(line []byte) bool { return header != "" && strings.Map(letters, string(line)) == header }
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
