// Package usertext reads text files and request bodies as people save them, with editors, on
// Windows and from spreadsheets: in UTF-8 or UTF-16, with or without a byte-order mark. For other
// encodings the error names the encoding.
package usertext

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

const utf8Mark = "\xef\xbb\xbf"

// Decode returns a text as UTF-8 without a byte-order mark. Lines that end with CR alone
// end with LF then; other line ends stay. The result may share memory with b. The error is
// a *BinaryError or an *EncodingError.
func Decode(b []byte) ([]byte, error) {
	if name := Identify(b); name != "" {
		return nil, &BinaryError{Format: name}
	}
	if from := encodingOf(b); from != nil {
		decoded, err := from.NewDecoder().Bytes(b)
		if err != nil {
			return nil, fmt.Errorf("read UTF-16: %w", err)
		}
		b = decoded
	}
	b = bytes.TrimPrefix(b, []byte(utf8Mark))
	if err := Check(b, 1); err != nil {
		return nil, err
	}
	if bytes.IndexByte(b, '\r') >= 0 && bytes.IndexByte(b, '\n') < 0 {
		b = bytes.ReplaceAll(b, []byte{'\r'}, []byte{'\n'})
	}
	return b, nil
}

// encodingOf detects the encoding of a text from its first bytes. It returns nil for UTF-8 and for unknown encodings.
// UTF-16 without a byte-order mark is recognised by the zero bytes of its first characters.
func encodingOf(head []byte) encoding.Encoding {
	switch {
	case bytes.HasPrefix(head, []byte{0xff, 0xfe, 0, 0}):
		return utf32.UTF32(utf32.LittleEndian, utf32.UseBOM)
	case bytes.HasPrefix(head, []byte{0, 0, 0xfe, 0xff}):
		return utf32.UTF32(utf32.BigEndian, utf32.UseBOM)
	case bytes.HasPrefix(head, []byte{0xff, 0xfe}), bytes.HasPrefix(head, []byte{0xfe, 0xff}):
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case len(head) < 4:
	case head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	return nil
}

// NewReader is like Decode for a stream, but it does not check the text as Check does. It reads ahead only as far as
// necessary to detect the encoding and the line ends.
func NewReader(in *bufio.Reader) io.Reader { return newReader(in, false) }

// NewTableReader is like NewReader for CSV, whose first row shows how lines end. Spreadsheets that end rows with CR
// alone still write LF within a quoted cell.
func NewTableReader(in *bufio.Reader) io.Reader { return newReader(in, true) }

func newReader(in *bufio.Reader, isTable bool) io.Reader {
	var out io.Reader = in
	if from := encodingOf(peekMarks(in)); from != nil {
		out = transform.NewReader(in, from.NewDecoder())
		in = bufio.NewReaderSize(out, in.Size())
		out = in
	}
	if StartsWith(in, utf8Mark) {
		_, _ = in.Discard(len(utf8Mark))
	}
	if peekCR(in, isTable) {
		return transform.NewReader(out, &crToLF{})
	}
	return out
}

// peekMarks returns the bytes that encodingOf needs. It reads more than two only if they may begin a byte-order mark
// or UTF-16.
func peekMarks(in *bufio.Reader) []byte {
	head, _ := in.Peek(2)
	if len(head) == 2 && (head[0] == 0 || head[1] == 0 || head[0] >= 0xfe) {
		head, _ = in.Peek(4)
	}
	return head
}

// StartsWith reports whether the input starts with mark. It reads no further than necessary, because more input may
// take a while to arrive.
func StartsWith(in *bufio.Reader, mark string) bool {
	for n := 1; n <= len(mark); n++ {
		if head, err := in.Peek(n); err != nil || head[n-1] != mark[n-1] {
			return false
		}
	}
	return true
}

// peekCR reports whether lines end with CR alone: whether there is a CR and no LF in the part of the text that
// fits in the reader's buffer. It reads until it finds an LF, the buffer is full or the text ends. In a table, a CR
// outside quotes before that LF is enough.
func peekCR(in *bufio.Reader, isTable bool) bool {
	for n := 1; ; n++ {
		_, err := in.Peek(n)
		head, _ := in.Peek(in.Buffered())
		if end := bytes.IndexByte(head, '\n'); end >= 0 {
			return isTable && JoinsLines(head[:end])
		}
		if n = len(head); err != nil || n == in.Size() {
			return bytes.IndexByte(head, '\r') >= 0
		}
	}
}

// crToLF replaces every CR and every CRLF by LF.
type crToLF struct{ afterCR bool }

// Reset implements transform.Transformer.
func (t *crToLF) Reset() { t.afterCR = false }

// Transform implements transform.Transformer.
func (t *crToLF) Transform(dst, src []byte, _ bool) (nDst, nSrc int, err error) {
	for i, c := range src {
		switch {
		case nDst == len(dst):
			return nDst, i, transform.ErrShortDst
		case c == '\r':
			dst[nDst] = '\n'
			nDst++
		case c != '\n' || !t.afterCR:
			dst[nDst] = c
			nDst++
		}
		t.afterCR = c == '\r'
	}
	return nDst, len(src), nil
}

// EncodingError reports that a text is not UTF-8.
type EncodingError struct {
	Line   int // from 1
	Column int // in bytes, from 1
	Byte   byte
}

// Error implements error.
func (e *EncodingError) Error() string {
	return fmt.Sprintf("line %d, byte %d (0x%02x): the text is not UTF-8 but in a code page such as Latin-1 (Windows-1252); convert it first: iconv -f WINDOWS-1252 -t UTF-8",
		e.Line, e.Column, e.Byte)
}

// Check returns an *EncodingError for a text that is not UTF-8, nil for others. line is the
// number of its first line.
func Check(text []byte, line int) error {
	if utf8.Valid(text) {
		return nil
	}
	at := 0
	for at < len(text) {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	before := text[:at]
	return &EncodingError{
		Line: line + bytes.Count(before, []byte{'\n'}), Column: at - bytes.LastIndexByte(before, '\n'), Byte: text[at],
	}
}
