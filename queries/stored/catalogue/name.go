package catalogue

import (
	"fmt"
	"slices"
	"strings"

	"leat/log/bus"
	"leat/queries/sink"
	"leat/queries/spec"
)

// A query and a topic may have the same name, because clients of Kafka create topics by asking for them. In SQL, the
// name means the older of the two, so that it does not change its meaning.

// Claim records what a query's name meant when the query was created. Old entries have none.
type Claim struct {
	Topic uint64 `json:"topic,omitempty"` // the ID of the topic that had the name; 0 if there was none
	// Foreign means that the token of the creator did not cover the name. Otherwise a client could take the names of
	// topics that it has no rights to.
	Foreign bool `json:"foreign,omitempty"`
}

// WinsName reports whether the name of a query means the query, although a topic has that name too.
func (q *Query) WinsName(topic bus.Topic) bool {
	switch {
	case q.WritesOwnName():
		return true
	case q.readsOwnName():
		return false
	case q.Claim != nil:
		return !q.Claim.Foreign && q.Claim.Topic != topic.ID
	}
	covers := func(prefix string) bool { return strings.HasPrefix(q.Name, prefix) }
	return q.CreatedMs < topic.CreatedMs && (q.SchemasOf == nil || slices.ContainsFunc(q.SchemasOf, covers))
}

// WritesOwnName reports whether a sink of the query is the topic with its name.
func (q *Query) WritesOwnName() bool {
	return slices.ContainsFunc(q.Sinks, func(s sink.Sink) bool { return s.Topic == q.Name })
}

func (q *Query) readsOwnName() bool {
	return q.Parsed != nil && slices.ContainsFunc(q.Parsed.Topics(), func(s *spec.Source) bool {
		return s.Writer == nil && s.Topic == q.Name
	})
}

// NameWarning says what the name of a query means, given that a topic has it too. It is "" if the query reads or writes
// that topic, because its author has then chosen the name on purpose.
func (q *Query) NameWarning(topic bus.Topic) string {
	if q.WritesOwnName() || q.readsOwnName() {
		return ""
	}
	meant, other := "topic", "query"
	if q.WinsName(topic) {
		meant, other = other, meant
	}
	return fmt.Sprintf(`a query and a topic have the name %q, and in SQL it means the %s; write %s.%q for the %[3]s, or `+
		`delete one of them`, q.Name, meant, other, q.Name)
}
