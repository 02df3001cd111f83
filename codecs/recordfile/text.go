package recordfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// mark is the byte-order mark in UTF-8.
const mark = "\ufeff"

// recordSeparator precedes each value of a JSON text sequence (RFC 7464).
const recordSeparator = 0x1e

// textRecords reads the records of a text. Records are lines, except for JSON objects that span several lines and the
// elements of JSON arrays.
type textRecords struct {
	exact     bool // the lines are for a LineTable
	exactLine []byte

	in      *lookahead
	options Options
	started bool // a record has been read
	several bool // a line had several records
	// inLines means that the last record was a whole line. Otherwise broken JSON over several lines is an error.
	inLines bool
	line    int // line in which the last record begins
	array   int // line in which the current array begins; 0 = not in an array
	// vain is the position in the text up to which an unsuccessful search for the end of a value has read. There is no
	// further search before this position, so that the total time stays in proportion to the length of the text.
	vain    int64
	cut     bool // such a search ended with an error of the input, so the rest is the beginning of a value
	compact bytes.Buffer
}

func (t *textRecords) at() int { return t.line }

func (t *textRecords) next() ([]byte, error) {
	for {
		c, at, ok := t.in.peekText(0)
		if !ok {
			return nil, t.end()
		}
		// Skip blank lines. White space at the beginning of a line belongs to the line.
		if at > 0 {
			start := bytes.LastIndexByte(t.in.ahead()[:at], '\n') + 1
			t.in.take(start)
			at -= start
		}
		t.line = t.in.line
		if c == mark[0] && t.in.startsWith(at, mark) { // several files with byte-order marks may have been concatenated
			t.in.take(at + len(mark))
			continue
		}
		if c == recordSeparator && t.options.Rows && !t.exact {
			t.in.take(at + 1)
			continue
		}
		if t.array > 0 {
			record, err := t.element(c, at)
			if record != nil || err != nil {
				return record, err
			}
			continue
		}
		if c == '[' && t.searches() && t.beginsArray(at) {
			t.array = t.in.line
			t.in.take(at + 1)
			continue
		}
		if c == '{' && t.searches() && (!t.started || t.several || !t.lineEndsWith('}')) {
			if record, err := t.object(at); record != nil || err != nil {
				return record, err
			}
		}
		n, err := t.in.peekLine()
		if t.cut {
			err = t.in.failed()
		}
		if err != nil {
			return nil, t.in.located(err)
		}
		t.started, t.inLines = true, true
		if !t.exact {
			return t.in.takeLine(n), nil
		}
		t.exactLine = appendLine(t.exactLine[:0], t.in.takeLine(n))
		return t.exactLine, nil
	}
}

// giveUp records that the search for the end of a value has failed at an index.
func (t *textRecords) giveUp(end int, err error) {
	t.vain, t.cut = t.in.taken+int64(end), errors.Is(err, t.in.failed())
}

// lineEndsWith reports whether the next line ends with c, ignoring white space after it.
func (t *textRecords) lineEndsWith(c byte) bool {
	n, err := t.in.peekLine()
	return err == nil && endsWith(t.in.ahead()[:n], c)
}

// standsAlone reports whether only white space follows the bracket at an index in its line, as in indented JSON.
func (t *textRecords) standsAlone(at int) bool {
	_, next, ok := t.in.peekText(at + 1)
	return ok && !t.exact && bytes.IndexByte(t.in.ahead()[at:next], '\n') >= 0
}

// searches reports whether to look for JSON records that are not single lines.
func (t *textRecords) searches() bool { return !t.options.Lines && t.in.taken >= t.vain }

// endsWith reports whether a line ends with c, ignoring white space after it.
func endsWith(line []byte, c byte) bool {
	end := len(line)
	for end > 0 && isSpace(line[end-1]) {
		end--
	}
	return end > 0 && line[end-1] == c
}

// end returns the error for the end of the text, which is io.EOF if the text is complete.
func (t *textRecords) end() error {
	switch err := t.in.failed(); {
	case err != nil:
		return t.in.located(err)
	case len(t.in.ahead()) > t.in.most:
		return t.in.located(errTooLong)
	case t.array > 0:
		return fmt.Errorf("the JSON array that begins in line %d does not end: the file is truncated", t.array)
	}
	return io.EOF
}

