package status

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/stored/authz"
)

// Audience redacts responses for a client whose access token covers only some queries, topics and transactions. Its
// methods return copies of statuses, errors and messages, and remove the names that the token does not cover. A nil
// *Audience redacts nothing.
//
// Redaction works on formatted messages, because messages are cached, stored, or written by other nodes before the
// client is known. So a message must refer to another object as `query "name"`, `view "name"`, `topic "name"` or
// `transaction "name"`. An error that names queries must also list them under the key "readers" in its details.
type Audience struct {
	Touched func(query string) (authz.Touched, error)
	// CoversQuery reports whether the client's access token covers a query that uses the given topics and schema registry
	// subjects.
	CoversQuery func(authz.Touched) bool
	// CoversName reports whether the token covers a topic or a transactional ID.
	CoversName func(name string) bool
}

// Hides reports whether the named query exists and the client may not see it.
func (a *Audience) Hides(query string) bool {
	if a == nil {
		return false
	}
	t, err := a.Touched(query)
	return fault.KindOf(err) != fault.NotFound && (err != nil || !a.CoversQuery(t))
}

var mention = regexp.MustCompile(`\b(query|view|topic|transaction(?: of|al ID)?) ("(?:[^"\\]|\\.)*")`)

// command matches a query name inside a SQL statement or API call that a message suggests to the user. It also matches
// CLI commands, because old stored messages contain them.
var command = regexp.MustCompile(`(MATERIALIZED VIEW |[A-Z] /queries/|leat query [a-z-]+ |WHERE name = ')` +
	`((?:(?:"[\w.-]+"|[\w-]+)\.?)*(?:"[\w.-]+"|[\w-]+)(?:\.+[\w-]+)*)`)

// argument matches a topic name or a transactional ID inside an API call that a message suggests to the user. Package
// howto formats these calls.
var argument = regexp.MustCompile(
	`([A-Z] /broker/topics/|/retention \{"topic":"|/abort \{"transactional_id":")([\w.-]+)`)

// Text returns message with each name that the client may not see replaced by words such as "another query".
func (a *Audience) Text(message string) string {
	if a == nil {
		return message
	}
	message = command.ReplaceAllStringFunc(message, func(found string) string {
		parts := command.FindStringSubmatch(found)
		if a.Hides(strings.ReplaceAll(parts[2], `"`, "")) {
			return parts[1] + howto.Placeholder
		}
		return found
	})
	message = argument.ReplaceAllStringFunc(message, func(found string) string {
		if parts := argument.FindStringSubmatch(found); !a.CoversName(parts[2]) {
			return parts[1] + howto.Placeholder
		}
		return found
	})
	return mention.ReplaceAllStringFunc(message, func(found string) string {
		parts := mention.FindStringSubmatch(found)
		kind := parts[1]
		name, err := strconv.Unquote(parts[2])
		switch {
		case err != nil:
		case kind == "transaction" && !a.CoversName(name):
			return "a transaction"
		case strings.HasPrefix(kind, "transaction") && !a.CoversName(name):
			return kind + " (hidden)"
		case kind == "topic" && bus.ValidTopic(name) && !a.CoversName(name),
			(kind == "query" || kind == "view") && a.Hides(name):
			return "another " + kind
		}
		return found
	})
}

// Texts is like Text for a slice of messages. It returns a copy.
func (a *Audience) Texts(messages []string) []string {
	messages = slices.Clone(messages)
	for i := range messages {
		messages[i] = a.Text(messages[i])
	}
	return messages
}

// Wait returns a copy of w with its message and advice redacted. It returns nil if w is nil.
func (a *Audience) Wait(w *monitor.Wait) *monitor.Wait {
	if w == nil {
		return nil
	}
	shown := *w
	shown.Message, shown.Advice = a.Text(w.Message), a.Text(w.Advice)
	return &shown
}

// Stale returns a copy of s with its cause redacted. It returns nil if s is nil.
func (a *Audience) Stale(s *monitor.Stale) *monitor.Stale {
	if s == nil {
		return nil
	}
	shown := *s
	shown.Wait = *a.Wait(&s.Wait)
	return &shown
}

// Status returns a copy of s without the names that the client may not see. The client must be allowed to see the query
// that s describes.
func (a *Audience) Status(s Status) Status {
	if a == nil {
		return s
	}
	s.Readers = slices.DeleteFunc(slices.Clone(s.Readers), a.Hides)
	s.Error, s.Warnings, s.Stale = a.Text(s.Error), a.Texts(s.Warnings), a.Stale(s.Stale)
	s.Waiting, s.Partitions = slices.Clone(s.Waiting), slices.Clone(s.Partitions)
	for i := range s.Waiting {
		s.Waiting[i] = *a.Wait(&s.Waiting[i])
	}
	for i := range s.Partitions {
		s.Partitions[i].HeldBy = s.Partitions[i].HeldBy.Shown(a.CoversName)
	}
	if next := s.Rebuild; next != nil && next.Touched.Topics != nil && !a.CoversQuery(next.Touched) {
		s.Rebuild = nil // a refused spec is no part of the query, and may use other topics
	} else if next != nil {
		s.Rebuild = new(a.Status(*s.Rebuild))
	}
	return s
}

// Error redacts err if it names a downstream query that the client may not see. The whole message is replaced, because
// it may also quote that query's spec. An error about lost rows quotes no spec, and so only loses the names.
func (a *Audience) Error(err error) error {
	f := fault.As(err)
	if f == nil {
		return err
	}
	if losses, ok := f.Detail["losses"].([]string); ok && a != nil {
		return fault.New(f.Kind, f.Code, "%s", a.Text(f.Error())).With("losses", a.Texts(losses))
	}
	readers, _ := f.Detail["readers"].([]string)
	shown := slices.DeleteFunc(slices.Clone(readers), a.Hides)
	if len(shown) == len(readers) {
		return err
	}
	return fault.New(f.Kind, f.Code, "this would break a query that the token does not cover: "+
		"ask an administrator to change or delete that query first").With("readers", shown)
}
