package recordfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// csvRecords reads the rows of a CSV file as the records of a LineTable: with its delimiter, with its columns in their
// order, and with numbers and nulls in its notation.
//
// A file is refused if its sample has rows that the table cannot read, unless the table skips them. After the sample
// such a row becomes a bad record, so that a load does not end halfway. Only an ambiguous number ends it.
type csvRecords struct {
	placement
	file      *table // has the columns of the file
	decimal   byte   // the decimal sign; 0 if neither a hint nor the sample shows it
	allQuoted bool   // even the names of the header are in quotes
	notes     []string
	short     example // the first row that lacks cells
	ambiguous error   // about the first number like 1.204 or 1,204 whose decimal sign is unknown
	dates     dateOrder
	cells     []string
	record    []byte
	line      []byte
}

// openCSV returns the records of a file for one of some tables, which all read CSV.
func openCSV(in *lookahead, tables []LineTable, o Options) (*csvRecords, error) {
	h := &o.Hints
	separator := cmp.Or(h.Separator, separatorLine(in))
	if h.HeaderLine > 0 {
		if err := skipTo(in, h.HeaderLine); err != nil {
			return nil, fmt.Errorf("%s: %w", h.headerOption(h.HeaderLine), err)
		}
	}
	_, start, _ := in.peekText(0)
	if _, err := in.peekLineAt(start); err != nil {
		return nil, in.located(err)
	}
	if o.Prompt {
		o.Pauses = func() bool { return in.err == nil }
	}
	sample, _ := readAhead(in, o.Pauses)
	if err := in.failed(); isEncodingError(err) {
		return nil, err
	}
	r := &csvRecords{placement: findPlacement(sample, in.line, tables, separator, h), decimal: h.Decimal}
	r.file = &table{in: newRows(in, r.separator), hints: *h, padded: isPadded(withoutEmptyEnd(r.row.cells))}
	r.file.in.exact = true
	before := in.taken
	if err := r.readHeader(start); err != nil {
		return nil, err
	}
	sample = sample[in.taken-before:]
	r.findDecimal(r.file.rowsOf(sample))
	if err := r.check(r.file.rowsOf(sample)); err != nil {
		return nil, err
	}
	return r, r.file.checkTotal(r.file.rowsOf(sample), cmp.Or(r.decimal, '.'))
}

// readHeader consumes the header if there is one, and names the columns of the file. start is the index of the first
// byte that is not white space.
func (r *csvRecords) readHeader(start int) (err error) {
	t, names := r.file, r.row.cells
	if r.isHeader {
		if r.notes, err = r.settle(); err != nil {
			return err
		}
		first := t.in.in.line + bytes.Count(t.in.in.ahead()[:start], []byte{'\n'})
		if first < r.row.line && !slices.Contains(t.hints.SkipLines, first) {
			r.notes = append(r.notes, fmt.Sprintf("line %d is the header, and the lines above it are skipped", r.row.line))
		}
		t.header = r.row.line
		_ = skipTo(t.in.in, t.header) // both steps have succeeded in the sample
		_, _ = t.in.next()
		r.allQuoted = len(names) > 1 && len(t.in.quotedCells) == len(names)
	} else {
		names = nil
		for _, c := range r.table.Columns {
			names = append(names, c.Name)
		}
		if r.hasWidth() && isNames(r.row.cells) && !slices.ContainsFunc(r.table.Columns, isTyped) {
			r.notes = append(r.notes, fmt.Sprintf("line %d is read as a row, because it does not have the names of the "+
				"columns; if it is the header, add %s", r.row.line, t.hints.headerOption(r.row.line)))
		}
	}
	if err := t.name(names); err != nil {
		return fmt.Errorf("line %d: %w", t.header, err)
	}
	for i := range t.columns {
		t.columns[i].text, t.columns[i].forms = true, isWord // the table has the types, so none is detected
	}
	return nil
}

func isTyped(c LineColumn) bool { return !c.IsText }

