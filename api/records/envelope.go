package records

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"leat/api/httperror"
	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/suggest"
	"leat/log"
)

// envelope reads lines like {"key":"k","value":{"a":1},"headers":{"trace":"x"},"partition":0}.
type envelope struct {
	common          *Common
	members, within jsoncodec.Visitor

	// The current line.
	key, value []byte // the next line reuses the memory
	keyed      bool   // the line sets the key, perhaps to null
	valued     bool
	// The line has key_b64 or value_b64, which have all bytes and so count more than key and value.
	exactKey, exactValue bool
	headers              log.Headers
	count                int   // of headers
	partition            int32 // -1 = not given
	digits               []byte
	line                 int // from 1
}

// Envelopes adds the record of every non-empty line of body to a block. place returns the block for a key, which is nil
// if there is none, and a partition, which is -1 if the line has none. The values of a line override the common ones.
func (c *Common) Envelopes(body []byte, place func(key []byte, partition int32) (*log.Block, error)) error {
	e := &envelope{common: c}
	visit, number := e.member, 0
	for line := range bytes.Lines(body) {
		number++
		if line = bytes.TrimRight(line, "\r\n"); len(line) == 0 {
			continue
		}
		e.line = number
		var block *log.Block
		key, value, err := e.read(line, visit)
		if err == nil {
			block, err = place(key, e.partition)
		}
		if err != nil && fault.As(err) == nil {
			err = fault.New(fault.Invalid, "invalid_envelope", "Line %d is not an envelope like %s: %w", number,
				`{"key":"k","value":{"a":1},"headers":{"trace":"x"},"partition":0}`, err)
		}
		if err != nil {
			return fault.As(err).With("line", number)
		}
		block.AddWithHeaders(e.headers, key, value)
	}
	return nil
}

// read reads a line and returns the key and the value of its record.
func (e *envelope) read(line []byte, visit func(string, codecs.Value) error) (key, value []byte, err error) {
	e.value, e.keyed, e.valued, e.exactKey, e.exactValue = e.value[:0], false, false, false, false
	if e.key = e.key[:0]; e.key == nil {
		e.key = []byte{} // nil is no key
	}
	e.headers, e.count, e.partition = slices.Clip(e.common.Headers), 0, -1
	if err := e.members.Each(line, visit); err != nil {
		return nil, nil, err
	}
	if !e.valued {
		return nil, nil, errors.New(`the field "value" is missing`)
	}
	key, value = e.common.Key, e.value
	if encoding := e.common.Encoding; encoding != nil && len(value) > 0 { // an empty value stays a tombstone
		if value, err = encoding.encode(e.line, value); err != nil {
			return nil, nil, err
		}
	}
	if e.keyed {
		key = e.key
	}
	if len(key) > MaxKeyBytes {
		return nil, nil, fmt.Errorf("the key is longer than %d bytes", MaxKeyBytes)
	}
	return e.common.Apply(e.line, e.headers, key, value)
}

func (e *envelope) member(name string, v codecs.Value) (err error) {
	switch name {
	case "key":
		if e.exactKey {
			return nil
		}
		e.keyed = true
		if v.IsNull() {
			e.key = nil
			return nil
		}
		e.key, err = appendScalar(e.key[:0], name, v)
	case "key_b64":
		e.keyed, e.exactKey = true, true
		e.key, err = e.appendBase64(e.key[:0], name, v)
	case "value":
		if e.exactValue {
			return nil
		}
		e.valued = true
		if to := e.common.Encoding; to != nil && v.Kind == codecs.String && !to.takesObjects() {
			e.value = codecs.AppendJSON(e.value[:0], v) // the string is the row, and not its JSON text
			return nil
		}
		e.value = appendText(e.value[:0], v)
	case "value_b64":
		e.valued, e.exactValue = true, true
		e.value, err = e.appendBase64(e.value[:0], name, v)
	case "headers":
		if v.IsNull() {
			return nil
		}
		if v.Kind != codecs.Object {
			return errors.New(`"headers" has to be an object whose values are strings`)
		}
		return e.within.Each([]byte(v.Str), e.header)
	case "partition":
		if v.Kind != codecs.Int || v.Int() < 0 || v.Int() > math.MaxInt32 {
			return errors.New(`"partition" has to be a whole number, at least 0`)
		}
		e.partition = int32(v.Int())
	case "offset", "time_ms", "attempt", "deleted": // of a record that was consumed
	default:
		known := []string{"key", "key_b64", "value", "value_b64", "headers", "partition"}
		return fmt.Errorf("unknown field %s%s", strconv.Quote(httperror.Clip(name)), suggest.DidYouMean(name, known))
	}
	return err
}

func (e *envelope) header(name string, v codecs.Value) error {
	value, err := appendScalar(nil, name, v)
	if err != nil {
		return err
	}
	e.count++
	e.headers, err = addHeader(e.headers, e.count, []byte(name), value)
	return err
}

// appendText appends a value in the form in which a record stores it: a string as its text, null as nothing, other
// values as JSON.
func appendText(dst []byte, v codecs.Value) []byte {
	switch v.Kind {
	case codecs.String, codecs.Object, codecs.Array:
		return append(dst, v.Str...)
	case codecs.Null:
		return dst
	}
	return codecs.AppendJSON(dst, v)
}

// appendScalar is like appendText, but returns an error for objects and arrays.
func appendScalar(dst []byte, name string, v codecs.Value) ([]byte, error) {
	if v.Kind == codecs.Object || v.Kind == codecs.Array {
		return dst, fmt.Errorf("%s has to be a string", strconv.Quote(httperror.Clip(name)))
	}
	return appendText(dst, v), nil
}

func (e *envelope) appendBase64(dst []byte, name string, v codecs.Value) ([]byte, error) {
	e.digits = append(e.digits[:0], v.Str...)
	dst, err := base64.RawStdEncoding.Strict().AppendDecode(dst, unpadded(e.digits))
	if err != nil || v.Kind != codecs.String {
		return dst, fmt.Errorf("%q is not base64", name)
	}
	return dst, nil
}
