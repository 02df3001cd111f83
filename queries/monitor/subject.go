package monitor

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"leat/queries/catalogue"
	"leat/queries/sql/sqltable"
)

// Subject is the query that advice is about. It words each change in the language in which the query is written.
type Subject struct {
	Name string
	// IsSQL means that statements define all of the query. Otherwise changes are made in its spec.
	IsSQL bool

	pins *sqltable.Pins // the tables that its SQL names; nil if it has none
}

// SubjectOf returns the subject for a version of a query.
func SubjectOf(q *catalogue.Query) Subject {
	s := Subject{Name: q.Name, pins: q.SQL}
	if p := q.Parsed; p != nil && q.SQL != nil { // options in "tables" and "with" would override those of ALTER TABLE
		s.IsSQL = p.Statement != nil && p.At.Member("tables") == nil && p.At.Member("with") == nil
	}
	return s
}

// Option is a member of a spec, or the option of a statement with the same name. Value is a string or a bool.
type Option struct {
	Name  string
	Value any
}

// spell returns options as a user has to write them.
func (s Subject) spell(options []Option) string {
	texts := make([]string, len(options))
	for i, o := range options {
		text, isText := o.Value.(string)
		switch {
		case !s.IsSQL:
			texts[i] = fmt.Sprintf("%q: %#v", o.Name, o.Value)
		case isText:
			texts[i] = fmt.Sprintf("%s = '%s'", o.Name, text)
		default:
			texts[i] = fmt.Sprintf("%s = %v", o.Name, o.Value)
		}
	}
	return strings.Join(texts, ", ")
}

// option returns the name of an option for a sentence.
func (s Subject) option(name string) string {
	if s.IsSQL {
		return name
	}
	return strconv.Quote(name)
}

// Edit returns the command for a change that keeps the state of the query.
func (s Subject) Edit() string {
	if s.IsSQL {
		return "CREATE OR REPLACE MATERIALIZED VIEW " + sqltable.QuoteTable(s.Name)
	}
	return fmt.Sprintf(`"leat query edit %s"`, s.Name)
}

// Rebuild returns the command for a change that computes the rows again.
func (s Subject) Rebuild() string {
	if s.IsSQL {
		return s.Edit()
	}
	return fmt.Sprintf(`"leat query edit %s --rebuild"`, s.Name)
}

// Definition returns the word for the text that defines the query.
func (s Subject) Definition() string {
	if s.IsSQL {
		return "statement"
	}
	return "spec"
}

// rejects says how to see the late rows or the dead letters of the query. command is that of "leat query", and view the
// one in leat_catalog.
func (s Subject) rejects(command, view string) string {
	if s.IsSQL {
		return fmt.Sprintf("SELECT * FROM leat_catalog.%s WHERE name = '%s'", view, s.Name)
	}
	return fmt.Sprintf(`"leat query %s %s"`, command, s.Name)
}

func (s Subject) showLate() string { return s.rejects("late", "late_rows") }
func (s Subject) showDead() string { return s.rejects("dead-letters", "dead_letters") }

// source returns the part of a spec that says how some topics are read.
func (s Subject) source(topics ...string) string {
	if s.tablesOf(topics...) != nil {
		return `the table in "tables"`
	}
	return "the source"
}

// tablesOf returns the tables by which the SQL of the query reads some topics, in the order of their names.
func (s Subject) tablesOf(topics ...string) (tables []*sqltable.Definition) {
	if s.pins == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.pins.Tables)) {
		d := s.pins.Tables[name]
		isListed := slices.ContainsFunc(tables, func(other *sqltable.Definition) bool { return other.Name == d.Name })
		if d.Kind != sqltable.Query && d.Kind != sqltable.Stage && slices.Contains(topics, d.Topic) && !isListed {
			tables = append(tables, d)
		}
	}
	return tables
}

// Alter returns the statements that set options of the tables by which a view in SQL reads some topics.
func (s Subject) Alter(options []Option, topics ...string) string {
	var statements []string
	for _, d := range s.tablesOf(topics...) {
		statements = append(statements, d.SetOptions(s.spell(options)))
	}
	if statements == nil { // it reads other views, which have no such options
		return fmt.Sprintf("ALTER TABLE … SET (%s) for the table from which the rows come", s.spell(options))
	}
	return strings.Join(statements, " and ")
}

// addToSource advises to set options for a topic, and to compute the rows again.
func (s Subject) addToSource(topic string, options ...Option) string {
	if s.IsSQL {
		return "run " + s.Alter(options, topic)
	}
	members := make([]string, len(options))
	for i := range options {
		members[i] = s.spell(options[i : i+1])
	}
	return fmt.Sprintf("add %s to %s with %s", strings.Join(members, " and "), s.source(topic), s.Rebuild())
}

// AheadAdvice says how to keep records from the future from moving the watermark of a topic.
func (s Subject) AheadAdvice(topic string) string {
	if s.IsSQL { // max_ahead alone would keep the state, and with it the watermark
		return s.addToSource(topic, aheadOptions()...) + ", so that such records do not move it"
	}
	return fmt.Sprintf(`add "max_ahead" to %s, so that such records do not move it, and rebuild the query `+
		`("leat query edit --rebuild"), because a watermark never goes back`, s.source(topic))
}

func aheadOptions() []Option { return []Option{{"max_ahead", "5m"}, {"max_out_of_orderness", "5m"}} }

// idleOptions returns the options with which event time goes on with the clock.
func idleOptions(hasTimeout bool) []Option {
	if hasTimeout {
		return []Option{{"idle_advance", true}}
	}
	return []Option{{"idle_timeout", "5s"}, {"idle_advance", true}}
}

// closeAll returns the statement that closes all windows over some topics, with its effect on other views.
func (s Subject) closeAll(topics []string) string {
	return s.Alter([]Option{{"until", "end"}}, topics...) + ", after which no view reads further records from there"
}