// findDecimal sets the decimal sign by the numbers of the sample, unless a hint has set it.
func (r *csvRecords) findDecimal(sample *rowReader) {
	var all form
	var implied byte
	for broken := (brokenRows{}); r.decimal == 0; {
		cells, err := r.file.read(sample)
		if err != nil && !broken.add(err) {
			break
		}
		for k, i := range r.sources {
			if c := &r.table.Columns[k]; c.IsNumber && i >= 0 && i < len(cells) {
				cell := strings.TrimSpace(cells[i])
				all |= numberForm(cell)
				implied = cmp.Or(implied, r.impliedDecimal(c, cell))
			}
		}
	}
	switch {
	case all&hasPoint != 0:
		r.decimal = '.'
	case all&hasComma != 0:
		r.decimal = ','
	case implied != 0:
		r.decimal = implied
	}
}

// impliedDecimal returns the decimal sign that follows from a cell like 1,369 in a column of integers, or else 0. The
// cell must have the thousands separator that is usual in its file: a point between semicolons, and otherwise a comma.
func (r *csvRecords) impliedDecimal(c *LineColumn, cell string) byte {
	grouped, decimal := mayComma, byte('.')
	if r.separator == ';' {
		grouped, decimal = mayPoint, ','
	}
	if numberForm(cell)&grouped == 0 || strings.HasSuffix(cell, "000") { // 1,000 is an integer in both readings
		return 0
	}
	if c.Check("0.5") == nil {
		return 0
	}
	return decimal
}

// check returns an error if the sample has rows that the table would neither read nor skip.
func (r *csvRecords) check(sample *rowReader) error {
	var broken brokenRows
	rows, h := 0, &r.file.hints
	for ; ; rows++ {
		err := r.read(sample)
		for k := 0; err == nil && k < len(r.cells); k++ {
			err = r.checkCell(k, sample.line)
		}
		if err != nil && !broken.add(err) {
			break
		}
	}
	switch most := 2*broken.count > rows; {
	case r.ambiguous != nil:
		return r.ambiguous
	case r.dates.dayFirst.line > 0 && r.dates.monthFirst.line == 0:
		return r.dates.refusal()
	case broken.count == 0:
		return nil
	case r.table.Skips:
		r.notes = append(r.notes, fmt.Sprintf("%v; the table skips such rows", broken.first))
		return nil
	case most && broken.first.column != "" && broken.count > 1:
		return fmt.Errorf("%w; most rows are broken, so change the file, or declare %q as text and convert it in a "+
			"generated column", broken.first, broken.first.column)
	case most && !r.isHeader && broken.count > 1:
		return fmt.Errorf("%w; put a line with the names of the columns above the rows", broken.first)
	case broken.count > maxListed:
		return fmt.Errorf("%w; to skip them, give the table the option bad_records = 'skip'", broken.refusal(h))
	}
	return broken.refusal(h)
}

func (r *csvRecords) checkCell(k, line int) error {
	c := &r.table.Columns[k]
	if r.cells[k] == nullCell {
		return nil
	}
	if c.HasDate {
		r.dates.add(c.Name, r.cells[k], line)
	}
	if err := c.Check(r.cells[k]); err != nil {
		return &brokenRow{line: line, column: c.Name, reason: fmt.Sprintf("line %d, column %q: %v", line, c.Name, err)}
	}
	return nil
}

// nullCell stands for null in csvRecords.cells. No cell is equal to it, because it is not UTF-8.
const nullCell = "\xff"

// read sets cells to those of the next row, in the order of the table.
func (r *csvRecords) read(in *rowReader) error {
	written, err := r.file.read(in)
	if err != nil {
		return err
	}
	if len(written) < len(r.file.columns) {
		if !r.isHeader {
			return r.file.wrongWidth(in.line, len(written))
		}
		r.short.keep("", in.line)
	}
	r.file.notice(written, in.line)
	r.cells = r.cells[:0]
	for k, i := range r.sources {
		switch c := &r.table.Columns[k]; {
		case i < 0 || i >= len(written):
			r.cells = append(r.cells, nullCell)
		case c.IsText:
			r.cells = append(r.cells, r.text(in, i))
		default:
			r.cells = append(r.cells, r.value(c, strings.TrimSpace(written[i]), in.line))
		}
	}
	return nil
}

