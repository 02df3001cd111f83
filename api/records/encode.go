package records

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"leat/api/transport"
	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
)

// Encoding is the registered schema with which the rows of a request are encoded.
type Encoding struct {
	Subject      string // as the request names it
	NamesMessage bool   // the request has chosen a message
	Codec        *formats.Codec
	// Admit is called as encoded values accumulate, with the bytes since the last call. Defaults can make
	// them much larger than the body.
	Admit func(bytes int) error
	// Memory is charged for the indexes of large rows.
	Memory Memory

	isEnforced                 bool  // the topic has chosen the schema, not the request
	indexNeeded, indexReserved int64 // bytes
	unadmitted                 int   // bytes, see Admit
	encoded                    []byte
}

// encode returns the record for a row, and reserves memory for it. The result is valid until the next call.
func (e *Encoding) encode(line int, row []byte) (_ []byte, err error) {
	if err := e.reserveIndex(row); err != nil {
		return nil, err
	}
	if e.encoded, err = e.append(e.encoded[:0], row); err != nil {
		return nil, e.misfit("Line", line, err)
	}
	return e.encoded, e.admit(len(e.encoded))
}

// admit calls Admit once enough bytes have accumulated.
func (e *Encoding) admit(bytes int) (err error) {
	const admitBytes = 1 << 20
	if e.unadmitted += bytes; e.unadmitted >= admitBytes {
		err = e.Admit(e.unadmitted)
		e.unadmitted = 0
	}
	return err
}

// append appends the record for a row.
func (e *Encoding) append(dst, row []byte) ([]byte, error) {
	if err := e.check(row); err != nil {
		return dst, err
	}
	return e.Codec.AppendRecord(dst, row)
}

// check returns an error if a row for a JSON Schema is not JSON. The other codecs parse their rows themselves.
func (e *Encoding) check(row []byte) error {
	if e.Codec.RowType() != nil {
		return nil
	}
	return jsoncodec.Valid(row)
}

// takesObjects reports whether rows may be objects, as they are unless the schema is an Avro type such as "string".
func (e *Encoding) takesObjects() bool {
	row := e.Codec.RowType()
	return row == nil || row.Kinds.Has(codecs.Object)
}

// misfit returns the error for a row that cannot be encoded. unit is "Line" or "Record", and number counts from 1.
func (e *Encoding) misfit(unit string, number int, err error) *fault.Error {
	f := fault.New(fault.Unprocessable, "invalid_row", "%s %d does not fit the schema %q: %s", unit, number, e.Subject,
		fault.Clip(err.Error(), maxReason)).With("line", number)
	if member, ok := errors.AsType[*codecs.MemberError](err); ok && member.Path != "" {
		if member.NoField {
			f.Message += e.adviceOnUnknown()
		}
		f = f.With("field", fault.Clip(member.Path, maxReason))
	}
	return f
}

// adviceOnUnknown returns the end of the message about a field that the schema lacks.
func (e *Encoding) adviceOnUnknown() string {
	const advice = "; ignore_unknown=1 leaves such fields out"
	if e.isEnforced {
		return advice + ", together with " + howto.Subject.For(e.Subject)
	}
	if e.Codec.HasSeveralMessages() && !e.NamesMessage {
		return advice + ", and message=NAME chooses another message of the file"
	}
	return advice
}

// maxReason limits the bytes of a reason, which may quote the row.
const maxReason = 1 << 10

// IsRow reports whether a text is meant as one JSON value, and not as a file of rows.
func IsRow(text []byte) bool {
	if jsoncodec.Valid(text) == nil {
		return true
	}
	return bytes.HasPrefix(bytes.TrimSpace(text), []byte{'{'}) && !severalValues(text)
}

// Row encodes a text for which IsRow is true, and adds the record.
func (c *Common) Row(block *log.Block, text []byte) error {
	if err := c.Encoding.reserveIndex(text); err != nil {
		return err
	}
	value, err := c.Encoding.append(nil, text)
	if err == nil {
		return c.Add(block, value)
	}
	line := 1
	if syntax, ok := errors.AsType[*jsoncodec.SyntaxError](jsoncodec.Valid(text)); ok {
		line = syntax.Line
	} else if bytes.TrimSpace(text)[0] == '[' && c.Encoding.takesObjects() {
		err = fmt.Errorf("%w; send an array of rows to produce-ndjson instead of produce", err)
	}
	return c.Encoding.misfit("Line", line, err)
}

// CheckRows returns an error if a body of rows to be encoded has been mangled by the wrong option of curl.
func CheckRows(req *transport.Request, body []byte) error {
	if req.WholeForm() {
		return fault.New(fault.Invalid, "unreadable_file",
			"The body is not a form with exactly one field: send one file in each request, and the parameters in the URL")
	}
	text := bytes.TrimSpace(Plain(body))
	if req.MayLackLineBreaks(body) && utf8.Valid(text) && bytes.ContainsAny(text, ",;\t") &&
		!bytes.ContainsAny(text, "{[\r") && jsoncodec.Valid(text) != nil {
		return fault.New(fault.Invalid, "joined_lines", "The body is a single line, but CSV needs a header and rows: "+
			"curl -d @FILE removes line ends; send the file with --data-binary @FILE")
	}
	return nil
}

// IsJSON reports whether a key or value is a JSON object or array.
func IsJSON(b []byte) bool {
	text := bytes.TrimSpace(b)
	return len(text) > 0 && (text[0] == '{' || text[0] == '[') && jsoncodec.Valid(b) == nil
}
