package records

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
)

// Objects are the JSON objects in the body of an agent: the elements of one array, or objects that follow each other,
// on any number of lines.
type Objects struct {
	Count int

	body []byte
	rows codecs.Path
	// sharesLines is false if the body has no array, and each object has one line to itself.
	sharesLines bool
}

// FindObjects checks a body. If rows is not the zero Path, the body has objects with an array of the wanted objects at
// that path, whose steps have to be members. The error is Invalid "invalid_json" if the body is no JSON, and
// Unprocessable "invalid_row" if it has another shape. The result refers to the body.
func FindObjects(body []byte, rows codecs.Path) (*Objects, error) {
	o := &Objects{body: body, rows: rows, sharesLines: bytes.HasPrefix(bytes.TrimSpace(body), []byte{'['})}
	last := 0
	return o, o.scan(func(line int, object []byte) error {
		o.sharesLines = o.sharesLines || line == last || bytes.IndexByte(object, '\n') >= 0
		o.Count, last = o.Count+1, line
		return nil
	})
}

// AgentObjects returns the objects of a body with the content type of JSON, or nil if its lines are the records. That
// is so for NDJSON, and for any body that has something other than objects.
func AgentObjects(body []byte) *Objects {
	if hasObjectPerLine(body) {
		return nil
	}
	if o, err := FindObjects(body, codecs.Path{}); err == nil && o.sharesLines {
		return o
	}
	return nil
}

// hasObjectPerLine reports whether a body is certainly NDJSON, if it is JSON at all: each line is in braces, and no
// object begins directly after another. It is much faster than parsing.
func hasObjectPerLine(body []byte) bool {
	for line := range bytes.Lines(body) {
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		if line[0] != '{' || line[len(line)-1] != '}' {
			return false
		}
		for rest := line[1:]; ; {
			before, after, found := bytes.Cut(rest, []byte{'{'})
			if !found {
				break
			}
			if bytes.HasSuffix(bytes.TrimSpace(before), []byte{'}'}) {
				return false
			}
			rest = after
		}
	}
	return true
}

// Each calls visit with each object, on one line, and with the number of the line on which it begins. The object is
// valid during the call. Each returns the first error of visit.
func (o *Objects) Each(visit func(line int, object []byte) error) error {
	var compact bytes.Buffer
	return o.scan(func(line int, object []byte) error {
		if bytes.IndexByte(object, '\n') >= 0 {
			compact.Reset()
			if err := json.Compact(&compact, object); err != nil {
				return err
			}
			object = compact.Bytes()
		}
		return visit(line, object)
	})
}

// Objects adds a record for each object.
func (c *Common) Objects(block *log.Block, o *Objects) error {
	return o.Each(func(line int, value []byte) (err error) {
		if c.Encoding != nil {
			if value, err = c.Encoding.encode(line, value); err != nil {
				return err
			}
		}
		return c.Put(block, line, c.Headers, c.Key, value)
	})
}

// objectScanner reads the body of Objects.
type objectScanner struct {
	*Objects
	in      *jsontext.Decoder
	visit   func(line int, object []byte) error
	line    int // of the byte at counted
	counted int
}

func (o *Objects) scan(visit func(line int, object []byte) error) error {
	in := jsontext.NewDecoder(bytes.NewBuffer(o.body), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	s := &objectScanner{Objects: o, in: in, visit: visit, line: 1}
	steps := o.rows.Steps()
	if len(steps) == 0 && in.PeekKind() == '[' {
		if err := s.array(); err != nil || s.isAtEnd() {
			return err
		}
		return s.refuse("The body has more JSON after its array")
	}
	for !s.isAtEnd() {
		var err error
		if len(steps) == 0 {
			err = s.object()
		} else {
			err = s.descend(steps)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *objectScanner) isAtEnd() bool {
	return len(bytes.TrimLeft(s.body[s.in.InputOffset():], " \t\r\n")) == 0
}

// descend reads a value that has the array of rows at steps.
func (s *objectScanner) descend(steps []codecs.Step) error {
	const lacks = "The body has no array in the field that the parameter rows names"
	if len(steps) == 0 && s.in.PeekKind() == '[' {
		return s.array()
	}
	if len(steps) == 0 || s.in.PeekKind() != '{' {
		return s.refuse(lacks)
	}
	_, err := s.in.ReadToken()
	found := false
	for err == nil && s.in.PeekKind() != '}' {
		var name jsontext.Token
		if name, err = s.in.ReadToken(); err != nil {
			break
		}
		if name.String() != steps[0].Member {
			err = s.in.SkipValue()
		} else if err := s.descend(steps[1:]); err != nil {
			return err
		} else {
			found = true
		}
	}
	if err == nil {
		_, err = s.in.ReadToken()
	}
	if err == nil && !found {
		return s.misfit(s.lineAt(int(s.in.InputOffset())), lacks)
	}
	return s.syntax(err)
}

func (s *objectScanner) array() error {
	if _, err := s.in.ReadToken(); err != nil {
		return s.syntax(err)
	}
	for s.in.PeekKind() != ']' {
		if err := s.object(); err != nil {
			return err
		}
	}
	_, err := s.in.ReadToken()
	return s.syntax(err)
}

func (s *objectScanner) object() error {
	if s.in.PeekKind() != '{' {
		return s.refuse("The body has a value that is not an object")
	}
	object, line, err := s.value()
	if err != nil {
		return err
	}
	return s.visit(line, object)
}

// value reads the next value, and returns the line on which it begins.
func (s *objectScanner) value() (text []byte, line int, err error) {
	if text, err = s.in.ReadValue(); err != nil {
		return nil, 0, s.syntax(err)
	}
	return text, s.lineAt(int(s.in.InputOffset()) - len(text)), nil
}

// lineAt returns the line of an offset that is not before those of earlier calls.
func (s *objectScanner) lineAt(offset int) int {
	offset = min(max(offset, s.counted), len(s.body))
	s.line += bytes.Count(s.body[s.counted:offset], []byte{'\n'})
	s.counted = offset
	return s.line
}

// refuse returns the error for the next value, which is not what the body needs there.
func (s *objectScanner) refuse(message string) error {
	_, line, err := s.value()
	if err != nil {
		return err
	}
	return s.misfit(line, message)
}

func (s *objectScanner) misfit(line int, message string) error {
	f := fault.New(fault.Unprocessable, "invalid_row", "%s (line %d)", message, line).With("line", line)
	if len(s.rows.Steps()) > 0 {
		return f.With("field", s.rows.String())
	}
	return f
}

// syntax converts an error of the decoder, which may be nil.
func (s *objectScanner) syntax(err error) error {
	if err == nil {
		return nil
	}
	offset := len(s.body)
	if bad, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		offset, err = int(bad.ByteOffset), bad.Err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it ends in the middle of a value")
	}
	line := s.lineAt(offset)
	return fault.New(fault.Invalid, "invalid_json", "The body is not JSON, at line %d: %v", line, err).With("line", line)
}