// text returns a cell of the last row for a column of text. "" in quotes is the empty text, unless the file has quotes
// around everything.
func (r *csvRecords) text(in *rowReader, i int) string {
	cell := in.cells[i]
	_, quoted := slices.BinarySearch(in.quotedCells, i)
	if r.file.padded && !quoted {
		cell = strings.TrimLeft(cell, " ")
	}
	if cell == "" && quoted && !(r.allQuoted && len(in.quotedCells) == len(in.cells)) {
		return ""
	}
	if r.file.isNull(cell) {
		return nullCell
	}
	if text, ok := textFormula(cell); ok {
		return text
	}
	return plainText(cell)
}

// value returns a cell for a column with another type than text.
func (r *csvRecords) value(c *LineColumn, cell string, line int) string {
	if r.file.isNull(cell) || isMissingWord(cell) && c.Check(cell) != nil { // NaN is a value of some types
		return nullCell
	}
	if !c.IsNumber {
		return cell
	}
	f, decimal := numberForm(cell), cmp.Or(r.decimal, '.')
	if r.decimal == 0 && (f&mayComma != 0 || f&mayPoint != 0 && r.separator == ';') {
		if r.ambiguous == nil {
			r.ambiguous = r.file.hints.ambiguous(c.Name, example{cell, line})
		}
		return cell
	}
	switch {
	case f == 0, f == isWhole && isDigits(cell), f&hasComma != 0 && decimal == '.':
		return cell
	case f&hasPoint != 0:
		decimal = '.'
	case f&isGroups != 0:
		decimal = 0
	}
	cell = string(appendNumber(nil, cell, decimal))
	if whole, zeros, ok := strings.Cut(cell, "."); ok && strings.Trim(zeros, "0") == "" && c.Check(cell) != nil {
		return whole // integers are often written like 12.0
	}
	return cell
}

func (r *csvRecords) at() int { return r.file.at() }

func (r *csvRecords) next() ([]byte, error) {
	for r.record = r.record[:0]; len(r.record) == 0; { // the record is empty if the only column is null
		err := r.read(r.file.in)
		err = cmp.Or(err, r.ambiguous)
		if _, isBroken := errors.AsType[*brokenRow](err); isBroken {
			r.record = r.table.appendBroken(r.record, r.file.in.raw)
		} else if err != nil {
			return nil, err
		} else {
			r.record = r.table.appendRow(r.record, r.cells)
		}
	}
	r.line = appendLine(r.line[:0], r.record)
	return r.line, nil
}

func (t *LineTable) appendRow(dst []byte, cells []string) []byte {
	special := string([]byte{t.Delimiter, '"', '\r', '\n'})
	for k, cell := range cells {
		if k > 0 {
			dst = append(dst, t.Delimiter)
		}
		switch {
		case cell == nullCell:
		case cell == "" || strings.ContainsAny(cell, special):
			dst = append(append(append(dst, '"'), strings.ReplaceAll(cell, `"`, `""`)...), '"')
		default:
			dst = append(dst, cell...)
		}
	}
	return dst
}

// appendBroken appends a row that could not be split into the columns of its file. If it happens to have a cell for
// each column of the table, it gets another one, so that it is a bad record instead of a row with misplaced values.
func (t *LineTable) appendBroken(dst, row []byte) []byte {
	row = row[:contentEnd(row)]
	cells, quoted := 1, false
	for _, c := range row {
		if quoted = quoted != (c == '"'); c == t.Delimiter && !quoted {
			cells++
		}
	}
	dst = append(dst, row...)
	if cells == len(t.Columns) && !quoted {
		dst = append(dst, t.Delimiter)
	}
	return dst
}

func (r *csvRecords) allNotes() []string {
	notes := slices.Concat(r.notes, r.file.notes(), r.dates.notes())
	if line := r.short.line; line > 0 {
		notes = append(notes, fmt.Sprintf("line %d has fewer cells than the header; the missing cells of such rows are null",
			line))
	}
	return notes
}
