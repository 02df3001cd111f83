package tables

import (
	"slices"

	"leat/codecs"
)

// AppendKey appends the canonical key of a row that the table has emitted.
func (t *Table) AppendKey(dst []byte, columns *codecs.Columns, row int) []byte {
	for _, c := range t.Keys {
		dst = codecs.AppendKey(dst, columns.Cols[c].Value(row))
	}
	return dst
}

// Emitted returns the cells of the row of a key as it was last emitted, as package entry writes them; nil if there is
// none. A batch counts as emitted when Emit has returned without an error. The cells do not change afterwards.
func (t *Table) Emitted(key []byte) (cells []byte) {
	number, known := t.find(key)
	if !known {
		return nil
	}
	row := t.rows.Get(number)
	if t.marks[number]&waits != 0 {
		row = t.changes[slices.IndexFunc(t.changes, func(c change) bool { return c.row == number })].before
	}
	if cells = cellsOf(row); len(cells) == 0 {
		return nil
	}
	return cells
}
