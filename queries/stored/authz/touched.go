// Package authz finds the topics, namespaces and schemas that a query touches, and checks them against the caller's
// permissions, which a context carries.
package authz

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/catalogue"
)

// Touched lists the topics and schema subjects that a query reads or writes.
type Touched struct {
	Topics   []string // topics and key-value namespaces, including those of lookups and sinks, and the paths of files
	Subjects []string // the schema registry subjects of the query's inputs and outputs
	// Queries is true if the spec reads other queries or has a "sql" field; only TouchedBySpec sets it. Topics and
	// Subjects then omit those inputs, and access to them is checked during compilation (see WithAccess).
	Queries bool
	// Table is true if the object being checked is a topic, namespace or view named in SQL, rather than a query.
	Table bool
}

// TouchedBySpec returns what the spec in body reads and writes, as far as it can be parsed. It omits subjects that are
// known only after schemas have been resolved.
func TouchedBySpec(body []byte, kinds sink.Kinds) Touched {
	q, sinks := parse(body, kinds)
	if q == nil {
		return Touched{}
	}
	t := touchedBy(q, sinks)
	t.Queries = q.Reads != nil || q.SQL != nil && q.Statement == nil
	return t
}

// parse reads a spec without resolving its names, and ignores its problems. The query is nil if nothing can be read.
func parse(body []byte, kinds sink.Kinds) (*plan.Query, []sink.Sink) {
	names := plan.Names{Others: anyQuery{}, SQLTables: &sqltable.Pins{}, SinkKinds: kinds}
	q, _ := names.Parse(body)
	if q == nil {
		return nil, nil
	}
	sinks, _ := names.SinksOf(q)
	return q, sinks
}

// anyQuery implements spec.Others. It pretends that a query of every name exists, with an unknown row type.
type anyQuery struct{}

func (anyQuery) Writer(name, _ string) (*spec.Writer, error) {
	return &spec.Writer{Name: name, Row: codecs.UnknownType()}, nil
}
func (anyQuery) Names() []string { return nil }

func touchedBy(q *plan.Query, sinks []sink.Sink) (t Touched) {
	for _, s := range q.Topics() {
		if s.Writer == nil {
			t.add(s.Topic)
		}
	}
	for i := range q.Reads {
		t.Topics, t.Subjects = append(t.Topics, q.Reads[i].Topics...), append(t.Subjects, q.Reads[i].Subjects...)
	}
	for _, name := range q.Namespaces {
		t.add(name)
	}
	t.Topics = append(t.Topics, q.DeclaredTables...)
	for i := range sinks {
		t.add(sinks[i].Guarded(q.Name))
	}
	return t
}

func (t *Touched) add(name string) {
	if name != "" {
		t.Topics = append(t.Topics, name)
	}
}

// TouchedByQuery returns what all versions of a stored query read and write. It is empty if the spec cannot be parsed.
func TouchedByQuery(q *catalogue.Query) Touched {
	var t Touched
	// Include earlier versions, because the query's results also contain the rows that they wrote.
	for _, v := range q.Versions() {
		of := TouchedByVersion(v)
		t.Topics, t.Subjects = append(t.Topics, of.Topics...), append(t.Subjects, of.Subjects...)
	}
	return t
}

func TouchedByVersion(v *catalogue.Query) (t Touched) {
	if v.Parsed == nil {
		return t
	}
	t = touchedBy(v.Parsed, v.Sinks)
	for i, pin := range v.Formats {
		subject := formats.PinnedSubject(pin)
		if subject == "" {
			continue
		}
		if i >= len(v.Parsed.Topics()) && len(v.Sinks) > 0 {
			subject = v.Sinks[0].Qualified(subject)
		}
		t.Subjects = append(t.Subjects, subject)
	}
	return t
}

// CheckCreatorMayRead checks that q's creator may read every topic that newSpec adds to q's inputs. Without this check,
// replacing a view could leak restricted rows to q's sink.
func CheckCreatorMayRead(q *catalogue.Query, newSpec *plan.Query) error {
	present := TouchedByVersion(q).Topics
	for _, topic := range touchedBy(newSpec, nil).Topics {
		if !slices.Contains(present, topic) && !creatorCovers(q, topic) {
			return fmt.Errorf("it would read topic %q, which the token that created it does not cover", topic)
		}
	}
	return nil
}
