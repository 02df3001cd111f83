// Package dependencies finds queries by the topics, tables and other queries that they read.
package dependencies

import (
	"maps"
	"slices"

	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// Graph looks up queries, and what they read and write. It reads only the catalogue.
type Graph struct {
	catalogue *catalogue.Catalogue
}

// New returns the Graph of a catalogue.
func New(queries *catalogue.Catalogue) *Graph { return &Graph{catalogue: queries} }

// TopicReaders returns the sorted names of the queries that read one of the topics, in their current version or in a
// rebuild.
func (g *Graph) TopicReaders(topics []string) ([]string, error) {
	return g.names(func(v *catalogue.Query) bool { return reads(v, topics) })
}

// TopicUsers is like TopicReaders, but includes the queries whose sinks write to one of the topics.
func (g *Graph) TopicUsers(topics []string) ([]string, error) {
	writes := func(to sink.Sink) bool { return slices.Contains(topics, to.Topic) }
	return g.names(func(v *catalogue.Query) bool { return reads(v, topics) || slices.ContainsFunc(v.Sinks, writes) })
}

func reads(v *catalogue.Query, topics []string) bool {
	return v.Parsed != nil && slices.ContainsFunc(v.Parsed.Topics(), func(s *spec.Source) bool {
		return s.Writer == nil && slices.Contains(topics, s.Topic)
	})
}

// names returns the sorted names of the queries that have a job for which a condition is true.
func (g *Graph) names(is func(*catalogue.Query) bool) (names []string, err error) {
	all, err := g.catalogue.All()
	// Ignore decoding errors: a query whose catalogue entry cannot be decoded does not run, so it reads nothing.
	if all == nil {
		return nil, err
	}
	for _, q := range all {
		if slices.ContainsFunc(q.Jobs(), is) {
			names = append(names, q.Name)
		}
	}
	return names, nil
}

// Readers returns the names of the queries that read the named query.
func (g *Graph) Readers(name string) (names []string, err error) {
	readers, err := g.catalogue.Readers(name)
	for _, q := range readers {
		names = append(names, q.Name)
	}
	return names, err
}

// QueriesNaming returns the queries whose SQL refers to the named table, view or query, directly or through a
// non-materialized view.
func (g *Graph) QueriesNaming(name string) (names []string) {
	is := func(t *sqltable.Definition) bool {
		return t.Name == name && t.Kind != sqltable.Stage && t.Kind != sqltable.Namespace
	}
	has := func(v *catalogue.Query) bool {
		return v.SQL != nil && slices.ContainsFunc(slices.Collect(maps.Values(v.SQL.Tables)), is)
	}
	// Ignore decoding errors: a query whose catalogue entry cannot be decoded does not run, so it reads nothing.
	all, _ := g.catalogue.All()
	for _, q := range all {
		if slices.ContainsFunc(q.Jobs(), has) {
			names = append(names, q.Name)
		}
	}
	return names
}

// Touched returns what a query reads and writes. The result is empty if its spec can no longer be parsed. If there is
// no such query, the error is NotFound "unknown_query".
func (g *Graph) Touched(name string) (authz.Touched, error) {
	q, err := g.catalogue.Find(name)
	if err != nil {
		return authz.Touched{}, err
	}
	return authz.TouchedByQuery(q), nil
}

// Jobs returns the shard of each query version that is current or being rebuilt, by version ID. It includes paused and
// completed versions. If a catalogue entry cannot be read, Jobs returns the other versions and an error.
func (g *Graph) Jobs() (map[string]uint64, error) {
	list, err := g.catalogue.All()
	shards := make(map[string]uint64, len(list))
	for _, q := range list {
		for _, v := range q.Jobs() {
			shards[v.ID] = v.Shard
		}
	}
	return shards, err
}
