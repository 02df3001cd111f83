package monitor

import (
	"fmt"

	"leat/queries/catalogue"
	"leat/queries/plan/advice"
	"leat/queries/spec"
)

// Subject is the query that advice is about.
type Subject = advice.Subject

// SubjectOf returns the subject for a version of a query.
func SubjectOf(q *catalogue.Query) Subject {
	var parsed *spec.Query
	if q.Parsed != nil && q.Parsed.Statement != nil {
		parsed = q.Parsed.Query
	}
	return advice.For(q.Name, parsed, q.SQL)
}

// rejects says how to see the late rows or the dead letters of the query. command is that of "leat query", and view the
// one in leat_catalog.
func rejects(s Subject, command, view string) string {
	if s.IsSQL {
		return fmt.Sprintf("SELECT * FROM leat_catalog.%s WHERE name = '%s'", view, s.Name)
	}
	return fmt.Sprintf(`"leat query %s %s"`, command, s.Name)
}

func showLate(s Subject) string { return rejects(s, "late", "late_rows") }
func showDead(s Subject) string { return rejects(s, "dead-letters", "dead_letters") }

// idleOptions returns the options with which event time goes on with the clock.
func idleOptions(hasTimeout bool) []advice.Option {
	if hasTimeout {
		return []advice.Option{advice.Set("idle_advance", true)}
	}
	return advice.IdleOptions()
}

// closeAll returns the statement that closes all windows over some topics, with its effect on other views.
func closeAll(s Subject, topics []string) string {
	return s.Alter([]advice.Option{advice.Set("until", "end")}, topics...) +
		", after which no view reads further records from there"
}
