package sqltable

import (
	"bytes"
	"errors"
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
	// Format is "text" or "csv" if the records of the table are lines, and otherwise "".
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

// LinesOf returns nil unless all tables over a topic read lines.
func LinesOf(declared []Member) recordfile.LineCheck {
	if len(declared) == 0 || slices.ContainsFunc(declared, func(m Member) bool { return m.Format == "" }) {
		return nil
	}
	var names []string
	for _, m := range declared {
		if m.Format == linerecord.CSV {
			names = append(names, lettersOf(m.Name))
		}
	}
	return func(line []byte, first bool) (isHeader bool, _ error) {
		switch {
		case names == nil:
		case bytes.Count(line, []byte(`"`))%2 == 1 && slices.ContainsFunc(cellsOf(line), beginsWithQuote):
			return false, errors.New("a quoted cell does not end in this line, but each line would be a record of the table; " +
				"if the cell has a line break, load the file with: leat sql 'COPY NAME FROM STDIN CSV HEADER' <FILE")
		case first:
			return checkHeader(line, names)
		}
		return false, nil
	}
}

// checkHeader reports whether a line has some names, apart from case and punctuation. Another order is an error.
func checkHeader(line []byte, names []string) (isHeader bool, _ error) {
	if lettersOf(string(line)) == strings.Join(names, "") {
		return true, nil
	}
	cells := cellsOf(line)
	for i := range cells {
		cells[i] = lettersOf(cells[i])
	}
	if slices.Equal(slices.Sorted(slices.Values(cells)), slices.Sorted(slices.Values(names))) {
		return false, errors.New("the header has the columns of the table in another order, but the cells would fill them " +
			"in the order of the table; load the file with COPY and a list of its columns")
	}
	return false, nil
}

// cellsOf splits a line at the usual delimiters, also within quotes.
func cellsOf(line []byte) []string {
	return strings.FieldsFunc(string(line), func(r rune) bool { return strings.ContainsRune(",;|\t", r) })
}

func beginsWithQuote(cell string) bool { return cell[0] == '"' }

func lettersOf(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, text)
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
