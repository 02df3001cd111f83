package cloudevents

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// HeaderPrefix begins the names of the HTTP headers that are attributes.
const HeaderPrefix = "ce-"

// ErrFormat is the error for structured events in another format than JSON.
var ErrFormat = errors.New("only the JSON format of CloudEvents is supported")

// Message is an HTTP request.
type Message struct {
	ContentType string
	Headers     iter.Seq2[[]byte, []byte] // those that begin with HeaderPrefix, which is cut off
	Body        []byte
}

// Declared reports whether the content type or the headers say that the message has events.
func (m *Message) Declared() bool { return m.isStructured() || m.isBinary() }

func (m *Message) isStructured() bool {
	return strings.HasPrefix(mediaType(m.ContentType), "application/cloudevents")
}

func (m *Message) isBinary() bool {
	for name := range m.Headers {
		if slices.Contains(required, strings.ToLower(string(name))) {
			return true
		}
	}
	return false
}

// Events iterates over the events, and ends after an error. A message that is not Declared is read as structured. The
// data of an event may refer to the body.
func (m *Message) Events() iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		switch {
		case m.isStructured() && strings.Contains(mediaType(m.ContentType), "+") && !isJSON(m.ContentType):
			yield(Event{}, ErrFormat)
		case !m.isStructured() && m.isBinary():
			yield(m.binary())
		default:
			if err := readJSON(m.Body, yield); err != nil {
				yield(Event{}, err)
			}
		}
	}
}

// binary reads the event of a message in binary mode.
func (m *Message) binary() (Event, error) {
	e := Event{Data: m.Body}
	for name, value := range m.Headers {
		text := headerValue(string(value))
		if !utf8.ValidString(text) || !utf8.Valid(name) {
			return e, fmt.Errorf("the attribute %.80q is not UTF-8", name)
		}
		if err := e.add(string(name), text); err != nil {
			return e, err
		}
	}
	if contentType := m.dataType(); contentType != "" && e.Get(ContentType) == "" {
		if err := e.add(ContentType, strings.ToValidUTF8(contentType, "\ufffd")); err != nil {
			return e, err
		}
	}
	return e, e.finish()
}

// dataType returns the content type of the body in binary mode. If the sender names none, curl and Python's urllib
// send that of a form. JSON then gets the type that it would have in structured mode.
func (m *Message) dataType() string {
	switch name := mediaType(m.ContentType); {
	case name != "" && name != "application/x-www-form-urlencoded":
	case len(m.Body) == 0:
		return ""
	case jsontext.Value(m.Body).IsValid():
		return jsonType
	}
	return m.ContentType
}

// headerValue removes the quotes and the percent-encoding from the value of a header. Some senders encode nothing, so a
// value that cannot be decoded stays as it is.
func headerValue(text string) string {
	if plain, err := strconv.Unquote(text); err == nil && text[0] == '"' {
		text = plain
	}
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}
