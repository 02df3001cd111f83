// Package records reads and writes the records in the bodies of requests and answers.
package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"unicode/utf8"

	"leat/api/httperror"
	"leat/api/transport"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/log"
)

// Plain returns a body of lines without its byte-order mark. A body with the byte-order mark of UTF-16 is converted to
// UTF-8. Any other body is returned unchanged.
func Plain(body []byte) []byte {
	if text, marked := bytes.CutPrefix(body, []byte("\ufeff")); marked {
		return text
	}
	if bytes.HasPrefix(body, []byte{0xFF, 0xFE}) || bytes.HasPrefix(body, []byte{0xFE, 0xFF}) {
		if text, err := usertext.Decode(body); err == nil && !bytes.ContainsRune(text, utf8.RuneError) {
			return text
		}
	}
	return body
}

const formType = "application/x-www-form-urlencoded"

// Check returns an error if a body was sent with the content type of a form, the default of curl, and does not have one
// record per line. It accepts any body with another content type.
func Check(req *transport.Request, body []byte) error {
	if !bytes.HasPrefix(req.Header("Content-Type"), []byte(formType)) {
		return nil
	}
	switch text := bytes.TrimSpace(body); {
	case bytes.HasPrefix(text, []byte{0x1F, 0x8B, 0x08}):
		return fault.New(fault.Unsupported, "unsupported_encoding",
			"The body is compressed with gzip, but has no header that says so: add -H 'Content-Encoding: gzip'")
	case bytes.IndexByte(text, '\n') < 0 && severalValues(text):
		return fault.New(fault.Invalid, "joined_lines",
			"The body has several JSON values on a single line: curl -d @FILE removes line ends; send the file with "+
				"--data-binary @FILE")
	}
	return nil
}

// severalValues reports whether a line begins with two JSON values.
func severalValues(line []byte) bool {
	values := json.NewDecoder(bytes.NewReader(line))
	var value json.RawMessage
	for range 2 {
		if values.Decode(&value) != nil {
			return false
		}
	}
	return true
}

// Common is what all records of a request have in common.
type Common struct {
	Key     []byte // nil for none
	Headers log.Headers
	Limit   int // of key, headers and value, in bytes
	// Encoding is nil if values are stored as they are sent. Add, Lines and Base64 ignore it.
	Encoding *Encoding
	Rules    *Rules // nil if the topic has none
}

// Add adds a record, unless it is over the limit.
func (c *Common) Add(block *log.Block, value []byte) error {
	if len(value) > c.room() {
		return c.TooLarge()
	}
	return c.add(block, 1, value)
}

// add adds a record whose value is within the limit.
func (c *Common) add(block *log.Block, line int, value []byte) error {
	if c.Rules != nil {
		return c.Put(block, line, c.Headers, c.Key, value)
	}
	block.AddWithHeaders(c.Headers, c.Key, value)
	return nil
}

// MaxKeyBytes is the greatest length of a key.
const MaxKeyBytes = 4 << 10

// TooLarge returns the error for a record over the limit.
func (c *Common) TooLarge() *fault.Error {
	return fault.New(fault.TooLarge, "record_too_large", "The record is over the limit of %d bytes", c.Limit).
		With("limit_bytes", c.Limit)
}

// Repeated returns how many bytes the records of a body take for the key and headers that all of them repeat.
func (c *Common) Repeated(body []byte) int64 {
	each := int64(len(c.Key) + len(c.Headers))
	if each == 0 {
		return 0
	}
	return each * int64(bytes.Count(body, []byte{'\n'})+1)
}

// room returns the largest size of a value in bytes.
func (c *Common) room() int { return c.Limit - len(c.Key) - len(c.Headers) }

// Lines adds a record for every line of body: a line has any bytes and ends with LF or CRLF. Empty lines are skipped.
// If a line is one JSON string, its text is stored. The error is that of the first line that is refused.
func (c *Common) Lines(block *log.Block, body []byte) error { return c.lines(block, 1, body) }

// lines is Lines for a body whose first line has a number.
func (c *Common) lines(block *log.Block, number int, body []byte) error {
	var text []byte
	for ; len(body) > 0; number++ {
		line := body
		if end := bytes.IndexByte(body, '\n'); end >= 0 {
			line, body = body[:end], body[end+1:]
		} else {
			body = nil
		}
		line = bytes.TrimSuffix(line, []byte{'\r'})
		if len(line) == 0 {
			continue
		}
		if len(line) > c.room() {
			return c.TooLarge().With("line", number)
		}
		var ok bool
		if text, ok = jsoncodec.AppendText(text[:0], line); ok {
			line = text
		}
		if err := c.add(block, number, line); err != nil {
			return err
		}
	}
	return nil
}

// Base64 adds a record for every line of body that is not empty: a line is the value in base64, padded or not, and the
// line "=" is an empty value. The error is that of the first line that is too long or not base64.
func (c *Common) Base64(block *log.Block, body []byte) error {
	var value []byte
	number := 0
	for line := range bytes.Lines(body) {
		number++
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			continue
		}
		digits := unpadded(line)
		if base64.RawStdEncoding.DecodedLen(len(digits)) > c.room() {
			return c.TooLarge().With("line", number)
		}
		value = slices.Grow(value[:0], len(digits))[:len(digits)]
		n, err := base64.RawStdEncoding.Strict().Decode(value, digits)
		if err != nil {
			return httperror.InvalidParameter("encoding", "is b64, but line %d is not base64", number).
				With("line", number)
		}
		if err := c.add(block, number, value[:n]); err != nil {
			return err
		}
	}
	return nil
}

// unpadded removes the padding from base64 text. It returns an empty slice for "=".
func unpadded(line []byte) []byte {
	bare := bytes.TrimRight(line, "=")
	if len(line)%4 == 0 && len(line)-len(bare) <= 2 || len(bare) == 0 && len(line) == 1 {
		return bare
	}
	return line
}
