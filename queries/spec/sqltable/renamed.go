package sqltable

import (
	"maps"
	"slices"
	"strings"
)

// When a query is renamed, the statements of its readers keep their text until they are replaced. Meanwhile their pins
// map the old name to the renamed query.

const queryPrefix = "query."

// WithRenamed returns the pins of a reader after the query from has been renamed. p may be nil.
func (p *Pins) WithRenamed(from, to string) *Pins {
	if p == nil {
		return nil
	}
	next := *p
	next.Tables = maps.Clone(p.Tables)
	for name, d := range p.Tables {
		if d.Kind == Query && d.Name == from {
			next.Tables[name] = new(*d)
			next.Tables[name].Name = to
		}
	}
	return &next
}

// OldNames returns the sorted names in the statement that belong to queries which have been renamed. p may be nil.
func (p *Pins) OldNames() (names []string) {
	if p == nil {
		return nil
	}
	for name, d := range p.Tables {
		if d.Kind == Query && !strings.EqualFold(name, d.Name) && !strings.EqualFold(name, queryPrefix+d.Name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// WithNewNames returns pins that also have the queries of OldNames under their present names. means reports whether
// the bare name of a query means that query, and not a table or a topic.
func (p *Pins) WithNewNames(means func(query string) bool) *Pins {
	old := p.OldNames()
	if old == nil {
		return p
	}
	next := *p
	next.Tables = map[string]*Definition{}
	for _, name := range old {
		d := p.Tables[name]
		next.Tables[queryPrefix+d.Name] = d
		if means(d.Name) {
			next.Tables[d.Name] = d
		}
	}
	maps.Copy(next.Tables, p.Tables)
	return &next
}
