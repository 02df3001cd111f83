package copytext

import "strings"

// Writer writes the rows of COPY … TO.
type Writer struct{ format Format }

// NewWriter returns a writer for the format text or csv.
func NewWriter(f Format) Writer { return Writer{f.withDefaults()} }

// AppendRow appends a row with the end of its line.
func (w *Writer) AppendRow(dst []byte, row []Field) []byte {
	for i, field := range row {
		if i > 0 {
			dst = append(dst, w.format.delimiter)
		}
		switch {
		case field.Null:
			dst = append(dst, *w.format.null...)
		case w.format.csv:
			dst = w.appendQuoted(dst, field.Text, len(row) == 1)
		default:
			dst = w.appendEscaped(dst, field.Text)
		}
	}
	return append(dst, '\n')
}

func (w *Writer) appendQuoted(dst []byte, text string, alone bool) []byte {
	f := &w.format
	special := string([]byte{f.delimiter, f.quote, '\n', '\r'})
	if text != *f.null && !(alone && text == `\.`) && !strings.ContainsAny(text, special) {
		return append(dst, text...)
	}
	dst = append(dst, f.quote)
	for _, c := range []byte(text) {
		if c == f.quote || c == f.escape {
			dst = append(dst, f.escape)
		}
		dst = append(dst, c)
	}
	return append(dst, f.quote)
}

func (w *Writer) appendEscaped(dst []byte, text string) []byte {
	for _, c := range []byte(text) {
		if '\b' <= c && c <= '\r' {
			dst, c = append(dst, '\\'), "btnvfr"[c-'\b']
		} else if c == '\\' || c == w.format.delimiter {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return dst
}
