package sqltable

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/recordfile"
	"leat/codecs/temporal"
	"leat/queries/sql/linerecord"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Member is a member of the records of a topic, with the type that a table declares for it.
type Member struct {
	Name string
	Type sqltype.Type
	Line Line
}

// Line says where a member is in the records of a table that reads lines. It is zero for other tables.
type Line struct {
	Format    string `json:"format,omitempty"`    // "text" or "csv"
	Position  int    `json:"position,omitempty"`  // of the cell, from 1
	Delimiter string `json:"delimiter,omitempty"` // of CSV
	Skips     bool   `json:"skips,omitempty"`     // the table skips bad records
}

// Members returns the members that the columns of a table read.
func (d *Definition) Members() (members []Member) {
	for i, c := range d.Stored().Columns {
		m := Member{Name: c.member(), Type: c.Type}
		if d.HasLines() {
			m.Line = lineOf(d.Option("format"), d.delimiter(), i)
			m.Line.Skips = d.SkipsBadRecords()
		}
		members = append(members, m)
	}
	return members
}

// MembersOfLines returns the members of a source of a spec that reads lines. They are texts, since it has no types.
func MembersOfLines(f *linerecord.Format) (members []Member) {
	for i, name := range f.Columns {
		members = append(members, Member{Name: name, Type: sqltype.Of(sqltype.Text), Line: lineOf(f.Name, f.Delimiter, i)})
	}
	return members
}

func lineOf(format, delimiter string, column int) Line {
	line := Line{Format: format, Position: column + 1}
	if format == linerecord.CSV {
		line.Delimiter = cmp.Or(delimiter, ",")
	}
	return line
}

// LineTables returns the tables that have declared some members, or nil unless all of them read lines.
func LineTables(declared []Member) (tables []recordfile.LineTable) {
	if slices.ContainsFunc(declared, func(m Member) bool { return m.Line.Format == "" }) {
		return nil
	}
	for _, m := range declared {
		if m.Line.Position == 1 || tables == nil {
			tables = append(tables, recordfile.LineTable{Skips: m.Line.Skips})
		}
		if m.Line.Delimiter != "" {
			t := &tables[len(tables)-1]
			t.Delimiter, t.Columns = m.Line.Delimiter[0], append(t.Columns, lineColumn(m))
		}
	}
	return tables
}

func lineColumn(m Member) recordfile.LineColumn {
	t := m.Type
	c := conversion{Column: &Column{Type: t}, inLine: true, hasJSON: t.Array || t.Is(sqltype.JSONB), zone: time.UTC}
	check := func(cell string) error {
		if _, isNumber := codecs.ParseNumber(cell); isNumber && t.IsTime() && !t.Is(sqltype.Date) {
			return nil // its unit is an option of the table
		}
		c.texts = c.texts[:0]
		if _, err := c.value(codecs.StringValue(cell)); sqlstate.As(err) != nil {
			return errors.New(sqlstate.As(err).Message)
		}
		return nil
	}
	return recordfile.LineColumn{
		Name: m.Name, IsText: t.IsText(), IsNumber: t.IsNumber(), HasDate: temporal.HasDate(t.Base.Logical()), Check: check,
	}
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
