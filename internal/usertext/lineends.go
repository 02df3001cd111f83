package usertext

import (
	"bytes"
	"encoding/json"
)

// EndsLinesWithCR reports whether a text has several lines, which end in CR alone. The last one may have any line end,
// because editors and shells add one.
func EndsLinesWithCR(text []byte) bool {
	text = bytes.TrimRight(text, "\r\n")
	return bytes.IndexByte(text, '\n') < 0 && bytes.IndexByte(text, '\r') >= 0
}

// WithLF returns a copy of text with LF in place of CR if EndsLinesWithCR, and otherwise text itself.
func WithLF(text []byte) []byte {
	if !EndsLinesWithCR(text) {
		return text
	}
	return bytes.ReplaceAll(text, []byte{'\r'}, []byte{'\n'})
}

// JoinsLines reports whether a line may be several that end in CR alone: it has a CR between other characters, which is
// neither in double quotes nor in a JSON value.
func JoinsLines(line []byte) bool {
	line = bytes.TrimSpace(line)
	if bytes.IndexByte(line, '\r') < 0 {
		return false
	}
	quoted := false
	for _, c := range line {
		quoted = quoted != (c == '"')
		if c == '\r' && !quoted {
			return !json.Valid(line)
		}
	}
	return false
}
