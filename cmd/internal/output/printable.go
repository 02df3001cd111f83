package output

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"leat/internal/lists"
)

// Control characters in records and names are shown as escapes, so that they cannot move the cursor of a terminal. So
// are characters that change the direction of text, because they would reorder the text next to them.

// controls reports whether a terminal acts on a character instead of showing it.
func controls(r rune) bool {
	return r < ' ' || r >= 0x7f && r < 0xa0 || r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

// Printable makes text safe for a terminal and for one line.
func Printable(cell string) string {
	if utf8.ValidString(cell) && !strings.ContainsFunc(cell, controls) {
		return cell
	}
	var b strings.Builder
	for _, r := range cell {
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r > 0xff && controls(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		case controls(r):
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			b.WriteRune(r) // for invalid UTF-8, the replacement character
		}
	}
	return b.String()
}

// TextWriter makes lines of text safe for a terminal. Each Write has to consist of whole characters.
type TextWriter struct {
	W       io.Writer
	OnError func(error) // if not nil, it is called with each error of W
}

// Write implements io.Writer.
func (t TextWriter) Write(text []byte) (int, error) {
	n, err := t.write(text)
	if err != nil && t.OnError != nil {
		t.OnError(err)
	}
	return n, err
}

func (t TextWriter) write(text []byte) (int, error) {
	layout := func(r rune) bool { return r != '\n' && r != '\t' && controls(r) }
	if utf8.Valid(text) && !bytes.ContainsFunc(text, layout) {
		return t.W.Write(text)
	}
	var b strings.Builder
	for line := range strings.Lines(string(text)) {
		body, end := strings.TrimSuffix(line, "\n"), ""
		if len(body) < len(line) {
			end = "\n"
			if strings.HasSuffix(body, "\r") {
				body, end = body[:len(body)-1], "\r\n"
			}
		}
		b.WriteString(lists.Join(strings.Split(body, "\t"), "\t", Printable))
		b.WriteString(end)
	}
	if _, err := io.WriteString(t.W, b.String()); err != nil {
		return 0, err
	}
	return len(text), nil
}

// controlsInJSON is like controls, for the characters that JSON allows in strings.
func controlsInJSON(r rune) bool { return r >= 0x7f && controls(r) }

// EscapeControls replaces the control characters that JSON allows in strings by escapes. The meaning of the document
// does not change.
func EscapeControls(document []byte) []byte {
	if !bytes.ContainsFunc(document, controlsInJSON) {
		return document
	}
	out := make([]byte, 0, len(document)+64)
	for len(document) > 0 {
		r, size := utf8.DecodeRune(document)
		if controlsInJSON(r) {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = append(out, document[:size]...)
		}
		document = document[size:]
	}
	return out
}
