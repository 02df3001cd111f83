package hook

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/url"

	"leat/internal/fault"
)

// FormShare is how many times the size of a form its fields and their JSON may take in memory.
const FormShare = 16

// IsForm reports whether a body is a form. curl also sends JSON with the content type of a form.
func IsForm(contentType string, body []byte) bool {
	name, _, _ := mime.ParseMediaType(contentType) // a malformed one has no name
	text := bytes.TrimLeft(body, " \t\r\n\ufeff")
	return name == "multipart/form-data" || name == "application/x-www-form-urlencoded" &&
		bytes.ContainsRune(text, '=') && text[0] != '{' && text[0] != '['
}

// FromForm returns the field "payload" of a form, or else its fields as a JSON object of strings. A field that is
// repeated becomes an array.
func FromForm(contentType string, body []byte) ([]byte, error) {
	fields, err := readForm(contentType, body)
	if err != nil {
		return nil, unreadableForm(err)
	}
	if payload := fields["payload"]; len(payload) == 1 {
		return []byte(payload[0]), nil
	}
	object := make(map[string]any, len(fields))
	for name, values := range fields {
		object[name] = values
		if len(values) == 1 {
			object[name] = values[0]
		}
	}
	text, err := json.Marshal(object, json.Deterministic(true))
	if err != nil {
		return nil, unreadableForm(errors.New("a field is not UTF-8"))
	}
	return text, nil
}

func readForm(contentType string, body []byte) (url.Values, error) {
	name, parameters, _ := mime.ParseMediaType(contentType) // without a boundary, the reader fails
	if name != "multipart/form-data" {
		return url.ParseQuery(string(body))
	}
	fields, form := url.Values{}, multipart.NewReader(bytes.NewReader(body), parameters["boundary"])
	for {
		part, err := form.NextPart()
		if err == io.EOF { // a truncated form wraps io.EOF
			return fields, nil
		}
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(part)
		if err != nil {
			return nil, err
		}
		fields.Add(part.FormName(), string(content))
	}
}

func unreadableForm(err error) error {
	return fault.New(fault.Invalid, "invalid_json", "The body is neither JSON nor a valid form: %s",
		fault.Clip(err.Error(), 200))
}
