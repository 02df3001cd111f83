// Package copytext reads and writes the formats text and csv of COPY. Package encoding/csv does not serve, because COPY
// tells a quoted empty string from a null.
package copytext

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"leat/queries/sql/sqlstate"
)

// Format has the options of COPY. The zero value is the format text.
type Format struct {
	csv, Header              bool
	delimiter, quote, escape byte // 0 for the default
	null                     *string
	Binary                   bool // the protocol converts the rows; a Reader takes them as text
}

// Set sets an option, and reports whether it and its value are supported.
func (f *Format) Set(name, value string) bool {
	word := strings.ToLower(value)
	setByte := func(to *byte) bool {
		if len(value) != 1 || value == "\n" || value == "\r" {
			return false
		}
		*to = value[0]
		return true
	}
	switch name {
	case "format":
		f.csv, f.Binary = word == "csv", word == "binary"
		return f.csv || f.Binary || word == "text"
	case "header":
		f.Header = slices.Contains([]string{"true", "on", "1"}, word)
		return f.Header || slices.Contains([]string{"false", "off", "0"}, word)
	case "null":
		f.null = &value
		return true
	case "delimiter":
		return setByte(&f.delimiter)
	case "quote":
		return setByte(&f.quote)
	case "escape":
		return setByte(&f.escape)
	}
	return name == "encoding" && (word == "utf8" || word == "utf-8")
}

// Field is one value of a row.
type Field struct {
	Text string
	Null bool
}

// Reader reads the rows of a text.
type Reader struct {
	format Format
	rest   string
	text   []byte // of the current field
}

// NewReader returns a reader of data. The header is read like a row.
func NewReader(f Format, data string) *Reader {
	return &Reader{format: f.withDefaults(), rest: strings.TrimPrefix(data, "\ufeff")}
}

func (f Format) withDefaults() Format {
	if f.csv {
		f.delimiter, f.null, f.quote = cmp.Or(f.delimiter, ','), cmp.Or(f.null, new("")), cmp.Or(f.quote, '"')
	}
	f.delimiter, f.null, f.escape = cmp.Or(f.delimiter, '\t'), cmp.Or(f.null, new(`\N`)), cmp.Or(f.escape, f.quote)
	return f
}

// Reset makes the reader continue with other data.
func (r *Reader) Reset(data string) { r.rest = data }

// Left returns the number of bytes that have not been read.
func (r *Reader) Left() int { return len(r.rest) }

// Next returns the next field, and whether it is the last of its row.
func (r *Reader) Next() (field Field, last bool, err error) {
	f, data, quoted, at := &r.format, r.rest, false, 0
	r.text = r.text[:0]
	for ; at < len(data) && (quoted || data[at] != f.delimiter && data[at] != '\n' && data[at] != '\r'); at++ {
		switch c, more := data[at], at+1 < len(data); {
		case !f.csv && c == '\\' && more:
			b, length := unescape(data[at+1:])
			r.text, at = append(r.text, b), at+length
		case quoted && c == f.escape && more && (data[at+1] == f.quote || data[at+1] == f.escape):
			r.text, at = append(r.text, data[at+1]), at+1
		case f.csv && c == f.quote:
			quoted = !quoted
		default:
			r.text = append(r.text, c)
		}
	}
	if quoted {
		return field, true, sqlstate.Errorf(sqlstate.BadCopyFileFormat, "unterminated CSV quoted field")
	}
	if !f.csv && data[:at] == `\.` && f.delimiter != '.' {
		return field, true, sqlstate.Errorf(sqlstate.BadCopyFileFormat, `the end mark \. is not alone on the last line`)
	}
	field = Field{data[:at], data[:at] == *f.null}
	if len(r.text) != at {
		field.Text = string(r.text)
	}
	if r.rest = data[at:]; r.rest != "" && r.rest[0] == f.delimiter {
		r.rest = r.rest[1:]
		return field, false, nil
	}
	r.rest = strings.TrimPrefix(strings.TrimPrefix(r.rest, "\r"), "\n")
	return field, true, nil
}

// unescape returns the byte for the text after a backslash, and how much of the text stands for it.
func unescape(text string) (b byte, length int) {
	if i := strings.IndexByte("bfnrtv", text[0]); i >= 0 {
		return "\b\f\n\r\t\v"[i], 1
	}
	start, base := 0, 8
	if text[0] == 'x' {
		start, base = 1, 16
	}
	for end := min(3, len(text)); end > start; end-- {
		if n, err := strconv.ParseUint(text[start:end], base, 16); err == nil {
			return byte(n), end
		}
	}
	return text[0], 1
}
