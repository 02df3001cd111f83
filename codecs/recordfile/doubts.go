package recordfile

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
)

// Some texts can be laid out as a table in two ways. The functions here choose the more likely layout, and add a note
// that names the other one together with the hint that selects it.

// maxPreamble is the highest number of rows above a header that are as wide as the table.
const maxPreamble = 40

func (l *layout) note(format string, args ...any) {
	l.notes = append(l.notes, fmt.Sprintf(format, args...))
}

// doubtSeparator adds a note if another separator fits the sample as well as the chosen one.
func (l *layout) doubtSeparator(sample []byte, line int, h *Hints) {
	chosen := fitOf(l.rows)
	for _, other := range separators {
		if other == l.separator || chosen.even == 0 {
			continue
		}
		f := fitOf(sampleRows(sample, line, other))
		f.width = chosen.width
		if f == chosen {
			l.note("the rows are split at %q, and could as well be split at %q: say which with %s or %s",
				string(l.separator), string(other), h.separatorOption(l.separator), h.separatorOption(other))
			return
		}
	}
}

// doubtOneColumn handles a first row without a separator directly above rows that have one. That is either a title
// above a table, or the header of a single column whose texts contain the separator, like "Good; thanks".
func (l *layout) doubtOneColumn(sample []byte, line int, h *Hints) {
	rows := l.rows
	wide := slices.IndexFunc(rows, func(row sampleRow) bool { return len(row.cells) > 1 })
	if wide < 1 || rows[wide].line != rows[0].line+wide || strings.HasPrefix(rows[0].cells[0], "#") ||
		isNumber(strings.TrimSpace(rows[0].cells[0])) || isLabelled(rows[wide].cells) {
		return
	}
	f := fitOf(rows)
	loose := f.tight == 0
	values := slices.ContainsFunc(rows[wide].cells, func(cell string) bool { // so the row cannot be a header
		cell = strings.TrimSpace(cell)
		return isNumber(cell) && (loose || !isYear(cell))
	})
	last := wide == len(rows)-1 // as a header it would have no rows
	mixed := 2*f.even < len(rows) && (last || slices.ContainsFunc(rows[wide:],
		func(row sampleRow) bool { return len(row.cells) == 1 }))
	split := l.separator
	switch {
	case values && (loose || f.width == 2), f.numbers == 0 && (loose || mixed):
		l.rows, l.separator = sampleRows(sample, line, NoSeparator), NoSeparator
		l.note("line %d is read as the name of the only column, and %q as a part of its values; "+
			"if it is a title above a table, add %s", rows[0].line, string(split), h.separatorOption(split))
	case f.numbers == 0:
		l.note("line %d is skipped as a title above a table; if it is the name of the only column, add %s",
			rows[0].line, h.separatorOption(NoSeparator))
	}
}

// belowPreamble returns the index of the header if rows as wide as the table stand above it, like "Account:,Household"
// in the statements of banks. Otherwise it returns first, the index of the first row that is wide enough.
func (l *layout) belowPreamble(first int, h *Hints) int {
	rows := l.rows
	for i := first + 1; i < min(len(rows)-1, first+maxPreamble); i++ {
		if !isNames(rows[i].cells) || isLabelled(rows[i].cells) || sameNames(rows[i].cells, rows[first].cells) {
			continue
		}
		above, named := rows[first:i], namedColumns(rows[i:])
		gap := rows[i].line > rows[i-1].line+1 && !strings.Contains(strings.Join(rows[i-1].cells, ""), "\n") ||
			filled(rows[i-1].cells) == 0
		labelled := !slices.ContainsFunc(above,
			func(row sampleRow) bool { return filled(row.cells) > 1 && !isLabelled(row.cells) })
		switch {
		case labelled && (named > 0 || gap && len(above) > 1):
			return i
		case !gap || named == 0:
		case named > max(1, namedColumns(above)) || firstNumber(rows[first].cells) != "":
			l.note("line %d is read as the header, and the lines above it are skipped; if the table begins in line %d, add %s",
				rows[i].line, rows[first].line, h.headerOption(rows[first].line))
			return i
		default:
			l.note("line %d is read as the header, and line %d as a row; if that is the header, add %s",
				rows[first].line, rows[i].line, h.headerOption(rows[i].line))
			return first
		}
	}
	return first
}

