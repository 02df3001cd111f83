package usertext

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// PlainJSON replaces common additions to JSON by spaces: comments, a comma after the last member or element, and white
// space that JSON does not allow. Positions and strings do not change. If there is nothing to replace, it returns
// document itself.
func PlainJSON(document []byte) []byte {
	out := document
	blank := func(from, to int) {
		if &out[0] == &document[0] {
			out = bytes.Clone(document)
		}
		for i := from; i < to; i++ {
			if out[i] != '\n' {
				out[i] = ' '
			}
		}
	}
	lineEnd := byte('\n')
	if EndsLinesWithCR(document) {
		lineEnd = '\r'
	}
	var last byte // last byte that is neither white space nor part of a comment
	comma := -1   // position of last if it is a comma that may be superfluous
	for i := 0; i < len(document); {
		c, size := document[i], 1
		switch {
		case c == ' ' || c == '\t' || c == '\r' || c == '\n':
			i++
			continue
		case c == '/':
			if size = commentSize(document[i:], lineEnd); size > 0 {
				blank(i, i+size)
				i += size
				continue
			}
			size = 1
		case c == '"':
			size = stringSize(document[i:])
		case c >= utf8.RuneSelf:
			var r rune
			if r, size = utf8.DecodeRune(document[i:]); unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' {
				blank(i, i+size)
				i += size
				continue
			}
		case (c == '}' || c == ']') && comma >= 0:
			blank(comma, comma+1)
		}
		comma = -1
		if c == ',' && last != 0 && last != ',' && last != '{' && last != '[' {
			comma = i
		}
		last = c
		i += size
	}
	return out
}

// commentSize returns the length of the comment at the beginning of text, 0 if there is none.
func commentSize(text []byte, lineEnd byte) int {
	switch {
	case bytes.HasPrefix(text, []byte("//")):
		if end := bytes.IndexByte(text, lineEnd); end >= 0 {
			return end
		}
		return len(text)
	case bytes.HasPrefix(text, []byte("/*")):
		if end := bytes.Index(text[2:], []byte("*/")); end >= 0 {
			return end + len("/**/")
		}
	}
	return 0
}

// stringSize returns the length of the JSON string at the beginning of text, or that of text if the string does not
// end.
func stringSize(text []byte) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}
