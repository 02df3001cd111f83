package recordfile

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// separators has the possible separators between cells.
const separators = ",;\t|"

// layoutBytes is the length of the text by which the separator and the header of a table are detected, unless its first
// lines are longer.
const layoutBytes = 64 << 10

// layout is the format of a table.
type layout struct {
	rows      []sampleRow // the first ones
	separator rune
	header    int      // index of the header in rows; -1 if the text is not a table
	notes     []string // about other plausible layouts
}

// sampleRow is a row of the sample.
type sampleRow struct {
	cells []string
	line  int
}

// findLayout detects the format of a table from its beginning, which has whole lines. separator is the expected one, or
// 0. named is true if the name of the file says that it is a table.
func findLayout(sample []byte, line int, separator rune, named bool, h *Hints) (l layout, err error) {
	head := sample
	for n := layoutBytes; n < len(sample); n *= 2 {
		if end := bytes.LastIndexByte(sample[:n], '\n') + 1; bytes.Count(sample[:end], []byte{'\n'}) > 2 {
			head = sample[:end]
			break
		}
	}
	l = layout{header: -1}
	if l.separator = h.Separator; l.separator != 0 {
		l.rows = sampleRows(head, line, l.separator)
	} else {
		l.rows, l.separator = readSample(head, line, separator)
	}
	if l.separator == 0 || len(l.rows) == 0 || !named && len(l.rows) < 2 {
		return l, nil
	}
	if h.Separator == 0 {
		l.doubtSeparator(head, line, h)
		l.doubtOneColumn(head, line, h)
	}
	if h.HeaderLine > 0 {
		l.header = 0 // the lines above it have been skipped
		return l, nil
	}
	return l, l.findHeader(named, h)
}

// skipTo consumes the lines before one. They need not be rows of the table.
func skipTo(in *lookahead, line int) error {
	for {
		n, err := in.peekLine()
		switch {
		case err != nil:
			return err
		case n == 0:
			return fmt.Errorf("the file has only %d lines", in.line-1)
		case in.line >= line:
			return nil
		}
		in.takeLine(n)
	}
}

// mayBeTable returns false if the first two lines show that the text is not a table, so that the sample need not be
// read. In a table, one of the two lines is the header, possibly after a title.
func mayBeTable(in *lookahead, from int) bool {
	for range 2 {
		c, start, ok := in.peekText(from)
		if !ok || !isName(string(rune(c))) {
			return false
		}
		end, err := in.peekLineAt(start)
		if err != nil || bytes.ContainsAny(in.ahead()[start:end], separators) {
			return err == nil
		}
		from = end
	}
	return false
}

// separatorLine consumes a first line like "sep=;", which defines the separator for spreadsheets, and returns the
// separator. It returns 0 if there is no such line.
func separatorLine(in *lookahead) rune {
	n, err := in.peekLine()
	if err != nil {
		return 0
	}
	line := strings.TrimRight(string(in.ahead()[:n]), "\r\n")
	if len(line) != len("sep=;") || !strings.HasPrefix(strings.ToLower(line), "sep=") {
		return 0
	}
	in.take(n)
	return rune(line[len(line)-1])
}

// fit says how well a separator fits a table. Of two separators, the one with the first larger number fits better.
type fit struct {
	even    int // rows with the usual number of cells, which is more than one
	numbers int // columns of numbers
	tight   int // 1 if not every separator is followed by a space, as a comma in a text is
	width   int // usual number of cells
}

func (f fit) compare(g fit) int {
	return slices.Compare([]int{f.even, f.numbers, f.tight, f.width}, []int{g.even, g.numbers, g.tight, g.width})
}

// readSample parses the sample with the separator that fits best. wanted is the expected separator, or 0. It is
// preferred to others with the same result, and used for tables with one column. found is 0 if wanted is 0 and the text
// does not look like a table.
func readSample(sample []byte, line int, wanted rune) (rows []sampleRow, found rune) {
	var best fit
	if wanted != 0 {
		rows = sampleRows(sample, line, wanted)
		best, found = fitOf(rows), wanted
	}
	for _, separator := range separators {
		read := sampleRows(sample, line, separator)
		fit := fitOf(read)
		if fit.even > 0 && fit.compare(best) > 0 && (2*fit.even > len(read) || wanted != 0) {
			best, rows, found = fit, read, separator
		}
	}
	return rows, found
}

func fitOf(rows []sampleRow) (f fit) {
	counts := map[int]int{}
	for _, row := range rows {
		if width := len(row.cells); width > 1 {
			counts[width]++
			if n := counts[width]; n > f.even || n == f.even && width > f.width {
				f.even, f.width = n, width
			}
		}
	}
	forms := make([]form, f.width)
	first := true
	for _, row := range rows {
		if len(row.cells) != f.width {
			continue
		}
		for i, cell := range row.cells {
			if i > 0 && !strings.HasPrefix(cell, " ") {
				f.tight = 1
			}
			if !first { // which may be the header
				forms[i] |= formOf(strings.TrimSpace(cell))
			}
		}
		first = false
	}
	for _, all := range forms {
		if all&isNumeric != 0 && all&isWord == 0 {
			f.numbers++
		}
	}
	return f
}