// isLabelled reports whether a row is a label with its value, like "Currency:,EUR".
func isLabelled(cells []string) bool {
	label := func(cell string) bool { return strings.HasSuffix(strings.TrimSpace(cell), ":") }
	return label(cells[0]) && (len(cells) == 1 || !label(cells[1]))
}

// isNames reports whether a row has several cells, all of which can be names of columns.
func isNames(cells []string) bool {
	cells = withoutEmptyEnd(cells)
	return len(cells) > 1 && !slices.ContainsFunc(cells, func(cell string) bool {
		cell = strings.TrimSpace(cell)
		return formOf(cell) != isWord || !isName(cell)
	})
}

func sameNames(a, b []string) bool {
	return slices.EqualFunc(withoutEmptyEnd(a), withoutEmptyEnd(b), func(x, y string) bool {
		return strings.EqualFold(strings.TrimSpace(x), strings.TrimSpace(y))
	})
}

// namedColumns returns the number of columns that have a word in the first row, and only numbers or times below it.
func namedColumns(rows []sampleRow) (n int) {
	for i, name := range rows[0].cells {
		below := form(0)
		for _, row := range rows[1:] {
			if i < len(row.cells) {
				below |= looks(row.cells[i])
			}
		}
		if looks(name) == isWord && below&isWord == 0 && below&isNumeric != 0 {
			n++
		}
	}
	return n
}

// doubtHeader adds a note if the header has a time above other times, as the first row of a table without one has.
func (l *layout) doubtHeader(h *Hints) {
	isTime := func(cell string) bool {
		_, err := codecs.Instants{Zone: time.UTC}.Text(cell)
		return err == nil && !isNumber(strings.TrimSpace(cell))
	}
	if l.header+1 == len(l.rows) {
		return
	}
	header, next := l.rows[l.header], l.rows[l.header+1]
	for i, name := range header.cells {
		if i < len(next.cells) && isTime(name) && isTime(next.cells[i]) {
			l.note("line %d is read as the header, although %q looks like a value; if it is a row, put a line with the "+
				"names of the columns above it, otherwise add %s", header.line, name, h.headerOption(header.line))
			return
		}
	}
}

// doubtLines returns a note if a text whose lines are read as records looks like a table. It looks only at what has
// been read already, so that it never waits for a pipe.
func doubtLines(in *lookahead, h *Hints) []string {
	sample := in.ahead()[:min(len(in.ahead()), layoutBytes)]
	line, separator := findHeader(sample[:bytes.LastIndexByte(sample, '\n')+1], in.line)
	if line == 0 {
		return nil
	}
	return []string{fmt.Sprintf("each line is read as a record of text; if line %d is the header of a table, add %s",
		line, h.separatorOption(separator))}
}

// findHeader returns the line of the header if a sample, which starts at line first, is clearly a table, and else 0.
func findHeader(sample []byte, first int) (line int, separator rune) {
	rows, separator := readSample(sample, first, 0)
	if len(rows) < 2 || !isNames(rows[0].cells) {
		return 0, 0
	}
	if f := fitOf(rows); f.even < len(rows) || f.tight == 0 || namedColumns(rows) == 0 {
		return 0, 0
	}
	return rows[0].line, separator
}

