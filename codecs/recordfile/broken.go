package recordfile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"leat/internal/usertext"
)

// brokenRow is the error for a row of a table that cannot be read, although the rows after it can.
type brokenRow struct {
	line    int
	reason  string // begins with the line
	column  string // whose cell does not fit its type; "" if the row cannot be split
	unended bool   // the text ends within a quoted cell
}

func (b *brokenRow) Error() string { return b.reason }

// read returns the cells of the next row that is not empty, a header, or a line to skip. After a *brokenRow, the next
// call continues with the following row.
func (t *table) read(in *rowReader) ([]string, error) {
	for {
		written, err := in.next()
		broken, isBroken := errors.AsType[*brokenRow](err)
		switch cells := withoutEmptyEnd(written); {
		case isBroken && broken.unended && in.isPart: // the cell may end after the sample
			return nil, io.EOF
		case err != nil && !isBroken:
			return nil, err
		case slices.Contains(t.hints.SkipLines, in.line):
		case isBroken:
			return nil, err
		case len(cells) == 0 || t.isHeader(cells):
		case len(cells) > len(t.columns) && usertext.JoinsLines(in.raw):
			return nil, &brokenRow{line: in.line, reason: fmt.Sprintf("line %d has too many cells, and a carriage return "+
				`(CR) among them; if that ends a line, convert the file first: tr '\r' '\n'`, in.line)}
		case len(cells) > len(t.columns):
			return nil, t.wrongWidth(in.line, len(cells))
		default:
			return written, nil
		}
	}
}

func (t *table) wrongWidth(line, cells int) *brokenRow {
	if t.header == 0 {
		return &brokenRow{line: line, reason: fmt.Sprintf("line %d has %d cells, but the table has %d columns, and the "+
			"file has no header that names them", line, cells, len(t.columns))}
	}
	return &brokenRow{line: line, reason: fmt.Sprintf("line %d of the table has %d cells, and its header in line %d has "+
		"%d: a separator inside a value needs quotes around the value", line, cells, t.header, len(t.columns))}
}

// brokenRows collects the broken rows of a sample, so that a file is refused before any of its rows is used, and with
// all that has to be skipped.
type brokenRows struct {
	first *brokenRow
	count int
	lines []string // of the first maxListed
}

// maxListed is the highest number of lines that a message advises to skip.
const maxListed = 50

// add reports whether an error is a *brokenRow, and then adds it.
func (b *brokenRows) add(err error) bool {
	row, is := errors.AsType[*brokenRow](err)
	if !is {
		return false
	}
	if b.count++; b.count == 1 {
		b.first = row
	}
	if b.count <= maxListed {
		b.lines = append(b.lines, strconv.Itoa(row.line))
	}
	return true
}

// refusal returns the error for the rows, or nil if there are none.
func (b *brokenRows) refusal(h *Hints) error {
	if b.count == 0 {
		return nil
	}
	lines := b.lines
	if h.Parameters { // a parameter cannot be repeated
		for _, line := range h.SkipLines {
			lines = append(lines, strconv.Itoa(line))
		}
	}
	option := h.option("skip-line", strings.Join(lines, ","))
	switch {
	case b.count == 1:
		return fmt.Errorf("%w; to leave out this row, add %s", b.first, option)
	case b.count <= maxListed:
		return fmt.Errorf("%w; to leave out all %d broken rows, add %s", b.first, b.count, option)
	}
	return fmt.Errorf("%w; at least %d rows are broken", b.first, b.count)
}
