package sqlcatalog

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/sqltable"
	"leat/queries/sql/sqltext"
)

// This file finds what a changed declaration means for the views and the queries that name it.

// Redeclared returns the tables of a version with the present declarations in place of those that it has stored. It
// keeps the estimates of their rows, on which the order of joins depends. changed has the present declarations that
// differ, sorted by name. If there are none, pins is the stored one.
func (c *Catalog) Redeclared(v *catalogue.Query) (pins *sqltable.Pins, changed []*sqltable.Definition, _ error) {
	if v.SQL == nil {
		return nil, nil, nil
	}
	pins = v.SQL
	for _, name := range slices.Sorted(maps.Keys(v.SQL.Tables)) {
		stored := v.SQL.Tables[name]
		if stored.Kind != sqltable.Declared && stored.Kind != sqltable.View && !mayBeDeclared(v, name, stored) {
			continue
		}
		present, err := c.declaration(stored.Name)
		if err != nil {
			return nil, nil, err
		}
		if present == nil || sqltable.SameDeclaration(stored, present) {
			continue
		}
		if topic, exists := c.config.Topics.Topic(present.Topic); exists && present.Writable() == nil {
			present.MatchMembers(c.first(topic))
		}
		if changed == nil {
			pins = &sqltable.Pins{Planner: v.SQL.Planner, Tables: maps.Clone(v.SQL.Tables)}
		}
		present.Rows = stored.Rows
		pins.Tables[name], changed = present, append(changed, present)
	}
	return pins, changed, nil
}

// mayBeDeclared reports whether a name that has meant a topic would now mean the declaration of that topic. It would
// not if the statement has written topic.NAME, or if the spec declares its own tables.
func mayBeDeclared(v *catalogue.Query, name string, stored *sqltable.Definition) bool {
	return stored.Kind == sqltable.Topic && strings.EqualFold(name, stored.Name) && v.Parsed != nil &&
		v.Parsed.At.Member("tables") == nil
}

// outdatedQueries keeps the results of Outdated until the catalogue changes.
type outdatedQueries struct {
	mu       sync.Mutex
	sequence uint64
	byID     map[string]string
}

// Outdated says which earlier declaration a query runs with, and what to do. It returns "" if there is none, or if a
// rebuild with the present ones is under way. It is cheap enough for every read of a view.
func (c *Catalog) Outdated(q *catalogue.Query) string {
	if q.SQL == nil {
		return ""
	}
	memo, sequence := &c.outdated, c.config.Queries.Sequence()
	memo.mu.Lock()
	defer memo.mu.Unlock()
	if memo.byID == nil || memo.sequence != sequence {
		memo.sequence, memo.byID = sequence, map[string]string{}
	}
	text, known := memo.byID[q.ID]
	if !known {
		text = c.describeOutdated(q.Name)
		memo.byID[q.ID] = text
	}
	return text
}

func (c *Catalog) describeOutdated(name string) string {
	q, err := c.config.Queries.Find(name) // the entry of the caller may be older than the declarations
	if err != nil {
		return ""
	}
	_, changed, _ := c.Redeclared(cmp.Or(q.Rebuild, q)) // a declaration that cannot be read has its own error
	if changed == nil {
		return ""
	}
	return fmt.Sprintf(`view %q is outdated, because it runs with an earlier definition of %s %q; `+
		`"leat query edit %[1]s --rebuild" computes it with the present one`, name, changed[0].Kind, changed[0].Name)
}

// ViewsMentioning returns the views that may read one of some tables or queries, directly or through other views. It
// goes by their words, and checks no access.
func (c *Catalog) ViewsMentioning(names ...string) (views []*sqltable.Definition, _ error) {
	docs, err := c.config.Docs.Docs(bus.MetaShard, declarationPrefix)
	byWord := map[string][]*sqltable.Definition{}
	for _, doc := range docs {
		if !bytes.Contains(doc.Value, []byte(`"select":`)) {
			continue
		}
		if d, bad := decode(doc); bad == nil { // one that cannot be decoded cannot be read either
			for word := range sqltext.Mentions(d.Select) {
				byWord[sqltext.LastWord(word)] = append(byWord[sqltext.LastWord(word)], d)
			}
		}
	}
	found := map[*sqltable.Definition]bool{}
	for todo := slices.Clone(names); len(todo) > 0; todo = todo[1:] {
		for _, d := range byWord[sqltext.LastWord(todo[0])] {
			if !found[d] {
				found[d], views, todo = true, append(views, d), append(todo, d.Name)
			}
		}
	}
	return views, err
}

// CheckView returns the error that a SELECT from a view would get while it is bound. names is as for Resolver.
func (c *Catalog) CheckView(ctx context.Context, names plan.Names, view string) error {
	s, err := sql.ParseSelect("TABLE " + sqltable.QuoteTable(view))
	if err != nil {
		return err
	}
	tables := sqltable.NewCatalog(c.Resolver(ctx, names), true)
	_, err = sql.Bind(s, sql.Options{
		Catalog: tables, System: pgcatalog.New(noRelations{}, nil), Once: true, Now: c.config.Clock.Now(),
	})
	return tables.Advise(err)
}

// noRelations implements pgcatalog.Source for a statement that is only bound.
type noRelations struct{}

func (noRelations) List() []pgcatalog.Entry                    { return nil }
func (noRelations) Schemas() []string                          { return nil }
func (noRelations) Describe(pgcatalog.Entry) pgcatalog.Details { return pgcatalog.Details{} }
func (noRelations) MayCreate() bool                            { return false }
func (noRelations) Proceed() error                             { return nil }
