package cloudevents

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"
)

// readJSON yields the events of a body in the JSON format. It has any number of events and arrays of events.
func readJSON(body []byte, yield func(Event, error) bool) error {
	// The decoder reads a Buffer in place. It accepts what binary mode accepts as data; readEvent checks the rest.
	d := jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for {
		token, err := d.ReadToken()
		switch {
		case errors.Is(err, io.EOF) && d.InputOffset() > 0:
			return nil
		case errors.Is(err, io.EOF):
			return errors.New("the body is empty")
		case err != nil:
			return notJSON(err)
		case token.Kind() == '{':
			e, err := readEvent(d, body)
			if err != nil || !yield(e, nil) {
				return err
			}
		case token.Kind() != ']' && (token.Kind() != '[' || d.StackDepth() > 1):
			return errors.New("it is not a JSON object")
		}
	}
}

// readEvent reads an object after its opening brace. d decodes body.
func readEvent(d *jsontext.Decoder, body []byte) (e Event, _ error) {
	var data, encoded jsontext.Value
	for {
		token, err := d.ReadToken()
		if err != nil {
			return e, notJSON(err)
		}
		if token.Kind() == '}' {
			break
		}
		name := token.String()
		value, err := d.ReadValue()
		if err != nil {
			return e, notJSON(err)
		}
		end := int(d.InputOffset())
		value = body[end-len(value) : end : end] // the decoder's slice is valid only until its next call
		switch {
		case name == "data" && data != nil, name == "data_base64" && encoded != nil:
			return e, fmt.Errorf("%q is given twice", name)
		case name == "data":
			data = value
		case value.Kind() == 'n':
		case value.Kind() == '{' || value.Kind() == '[':
			return e, fmt.Errorf("%.80q is not a string, a number or a boolean", name)
		case !value.IsValid():
			return e, fmt.Errorf("the attribute %.80q is not UTF-8", name)
		case name == "data_base64":
			encoded = value
		default:
			if err := e.add(name, string(textOf(value))); err != nil {
				return e, err
			}
		}
	}
	if err := e.setData(data, encoded); err != nil {
		return e, err
	}
	return e, e.finish()
}

// setData sets the data from the members data and data_base64, each of which may be nil.
func (e *Event) setData(data, encoded jsontext.Value) (err error) {
	switch contentType := e.Get(ContentType); {
	case encoded != nil && data != nil && data.Kind() != 'n':
		return errors.New(`it has both "data" and "data_base64"`)
	case encoded != nil:
		e.Data, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(string(textOf(encoded)), "="))
		if err != nil || encoded.Kind() != '"' {
			return errors.New(`"data_base64" is not base64`)
		}
	case data == nil:
	case contentType == "":
		e.Data = data
		return e.add(ContentType, jsonType)
	case isJSON(contentType):
		e.Data = data
	case data.Kind() != 'n':
		e.Data = textOf(data)
	}
	return nil
}

// textOf returns the content of a string, and the JSON of any other value.
func textOf(value jsontext.Value) []byte {
	if value.Kind() != '"' {
		return value
	}
	text, _ := jsontext.AppendUnquote(nil, value) // it replaces what is not UTF-8
	return text
}

func notJSON(err error) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Errorf("the JSON is invalid at byte %d: %w", syntax.ByteOffset, syntax.Err)
	}
	return err
}