// sampleRows returns the rows up to the first one that cannot be read.
func sampleRows(sample []byte, line int, separator rune) (rows []sampleRow) {
	r := rowsOf(sample, separator, line)
	for {
		cells, err := r.next()
		if err != nil {
			return rows
		}
		rows = append(rows, sampleRow{slices.Clone(cells), r.line})
	}
}

// withoutEmptyEnd returns a row without the empty cells at its end.
func withoutEmptyEnd(cells []string) []string {
	for len(cells) > 0 && strings.TrimSpace(cells[len(cells)-1]) == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// filled returns the number of cells in a row that are not empty.
func filled(cells []string) int {
	n := 0
	for _, cell := range cells {
		if strings.TrimSpace(cell) != "" {
			n++
		}
	}
	return n
}

// findHeader sets the index of the header, unless there is none. named is true if the name of the file says that it is
// a table.
func (l *layout) findHeader(named bool, h *Hints) error {
	first := firstWideRow(l.rows)
	if first < 0 {
		return nil
	}
	first = l.belowPreamble(first, h)
	row := l.rows[first]
	if !named && slices.ContainsFunc(row.cells, func(cell string) bool { return !isName(strings.TrimSpace(cell)) }) {
		return nil
	}
	if number := firstNumber(row.cells); number != "" {
		return fmt.Errorf("line %d: the table has no header with the names of its columns, because %q looks like a "+
			"value; if it is a name, add %s", row.line, number, h.headerOption(row.line))
	}
	l.header = first
	l.doubtHeader(h)
	l.doubtTitle(h)
	return nil
}

// firstNumber returns the first cell that is a number other than a year, "" if there is none.
func firstNumber(cells []string) string {
	for _, cell := range cells {
		if cell = strings.TrimSpace(cell); isNumber(cell) && !isYear(cell) {
			return cell
		}
	}
	return ""
}

// firstWideRow returns the index of the first row that is neither a comment nor a title, -1 if there is none. Comments
// and titles are shorter than most rows, or fill at most half of the table's width. But a header may have no name for
// the first of two columns, as for the numbers of the rows. Above a single column, only a line like "# Source: x" is a
// comment.
func firstWideRow(rows []sampleRow) int {
	width := 0
	lengths := make([]int, len(rows))
	for i, row := range rows {
		width = max(width, filled(row.cells))
		lengths[i] = len(withoutEmptyEnd(row.cells))
	}
	usual := slices.Sorted(slices.Values(lengths))[len(lengths)/2]
	for i, row := range rows {
		numbered := width == 2 && strings.TrimSpace(row.cells[0]) == ""
		remark := width == 1 && strings.HasPrefix(row.cells[0], "# ") && strings.Contains(row.cells[0], ": ")
		if n := filled(row.cells); n == 0 || remark || 2*n <= width && width > 1 && !numbered ||
			strings.HasPrefix(row.cells[0], "#") && n < width || lengths[i] < usual && !isShortHeader(rows[i:], usual) {
			continue
		}
		return i
	}
	return -1
}

// isPadded reports whether there is a space after every separator of a header. Then there is also one after the other
// separators of the table.
func isPadded(header []string) bool {
	return len(header) > 1 && !slices.ContainsFunc(header[1:],
		func(cell string) bool { return !strings.HasPrefix(cell, " ") })
}

// isShortHeader reports whether the first row is a header although it has one cell less than most rows, as when every
// address has a comma. Then the next row is one like those after it, and not a header after a title.
func isShortHeader(rows []sampleRow, usual int) bool {
	names := withoutEmptyEnd(rows[0].cells)
	if len(rows) < 3 || len(names) != usual-1 || len(names) < 2 || rows[1].line != rows[0].line+1 ||
		slices.ContainsFunc(names, func(name string) bool { return !isName(strings.TrimSpace(name)) }) {
		return false
	}
	next := withoutEmptyEnd(rows[1].cells)
	if len(next) != usual {
		return false
	}
	for i, cell := range next {
		below := form(0)
		for _, row := range rows[2:] {
			if len(withoutEmptyEnd(row.cells)) == usual {
				below |= looks(row.cells[i])
			}
		}
		if looks(cell) == isWord && below&isWord == 0 && below != 0 {
			return false // the name of a column of numbers or times
		}
	}
	return true
}

// looks returns the form of a cell, in which texts with a digit also count as numbers.
func looks(cell string) form {
	f := formOf(strings.TrimSpace(cell))
	if f == isWord && strings.ContainsAny(cell, "0123456789") {
		return isWhole
	}
	return f
}
