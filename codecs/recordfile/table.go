package recordfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
)

// sampleBytes is the length of the sample that determines how the columns of a table are read. A buffer of 8 MiB has
// one byte more, which tells whether the text ends with the sample.
const sampleBytes = 8<<20 - 1

// table reads the rows of a CSV file as JSON objects. The member names come from the header.
//
// How a column is read depends on all of its cells: one with a leading zero makes all of them texts. The sample comes
// first. If a later row would change how rows before it have been read, the table ends with an error, so that the
// result never depends on how fast or in which parts a text arrives.
type table struct {
	in        *rowReader
	columns   []column
	hints     Hints
	signs     signs
	header    int    // line of the header; 0 if there is none
	padded    bool   // a space follows every separator
	forms     []form // of the cells of the last row
	row       []byte
	doubts    []string // notes on the layout
	second    int      // line of the first row if it has no number, and so may belong to the header; else 0
	total     example  // the first row that may sum up others
	totals    int      // number of such rows
	seen      int      // last line that notice has looked at
	units     unitsRow
	broken    brokenRows
	ambiguous func(column string, err error) error // see Options.Ambiguous
	checked   bool                                 // checkDecimals has accepted the cells so far
}

// openTable returns a table that has been read up to the end of its header, or nil if the text is not a table.
func openTable(in *lookahead, o Options) (*table, error) {
	separator := separatorByName(o.Name)
	if separator == 0 && (o.Hints.Separator != 0 || o.Hints.HeaderLine > 0) {
		separator = ','
	}
	c, at, ok := in.peekText(0)
	if !ok || separator == 0 && !o.Rows {
		return nil, nil
	}
	if c == '[' && separator != 0 { // a column name in the notation of SQL Server, or JSON
		c, _, _ = in.peekText(at + 1)
	}
	if c == '{' || c == '[' || separator == 0 && !mayBeTable(in, at) {
		return nil, nil
	}
	named := separator != 0
	if hint := separatorLine(in); hint != 0 {
		separator = hint
	}
	if line := o.Hints.HeaderLine; line > 0 {
		if err := skipTo(in, line); err != nil {
			return nil, fmt.Errorf("%s: %w", o.Hints.headerOption(line), err)
		}
	}
	for {
		sample, complete := readAhead(in, o.Pauses)
		if err := in.failed(); isEncodingError(err) {
			return nil, err
		}
		l, err := findLayout(sample, in.line, separator, named, &o.Hints)
		if found := err == nil && l.header >= 0; !complete && (!found || l.header == len(l.rows)-1) {
			in.more()
			continue
		} else if !found {
			return nil, err
		}
		return newTable(in, sample, &l, o.Hints)
	}
}

// readAhead reads ahead until there is a whole sample, and returns its lines. complete is false if the input pauses
// before.
func readAhead(in *lookahead, pauses func() bool) (sample []byte, complete bool) {
	for complete = true; len(in.ahead()) <= sampleBytes; {
		if pauses != nil && pauses() {
			complete = false
			break
		}
		if !in.more() {
			return in.ahead(), true
		}
	}
	sample = in.ahead()[:min(len(in.ahead()), sampleBytes)]
	return sample[:bytes.LastIndexByte(sample, '\n')+1], complete
}

// newTable returns a table that is read from its first row after the header.
func newTable(in *lookahead, sample []byte, l *layout, hints Hints) (*table, error) {
	header := l.rows[l.header]
	t := &table{in: newRows(in, l.separator), hints: hints, header: header.line, padded: isPadded(header.cells)}
	t.doubts = l.notes
	t.signs.said = hints.Decimal
	if l.separator != ';' {
		t.signs.usual = '.'
	}
	if err := t.name(header.cells); err != nil {
		return nil, fmt.Errorf("line %d: %w", t.header, err)
	}
	before := in.taken
	for t.in.line < t.header {
		if _, err := t.in.next(); err != nil {
			return nil, err
		}
	}
	sample = sample[in.taken-before:]
	t.learn(t.rowsOf(sample))
	return t, t.checkTotal(t.rowsOf(sample), cmp.Or(t.signs.said, t.signs.found, '.'))
}

// rowsOf returns a reader for a sample, which begins with the next row.
func (t *table) rowsOf(sample []byte) *rowReader {
	in := t.in.in
	rows := rowsOf(sample, []rune(t.in.separator)[0], in.line)
	rows.isPart = !errors.Is(in.err, io.EOF) || len(sample) < len(in.ahead())
	return rows
}

