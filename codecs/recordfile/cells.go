package recordfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// rowReader splits the text of a table into cells, as RFC 4180 says. It also accepts quotation marks in a cell without
// quotes, like 5" pipe, and white space around a cell with quotes. Not safe for concurrent use.
type rowReader struct {
	in        *lookahead
	separator string
	line      int    // line in which the last row begins
	padded    bool   // there has been a space between a separator and a cell with quotes
	raw       []byte // the last row as it is written
	text      []byte
	ends      []int // ends of the cells in text
	cells     []string
	// exact keeps the line ends within cells as they are, instead of making them LF.
	exact       bool
	quotedCells []int // the indexes of the cells of the last row that have quotes
	isPart      bool  // the text is the beginning of a longer one
}

// rowsOf returns a reader for the rows of a text that is in memory. line is the number of its first line.
func rowsOf(text []byte, separator rune, line int) *rowReader {
	return newRows(&lookahead{store: text, err: io.EOF, line: line, most: MaxRecordBytes}, separator)
}

func newRows(in *lookahead, separator rune) *rowReader {
	return &rowReader{in: in, separator: string(separator)}
}

// next returns the cells of the next row that is not blank. They are valid until the following call, but their texts
// stay valid. The error is io.EOF after the last row. With a *brokenRow, the first line of that row has been consumed.
func (r *rowReader) next() ([]string, error) {
	n, err := r.in.peekLine()
	for err == nil && n > 0 && n <= 2 && contentEnd(r.in.ahead()[:n]) == 0 {
		r.in.takeLine(n)
		n, err = r.in.peekLine()
	}
	r.line = r.in.line
	if err != nil {
		return nil, r.in.located(err)
	}
	if n == 0 {
		return nil, io.EOF
	}
	r.text, r.ends, r.quotedCells = r.text[:0], r.ends[:0], r.quotedCells[:0]
	end := n
	if bytes.IndexByte(r.in.ahead()[:n], '"') < 0 {
		r.split(r.in.ahead()[:n])
	} else if end, err = r.splitQuoted(n); err != nil {
		r.raw = r.in.take(n)
		return nil, err
	}
	r.in.checkJoined(r.in.ahead()[:end])
	r.raw = r.in.take(end)
	all, start := string(r.text), 0
	r.cells = r.cells[:0]
	for _, end := range r.ends {
		r.cells = append(r.cells, all[start:end])
		start = end
	}
	return r.cells, nil
}

// contentEnd returns the length of a line without its line end.
func contentEnd(line []byte) int {
	return len(bytes.TrimSuffix(bytes.TrimSuffix(line, []byte{'\n'}), []byte{'\r'}))
}

func (r *rowReader) add(cell []byte) { r.text = append(r.text, cell...) }

func (r *rowReader) endCell() { r.ends = append(r.ends, len(r.text)) }

// split splits a line without quotation marks.
func (r *rowReader) split(line []byte) {
	rest := line[:contentEnd(line)]
	for {
		at := bytes.Index(rest, []byte(r.separator))
		if at < 0 {
			break
		}
		r.add(rest[:at])
		r.endCell()
		rest = rest[at+len(r.separator):]
	}
	r.add(rest)
	r.endCell()
}

// splitQuoted splits a row whose first line has n bytes, and returns the length of the row.
func (r *rowReader) splitQuoted(n int) (int, error) {
	for at := 0; ; at += len(r.separator) {
		line := r.in.ahead()[:n]
		if open := n - len(bytes.TrimLeft(line[at:], " ")); open < n && line[open] == '"' {
			var err error
			r.padded = r.padded || open > at
			r.quotedCells = append(r.quotedCells, len(r.ends))
			if at, n, err = r.quoted(open, n); err != nil {
				return 0, err
			}
		} else {
			end := bytes.Index(line[at:], []byte(r.separator))
			if end < 0 {
				end = contentEnd(line) - at
			}
			r.add(line[at : at+end])
			at += end
		}
		r.endCell()
		if at == contentEnd(r.in.ahead()[:n]) {
			return n, nil
		}
	}
}

// quoted adds a cell that begins with the quotation mark at an index, and may end in a later line. n is the end of its
// first line. It returns the index of the separator or line end after the cell, and the end of this line.
func (r *rowReader) quoted(open, n int) (at, end int, err error) {
	for at = open + 1; ; {
		rest := r.in.ahead()[at:n]
		mark := bytes.IndexByte(rest, '"')
		if mark < 0 {
			r.add(rest[:contentEnd(rest)])
			if r.exact {
				r.add(rest[contentEnd(rest):])
			} else if bytes.HasSuffix(rest, []byte{'\n'}) {
				r.text = append(r.text, '\n')
			}
			at = n
			if n, err = r.in.peekLineAt(n); err == nil && n > r.in.most {
				err = errTooLong
			}
			if errors.Is(err, errTooLong) {
				err = fmt.Errorf("%w, or a quotation mark is missing: %v", err, r.badQuotes(open, true))
			} else if err == nil && n == at {
				err = r.badQuotes(open, true)
			}
			if err != nil {
				return 0, 0, err
			}
			continue
		}
		r.add(rest[:mark])
		if at += mark + 1; at == n || r.in.ahead()[at] != '"' {
			break
		}
		r.text = append(r.text, '"')
		at++
	}
	rest := r.in.ahead()[at:n]
	behind := bytes.TrimLeft(rest, " ")
	if contentEnd(behind) > 0 && !strings.HasPrefix(string(behind[:min(len(behind), len(r.separator))]), r.separator) {
		return 0, 0, r.badQuotes(open, false)
	}
	return at + len(rest) - len(behind), n, nil
}

// badQuotes returns the error for a cell whose quotation marks are wrong. It names the place where the cell begins,
// because the text after that may belong to other rows.
func (r *rowReader) badQuotes(open int, unended bool) error {
	before := r.in.ahead()[:open]
	return &brokenRow{line: r.line, unended: unended, reason: fmt.Sprintf("line %d, column %d of the table: misplaced "+
		`quotation mark: put the value in quotes and double each quotation mark in it, like "5"" pipe"`,
		r.in.line+bytes.Count(before, []byte{'\n'}), open-bytes.LastIndexByte(before, '\n'))}
}
