package formats

import (
	"fmt"
	"strconv"
	"strings"

	"leat/codecs/registry"
)

// pin is the parsed form of codecs.FormatSpec.Pin, ID[:MESSAGE]/NUMBER/SUBJECT. MESSAGE is the full name of an inferred
// message. A schema whose text is in the spec has only :MESSAGE. Pins are stored with queries.
type pin struct{ id, message, number, subject string }

func parsePin(text string) (p pin) {
	head, rest, _ := strings.Cut(text, "/")
	p.id, p.message, _ = strings.Cut(head, ":")
	p.number, p.subject, _ = strings.Cut(rest, "/")
	return p
}

// pinOf returns the pin of a version of a subject.
func pinOf(v registry.Version) string {
	return fmt.Sprintf("%d/%d/%s", v.Schema.ID, v.Number, v.Subject)
}

// pinWithMessage adds a message, which may be "", to a pin that has none.
func pinWithMessage(text, message string) string {
	if message == "" {
		return text
	}
	id := parsePin(text).id
	return id + ":" + message + text[len(id):]
}

// PinnedSubject returns the subject of a pin, "" if its schema is not registered.
func PinnedSubject(pin string) string { return parsePin(pin).subject }

// PinnedID returns the ID of the schema of a pin, 0 if it is not registered.
func PinnedID(pin string) int {
	id, _ := strconv.Atoi(parsePin(pin).id)
	return id
}

// PinnedMessage returns the inferred message of a pin, or "".
func PinnedMessage(pin string) string { return parsePin(pin).message }
