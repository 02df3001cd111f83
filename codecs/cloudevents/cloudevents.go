// Package cloudevents reads CloudEvents 1.0 from HTTP messages, in binary, structured and batch mode. An event is the
// same in each mode.
package cloudevents

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ContentType is the attribute with the media type of the data.
const ContentType = "datacontenttype"

const (
	jsonType      = "application/json"
	maxAttributes = 100
)

// required lists the attributes that every event has.
var required = []string{"id", "source", "specversion", "type"}

// Attribute is a context attribute. Name is in lower case, and Value is the canonical text of any type, in UTF-8.
type Attribute struct{ Name, Value string }

// Event is a valid event.
type Event struct {
	Attributes []Attribute // sorted by name
	Data       []byte      // empty if there is none
}

// Get returns the value of an attribute, "" if it is not set.
func (e *Event) Get(name string) string {
	for _, a := range e.Attributes {
		if a.Name == name {
			return a.Value
		}
	}
	return ""
}

// Identity returns a text that two events share exactly if they have the same source and id.
func (e *Event) Identity() string { return fmt.Sprintf("%q %q", e.Get("source"), e.Get("id")) }

// add adds an attribute.
func (e *Event) add(name, value string) error {
	if len(e.Attributes) == maxAttributes {
		return fmt.Errorf("it has more than %d attributes", maxAttributes)
	}
	e.Attributes = append(e.Attributes, Attribute{strings.ToLower(name), value})
	return nil
}

// finish sorts and checks the attributes.
func (e *Event) finish() error {
	slices.SortFunc(e.Attributes, func(a, b Attribute) int { return cmp.Compare(a.Name, b.Name) })
	for i := 1; i < len(e.Attributes); i++ {
		if name := e.Attributes[i].Name; name == e.Attributes[i-1].Name {
			return fmt.Errorf("the attribute %.80q is given twice", name)
		}
	}
	for _, name := range required {
		if e.Get(name) == "" {
			return fmt.Errorf("the attribute %q is missing", name)
		}
	}
	return nil
}

// mediaType returns a content type in lower case, without its parameters.
func mediaType(contentType string) string {
	name, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(name))
}

func isJSON(contentType string) bool {
	name := mediaType(contentType)
	return strings.HasSuffix(name, "/json") || strings.HasSuffix(name, "+json")
}
