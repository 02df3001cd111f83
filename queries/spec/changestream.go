package spec

import (
	"fmt"
	"slices"
	"strings"
)

// Without "table", a compacted topic, or that of a source or of Debezium, is a stream with a row for each insert and
// each update. A query that counts, ranks or joins such rows has to say whether it means them or the present rows.

// changeStream returns the topic whose changes are the rows of a source, directly or through stages. It returns nil if
// there is none, and if "table": false says that the changes are meant.
func (s *Source) changeStream() *Source {
	if (s.Table != nil || s.At.Member("table") != nil) && !s.Rolling {
		return nil
	}
	if s.From == nil && s.At.Member("table") == nil && (s.hasOperations() || s.compacted) {
		return s
	}
	for _, from := range s.From {
		if from.changeStream != nil {
			return from.changeStream
		}
	}
	return nil
}

// hasOperations reports whether the records of a topic say what kind of change they are.
func (s *Source) hasOperations() bool { return s.Described != nil || s.Envelope == EnvelopeDebezium }

// combinesRows reports whether the result of a stage is another one if a row comes twice.
func (q *Query) combinesRows() bool {
	for j := q.Join; j != nil; j = j.Next {
		if !j.Table {
			return true
		}
	}
	return q.Window != nil || q.Top != nil || q.Steps["over"] != nil
}

// tableAdvice returns how to read the topics of a stage as tables, "" if none of them is a stream of changes.
func (q *Query) tableAdvice() string {
	at := slices.IndexFunc(q.Sources, func(s Source) bool { return s.changeStream() != nil })
	if at < 0 || q.Sources[at].Versioned {
		return ""
	}
	advice := fmt.Sprintf(`without "table", topic %q has a row for each insert and each update, and none for a deletion: `+
		`to work with the present rows of the table, `, q.Sources[at].changeStream().Topic)
	hasEvents := false // a side cannot be a table
	for i := range q.Sources {
		hasEvents = hasEvents || q.Sources[i].changeStream() == nil && !q.Sources[i].Versioned
	}
	switch {
	case hasEvents:
		return advice + `make it the right side of the join with "table": {"ttl": "36500d"}, in place of its "window"`
	case q.Join != nil:
		advice += `write "table": true in each source of the join, and leave out its "window"`
	default:
		advice += `write "table": true in its source`
	}
	if q.At.Member("window") != nil {
		advice += `, and group by a time in the row, like {"day": "date(created)"}, in place of "window" and "event_time"`
	}
	return advice
}

// orTable puts the tableAdvice, if there is one, before a message that is about streams.
func (q *Query) orTable(message string) string {
	if advice := q.tableAdvice(); advice != "" {
		return advice + "; for the stream of its changes: " + message
	}
	return message
}

// ChangeStreamMistake finds a stage that combines the changes of a table, although nothing in the spec shows that
// changes are meant.
func (q *Query) ChangeStreamMistake() (m Mistake, found bool) {
	if !q.combinesRows() || q.Steps["distinct"] != nil || q.HasPattern() || q.tableAdvice() == "" {
		return m, false
	}
	readsOperations := false
	q.doc.root.Texts(func(text string) {
		for _, call := range []string{`header("op")`, `header('op')`, "operation(", "before(", "change_time("} {
			readsOperations = readsOperations || strings.Contains(text, call)
		}
	})
	for i := range q.Sources {
		s := q.Sources[i].changeStream()
		if s == nil || q.Sources[i].Versioned {
			continue
		}
		// An envelope says that the records are changes, so it is plausible to count these in windows.
		if s.hasOperations() && (readsOperations || s.Described == nil && !q.Running()) {
			continue
		}
		text := fmt.Sprintf(`%s; for the changes, write "table": false beside "topic": %q`, q.tableAdvice(), s.Topic)
		return Mistake{At: s.At, Text: text, Stops: s.hasOperations()}, true
	}
	return m, false
}
