package queries

import (
	"context"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/sql/sqltable"
)

// Touched has the names of all topics and schema subjects that a query reads or writes.
type Touched struct {
	Topics   []string // topics and key-value namespaces, including those of lookups and sinks, and the paths of files
	Subjects []string // of the registered schemas that it reads and writes with
	// Queries is set by TouchedBy if a spec reads other queries or has "sql". What it reads by these is checked later, see
	// WithAccess.
	Queries bool
	// Table means that this is not a query, but a topic, a namespace or a view that SQL names.
	Table bool
}

// TouchedBy returns what the spec of a query reads and writes, as far as the spec can be parsed. It lacks subjects that
// are known only after schemas have been resolved.
func TouchedBy(body []byte, kinds sink.Kinds) Touched {
	names := plan.Names{Others: anyQuery{}, SQLTables: &sqltable.Pins{}, SinkKinds: kinds}
	q, _ := names.Parse(body)
	if q == nil {
		return Touched{}
	}
	sinks, _ := names.SinksOf(q)
	t := touchedBy(q, sinks)
	t.Queries = q.Reads != nil || q.SQL != nil && q.Statement == nil
	return t
}

// anyQuery implements spec.Others with a query of each name, about which nothing is known.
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

// touched returns what a query of the catalogue reads and writes, nothing if its spec cannot be parsed.
func touched(q *catalogue.Query) Touched {
	var t Touched
	for _, v := range q.Versions() { // the results also contain rows of earlier versions
		of := touchedByVersion(v)
		t.Topics, t.Subjects = append(t.Topics, of.Topics...), append(t.Subjects, of.Subjects...)
	}
	return t
}

func touchedByVersion(v *catalogue.Query) (t Touched) {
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

type schemaTopicsKey struct{}

// WithSchemasOf returns a context in which specs may only use the registered schemas of topics with one of the
// prefixes. Other schemas are treated as not registered, even if a record names them. A query keeps the limit with
// which it was created.
func WithSchemasOf(ctx context.Context, prefixes []string) context.Context {
	return context.WithValue(ctx, schemaTopicsKey{}, prefixes)
}

// schemasOf returns the limit set by WithSchemasOf, nil for none.
func schemasOf(ctx context.Context) []string {
	prefixes, _ := ctx.Value(schemaTopicsKey{}).([]string)
	return prefixes
}

type accessKey struct{}

// WithAccess returns a context in which specs may only read the queries and tables for which check returns no error.
func WithAccess(ctx context.Context, check func(name string, t Touched) error) context.Context {
	return context.WithValue(ctx, accessKey{}, check)
}

// checkAccess applies the limit set by WithAccess.
func checkAccess(ctx context.Context, name string, t Touched) error {
	if check, ok := ctx.Value(accessKey{}).(func(string, Touched) error); ok {
		return check(name, t)
	}
	return nil
}

// checkTable is checkAccess for a topic, a namespace or a view.
func checkTable(ctx context.Context, name string) error {
	return checkAccess(ctx, name, Touched{Topics: []string{name}, Table: true})
}

// withoutAccess removes the limits set by WithAccess and WithSchemasOf. It is for the dependents of a change, to
// which the limits of the caller do not apply. checkCreatorMayRead applies their own.
func withoutAccess(ctx context.Context) context.Context {
	return context.WithValue(WithSchemasOf(ctx, nil), accessKey{}, nil)
}