// name makes the columns with the names of a header.
func (t *table) name(names []string) error {
	names = withoutEmptyEnd(names)
	t.columns, t.forms = make([]column, len(names)), make([]form, len(names))
	seen := map[string]int{}
	for i, name := range names {
		c := &t.columns[i]
		if c.name = plainText(strings.TrimSpace(name)); c.name == "" {
			c.name = "column_" + strconv.Itoa(i+1)
		}
		if first := seen[c.name]; first > 0 {
			return fmt.Errorf("columns %d and %d of the table are both called %q", first, i+1, c.name)
		}
		seen[c.name] = i + 1
		if i > 0 {
			c.member = append(c.member, ',')
		}
		c.member = append(codecs.AppendJSONString(c.member, c.name), ':')
		c.text = slices.Contains(t.hints.Text, c.name)
	}
	return nil
}

// learn determines from the sample how the columns are read. It collects the broken rows, for which next will return an
// error.
func (t *table) learn(sample *rowReader) {
	for {
		cells, err := t.read(sample)
		if t.broken.add(err) {
			continue
		} else if err != nil {
			break
		}
		t.notice(cells, sample.line)
		for i := range min(len(t.columns), len(cells)) {
			if cell := strings.TrimSpace(cells[i]); !t.isNull(cell) {
				t.columns[i].learn(cell, sample.line)
			}
		}
	}
	t.padded = t.padded || t.in.padded || sample.padded
	t.chooseReadings()
}

// chooseReadings determines from the cells so far how the columns are read.
func (t *table) chooseReadings() {
	t.signs.found = decimalOf(t.columns)
	for i := range t.columns {
		t.columns[i].reading = t.columns[i].read(t.signs)
	}
}

// isNull reports whether a cell stands for no value.
func (t *table) isNull(cell string) bool {
	return cell == "" || cell == `\N` || slices.Contains(t.hints.Null, cell) // \N is what MySQL and PostgreSQL export
}

// formOf returns the form of a cell, 0 if it stands for no value.
func (t *table) formOf(column int, cell string) form {
	cell = strings.TrimSpace(cell)
	switch c := &t.columns[column]; {
	case t.isNull(cell):
		return 0
	case c.text || c.forms&isWord != 0: // then the form of other cells does not matter
		return isWord
	}
	return formOf(cell)
}

// isHeader reports whether a row repeats the header, as where files have been joined. In a table with one column, it
// may be a value.
func (t *table) isHeader(cells []string) bool {
	cells = withoutEmptyEnd(cells)
	if len(cells) != len(t.columns) || len(cells) == 1 && t.columns[0].forms&isWord != 0 {
		return false
	}
	for i, cell := range cells {
		if !strings.EqualFold(plainText(strings.TrimSpace(cell)), t.columns[i].name) {
			return false
		}
	}
	return true
}

func (t *table) at() int { return t.in.line }

// next returns the next row that is not empty.
func (t *table) next() ([]byte, error) {
	if t.broken.count > 0 {
		return nil, t.broken.refusal(&t.hints)
	}
	written, err := t.read(t.in)
	if err != nil {
		t.broken.add(err)
		return nil, cmp.Or(t.broken.refusal(&t.hints), err)
	}
	cells := withoutEmptyEnd(written)
	t.notice(cells, t.at())
	if err := t.classify(cells); err != nil {
		return nil, err
	}
	if !t.checked {
		if err := t.checkDecimals(); err != nil {
			return nil, err
		}
		t.checked = true
	}
	t.row = append(t.row[:0], '{')
	for i := range t.columns {
		cell := ""
		if i < len(written) {
			cell = written[i]
		}
		if t.forms[i] == 0 && strings.TrimSpace(cell) == "" && t.isBlankText(i, cell) {
			t.forms[i] = isWord
		}
		if t.padded {
			cell = strings.TrimLeft(cell, " ")
		}
		t.row = t.columns[i].append(t.row, cell, t.forms[i])
	}
	return append(t.row, '}'), nil
}

// classify sets the forms of a row. The error says how the row contradicts those before it.
func (t *table) classify(cells []string) error {
	news := false
	for i := range t.columns {
		t.forms[i] = 0
		if i < len(cells) {
			t.forms[i] = t.formOf(i, cells[i])
		}
		news = news || t.forms[i]&^t.columns[i].forms != 0
	}
	if !news {
		return nil
	}
	t.checked = false
	for i, f := range t.forms {
		if c := &t.columns[i]; f&^c.forms != 0 {
			c.learn(strings.TrimSpace(cells[i]), t.at())
		}
	}
	t.signs.found = decimalOf(t.columns)
	for i := range t.columns {
		c := &t.columns[i]
		next := c.read(t.signs)
		if c.changes(next) {
			return t.contradiction(c, next, t.forms[i])
		}
		c.reading = next
	}
	return nil
}
