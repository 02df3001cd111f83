// Package advice words the changes that messages recommend for a query, in the language in which it is written.
package advice

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"leat/internal/howto"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// Subject is the query that advice is about. It words each change in the language in which the query is written.
type Subject struct {
	Name string
	// IsSQL means that statements define all of the query. Otherwise changes are made in its spec.
	IsSQL bool
	// HasBackfill means that it has replaced an earlier version, after computing the rows of the same records.
	HasBackfill bool

	pins *sqltable.Pins // the tables that its SQL names; nil if it has none
}

// For returns the subject for a query. pins has the tables that its SQL names, and is nil if it has none. q may be nil.
func For(name string, q *spec.Query, pins *sqltable.Pins) Subject {
	s := Subject{Name: name, pins: pins}
	if q != nil && pins != nil { // options in "tables" and "with" would override those of ALTER TABLE
		s.IsSQL = q.SQL != nil && q.At.Member("tables") == nil && q.At.Member("with") == nil
	}
	return s
}

// Option is a member of a spec, or the option of a statement with the same name.
type Option struct {
	name  string
	value any
}

// Set returns an option with a value.
func Set[T string | bool](name string, value T) Option { return Option{name, value} }

// Spell returns options as a user has to write them.
func (s Subject) Spell(options ...Option) string {
	texts := make([]string, len(options))
	for i, o := range options {
		text, isText := o.value.(string)
		switch {
		case !s.IsSQL:
			texts[i] = fmt.Sprintf("%q: %#v", o.name, o.value)
		case isText:
			texts[i] = fmt.Sprintf("%s = '%s'", o.name, strings.ReplaceAll(text, "'", "''"))
		default:
			texts[i] = fmt.Sprintf("%s = %v", o.name, o.value)
		}
	}
	return strings.Join(texts, ", ")
}

// OnError returns the option by which the query accepts dead letters.
func (s Subject) OnError() string {
	if s.IsSQL {
		return fmt.Sprintf("WITH (on_error.topic = '%s.errors')", s.Name)
	}
	return fmt.Sprintf(`"on_error": {"topic": "%s.errors"}`, s.Name)
}

// OptionName returns the name of an option for a sentence.
func (s Subject) OptionName(name string) string {
	if s.IsSQL {
		return name
	}
	return strconv.Quote(name)
}

// Edit returns the call or the statement for a change that keeps the state of the query.
func (s Subject) Edit() string {
	if s.IsSQL {
		return "CREATE OR REPLACE MATERIALIZED VIEW " + sqltable.QuoteTable(s.Name)
	}
	return howto.EditQuery.For(s.Name)
}

// Recompute returns the call or the statement for a change that computes the state again, and repeats no row.
func (s Subject) Recompute() string {
	if s.IsSQL {
		return s.Edit()
	}
	return howto.ReplaceQuery.For(s.Name)
}

// RecomputeOrRebuild is like Recompute, for a query that has written no rows for the records that it has read.
func (s Subject) RecomputeOrRebuild() string {
	if s.IsSQL {
		return s.Edit()
	}
	return fmt.Sprintf("%s, or with %s to write the rows of earlier records too", s.Recompute(), s.Rebuild())
}

// Rebuild returns the call or the statement for a change that starts over, and writes all rows again.
func (s Subject) Rebuild() string {
	if s.IsSQL {
		return s.Edit()
	}
	return howto.RebuildQuery.For(s.Name)
}

// RunOnce says how to get the rows of the query without waiting for a watermark.
func (s Subject) RunOnce() string {
	how := howto.RunQuery
	if s.IsSQL {
		how = "the SELECT by itself"
	}
	return how + " returns the rows of all records that exist"
}

// Definition returns the word for the text that defines the query.
func (s Subject) Definition() string {
	if s.IsSQL {
		return "statement"
	}
	return "spec"
}

// Source returns the part of a spec that says how some topics are read.
func (s Subject) Source(topics ...string) string {
	if s.TablesOf(topics...) != nil {
		return `the table in "tables"`
	}
	return "the source"
}

// TablesOf returns the tables by which the SQL of the query reads some topics, in the order of their names.
func (s Subject) TablesOf(topics ...string) (tables []*sqltable.Definition) {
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
	return s.Replace(nil, options, topics...)
}

// Replace is like Alter, but the statements also remove the options with some names.
func (s Subject) Replace(names []string, options []Option, topics ...string) string {
	var statements []string
	for _, d := range s.TablesOf(topics...) {
		statements = append(statements, d.SetOptions(s.Spell(options...), names...))
	}
	if statements == nil { // it reads other views, which have no such options
		return fmt.Sprintf("ALTER TABLE … SET (%s) for the table from which the rows come", s.Spell(options...))
	}
	return strings.Join(statements, " and ")
}

// AddToSource advises to set options for a topic, and to compute the rows again.
func (s Subject) AddToSource(topic string, options ...Option) string {
	if s.IsSQL {
		return "run " + s.Alter(options, topic)
	}
	members := make([]string, len(options))
	for i := range options {
		members[i] = s.Spell(options[i])
	}
	return fmt.Sprintf("add %s to %s with %s", strings.Join(members, " and "), s.Source(topic), s.RecomputeOrRebuild())
}

// OnTable names what sets an option for a topic, as the subject of a sentence: the statement, or else inSpec.
func (s Subject) OnTable(topic string, o Option, inSpec string) string {
	if s.IsSQL {
		return s.Alter([]Option{o}, topic)
	}
	return inSpec
}

// HistoryAdvice says how to keep "max_delay" from making old records late that were loaded before the live ones.
func (s Subject) HistoryAdvice() string {
	return "if they are history, set " + s.OptionName("live_from") + " to a time after they were stored"
}

// AheadAdvice says how to keep records from the future from moving the watermark of a topic.
func (s Subject) AheadAdvice(topic string) string {
	if s.IsSQL { // max_ahead alone would keep the state, and with it the watermark
		return s.AddToSource(topic, AheadOptions()...) + ", so that such records do not move it"
	}
	return fmt.Sprintf(`add "max_ahead" to %s, so that such records do not move it, and rebuild the query `+
		`with %s, because a watermark never goes back`, s.Source(topic), s.Rebuild())
}

// AheadOptions returns the options that keep records from the future from moving a watermark.
func AheadOptions() []Option { return []Option{{"max_ahead", "5m"}, {"max_out_of_orderness", "5m"}} }

// IdleOptions returns the options with which event time goes on with the clock while no records come.
func IdleOptions() []Option { return []Option{{"idle_timeout", "5s"}, {"idle_advance", true}} }