// object returns the JSON object at an index as a record, if it does not end on its line, or if a comma or another
// object follows it on the line. Otherwise it returns nil, and the whole line is the record. It does not look for the
// end of the line, because files may have all their records on one.
func (t *textRecords) object(at int) (record []byte, err error) {
	value, end, err := t.in.peekValue(at)
	if err != nil {
		t.giveUp(end, err)
		if !t.cut && !t.inLines && t.standsAlone(at) {
			return nil, fmt.Errorf("the JSON object that begins in line %d is broken: %w", t.line, err)
		}
		return nil, nil
	}
	next, behind, more := t.in.peekRest(end)
	switch {
	case !bytes.ContainsRune(value, '\n') && (!more && next != ',' || more && next != '{'):
		return nil, nil
	case more && next != '{':
		line := t.in.line + bytes.Count(t.in.ahead()[:behind], []byte{'\n'})
		return nil, fmt.Errorf("line %d: %q follows the JSON object that begins in line %d", line, next, t.line)
	}
	t.several = t.several || more
	return t.taken(value, behind)
}

// peekRest looks at the rest of the line after a value, ignoring white space and one comma. If there is another byte,
// it returns this byte and its index, and more is true. Otherwise more is false, index is after the line end, and next
// is the comma if there was one.
func (s *lookahead) peekRest(end int) (next byte, index int, more bool) {
	for at := end; ; at++ {
		if at == len(s.ahead()) && !s.more() {
			return next, at, false
		}
		switch c := s.ahead()[at]; {
		case c == '\n':
			return next, at + 1, false
		case c == ',' && next == 0:
			next = ','
		case !isSpace(c):
			return c, at, true
		}
	}
}

// taken returns a value as a record on one line, and consumes the text up to the index behind.
func (t *textRecords) taken(value json.RawMessage, behind int) ([]byte, error) {
	t.started, t.inLines = true, false
	t.in.take(behind)
	if bytes.ContainsAny(value, "\r\n") {
		t.compact.Reset()
		if err := json.Compact(&t.compact, value); err != nil {
			return nil, fmt.Errorf("line %d: %w", t.line, err)
		}
		return t.compact.Bytes(), nil
	}
	return value, nil
}

// beginsArray reports whether a [ begins a JSON array whose elements are records.
func (t *textRecords) beginsArray(at int) bool {
	first, i, ok := t.in.peekText(at + 1)
	if !ok {
		return false
	}
	if first == ']' && !t.started {
		_, _, follows := t.in.peekText(i + 1)
		return !follows // an empty file; if other text follows, [] is an invalid record
	}
	isMeant := !t.inLines && (first == '{' && !t.exact || t.standsAlone(at)) // element names the fault if it is broken
	if first != ']' && !isMeant {
		_, end, err := t.in.peekValue(i)
		if err != nil {
			t.giveUp(end, err)
			return false
		}
		if next, _, _ := t.in.peekText(end); next != ',' && next != ']' {
			return false
		}
	}
	if first == '{' && t.options.Rows {
		return true
	}
	n, err := t.in.peekLine()
	if err != nil { // a whole array may be longer than a record
		return first == '{'
	}
	if i >= n || !endsWith(t.in.ahead()[:n], ']') {
		return first == '{' || i >= n
	}
	_, _, follows := t.in.peekText(n)
	return first == '{' && !t.started && !follows
}

// element returns the next element of an array as a record, or nil at the end of the array.
func (t *textRecords) element(c byte, at int) ([]byte, error) {
	if c == ']' {
		t.array = 0
		_, behind, _ := t.in.peekRest(at + 1)
		t.in.take(behind)
		return nil, nil
	}
	value, end, err := t.in.peekValue(at)
	if err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
			return nil, t.end()
		}
		return nil, fmt.Errorf("line %d, in the JSON array that begins in line %d: %w", t.line, t.array, err)
	}
	next, behind, _ := t.in.peekText(end)
	switch next {
	case ',':
		behind++
	case ']':
	default:
		behind = end // at the end of the file, the next call returns the error
		if next != 0 {
			return nil, fmt.Errorf("line %d: %q follows an element of the JSON array that begins in line %d, not a comma",
				t.line, next, t.array)
		}
	}
	return t.taken(value, behind)
}