// checkDecimals returns an error if a column has numbers like 1.204, and nothing in the table shows their decimal sign.
// In a table with commas between its columns a point is the decimal sign, unless zeros at the end suggest groups of
// digits, as in a column with 12.000 and 7.
func (t *table) checkDecimals() error {
	for i := range t.columns {
		c := &t.columns[i]
		f, shown := c.forms, c.comma
		switch {
		case !c.isNumber() || t.signs.said != 0 || f&(mayPoint|mayComma) == 0:
			continue
		case c.reading.kind == asNumbers && (t.signs.found != 0 || f&(hasPoint|hasComma) != 0):
			continue
		case f&mayComma != 0:
		case t.in.separator == "," && len(t.columns) > 1 && (f&isWhole == 0 || !c.endsWithZero):
			continue
		default:
			shown = c.point
		}
		err := fmt.Errorf("%w, or %s to keep it as text", t.hints.ambiguous(c.name, shown), t.hints.option("text", c.name))
		if t.ambiguous != nil {
			err = t.ambiguous(c.name, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ambiguous returns the error for a number like 1.204.
func (h *Hints) ambiguous(column string, number example) error {
	return fmt.Errorf("line %d: %q in the column %q is ambiguous: add %s to read it as %s, %s to read it as %s",
		number.line, number.cell, column, h.option("decimal", "."), appendNumber(nil, number.cell, '.'),
		h.option("decimal", ","), appendNumber(nil, number.cell, ','))
}

// totalWords are the labels of a row with sums.
var totalWords = []string{"total", "totals", "grand total", "sum", "summe", "gesamt", "totale", "totaal"}

// notice records whether a row may be something else than data. The rows of the sample are passed twice.
func (t *table) notice(cells []string, line int) {
	if line <= t.seen {
		return
	}
	if t.seen == 0 && !slices.ContainsFunc(cells, func(cell string) bool { return isNumber(strings.TrimSpace(cell)) }) {
		t.second = line
	}
	t.seen = line
	t.units.add(cells, line)
	label := strings.TrimSuffix(strings.TrimSpace(cells[0]), ":")
	if label == "" || !strings.ContainsRune("tsg", rune(label[0]|0x20)) || len(cells) == 1 { // most rows end here
		return
	}
	if slices.ContainsFunc(totalWords, func(word string) bool { return strings.EqualFold(word, label) }) &&
		firstNumber(cells) != "" {
		t.total.keep(label, line)
		t.totals++
	}
}

// checkTotal returns an error if a sample has all rows of the table, and the last one sums up the others by its label
// and by one of its numbers.
func (t *table) checkTotal(sample *rowReader, decimal byte) error {
	if t.totals != 1 || t.total.line != t.seen || sample.isPart || slices.Contains(t.hints.Text, t.columns[0].name) {
		return nil
	}
	sums, rows := make([]float64, len(t.columns)), 0
	for cells, err := t.read(sample); err == nil; cells, err = t.read(sample) {
		for i, cell := range cells[:min(len(cells), len(sums))] {
			if cell = strings.TrimSpace(cell); numberForm(cell) == 0 {
				continue
			}
			n, _ := strconv.ParseFloat(string(appendNumber(nil, cell, decimal)), 64) // 0 is no sum
			if sample.line == t.total.line && rows > 1 && n != 0 && math.Abs(n-sums[i]) <= math.Abs(n)/1000 {
				return fmt.Errorf("line %d begins with %q, and sums up the other rows: add %s to leave it out, or %s to "+
					"read it as a row", t.total.line, t.total.cell, t.hints.skipOption(t.total.line),
					t.hints.option("text", t.columns[0].name))
			}
			sums[i] += n
		}
		rows++
	}
	return nil
}

// doubtTitle adds a note if the only column of a table begins with a few lines above its only empty line. These may be
// a title, or the empty line may be a missing value.
func (l *layout) doubtTitle(h *Hints) {
	var gaps []int
	for i, row := range l.rows {
		if len(row.cells) > 1 {
			return
		}
		if i > l.header && row.line > l.rows[i-1].line+1+strings.Count(l.rows[i-1].cells[0], "\n") {
			gaps = append(gaps, i)
		}
	}
	if len(gaps) != 1 || gaps[0] > l.header+3 || gaps[0] == len(l.rows)-1 || looks(l.rows[gaps[0]].cells[0]) != isWord {
		return
	}
	line := l.rows[gaps[0]].line
	l.note("line %d is read as the header, and line %d as a row; if that is the header, add %s", l.rows[l.header].line,
		line, h.headerOption(line))
}
