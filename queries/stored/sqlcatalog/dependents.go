package sqlcatalog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/internal/iolock"
	"leat/queries/plan"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/stored/catalogue"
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
		present, err := c.declarationInPlaceOf(v, name)
		if err != nil {
			return nil, nil, err
		}
		if present == nil || sqltable.SameDeclaration(stored, present) {
			continue
		}
		if topic, exists := c.config.Topics.Topic(present.Topic); exists {
			if err := c.matchMembers(context.Background(), present, topic); err != nil {
				return nil, nil, err
			}
		}
		if changed == nil {
			pins = v.SQL.Clone()
		}
		present.Rows = stored.Rows
		pins.Tables[name], changed = present, append(changed, present)
	}
	return pins, changed, nil
}

// declarationInPlaceOf returns the declaration that a name in the statement of a version would mean now, or nil. A new
// declaration takes the name from a topic or a query, and from a table whose name differs from it in case.
func (c *Catalog) declarationInPlaceOf(v *catalogue.Query, name string) (*sqltable.Definition, error) {
	stored := v.SQL.Tables[name]
	isDeclared := stored.Kind == sqltable.Declared || stored.Kind == sqltable.View
	// topic.NAME and query.NAME keep their meaning, and so do the names of a spec that declares its own tables.
	mayBeTaken := (stored.Kind == sqltable.Topic || stored.Kind == sqltable.Query) &&
		strings.EqualFold(name, stored.Name) && v.Parsed != nil && v.Parsed.At.Member("tables") == nil
	if !isDeclared && !mayBeTaken {
		return nil, nil
	}
	if name != stored.Name {
		if d, err := c.declaration(name); d != nil || err != nil {
			return d, err
		}
	}
	return c.declaration(stored.Name)
}

// IsDeclared reports whether a table or a view has a name.
func (c *Catalog) IsDeclared(name string) bool {
	d, err := c.declaration(name)
	return d != nil || err != nil
}

// outdatedQueries keeps the results of Outdated until the catalogue changes.
type outdatedQueries struct {
	mu       iolock.Mutex // held while the catalogue is read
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
	if changed == nil || c.awaitsWriter(q, map[string]bool{}) {
		return ""
	}
	return fmt.Sprintf(`view %q is outdated, because it runs with an earlier definition of %s %q; run its CREATE OR `+
		`REPLACE MATERIALIZED VIEW again to use the current definition`, name, changed[0].Kind, changed[0].Name)
}

// awaitsWriter reports whether a query is going to be rebuilt, because one that it depends on is.
func (c *Catalog) awaitsWriter(q *catalogue.Query, seen map[string]bool) bool {
	return slices.ContainsFunc(q.WriterNames(), func(name string) bool {
		writer, err := c.config.Queries.Find(name)
		if err != nil || seen[name] {
			return false
		}
		seen[name] = true
		return writer.Rebuild != nil || c.awaitsWriter(writer, seen)
	})
}

// CheckView returns the error that a SELECT from a view would get while it is bound. names is as for Resolver.
func (c *Catalog) CheckView(ctx context.Context, names plan.Names, view string) error {
	_, err := c.BindView(ctx, names, view)
	return err
}

// BindView is like CheckView, and also returns the tables that the view reads, directly or through other views. After
// an error, these are the ones that were found before it.
func (c *Catalog) BindView(ctx context.Context, names plan.Names, view string) ([]*sqltable.Definition, error) {
	s, err := sql.ParseSelect("TABLE " + sqltable.QuoteTable(view))
	if err != nil {
		return nil, err
	}
	tables := sqltable.NewCatalog(c.Resolver(ctx, names), true)
	_, err = sql.Bind(s, sql.Options{
		Catalog: tables, System: pgcatalog.New(noRelations{}, nil), Once: true, Now: c.config.Clock.Now(),
	})
	return tables.Found(), tables.Advise(err)
}

// noRelations implements pgcatalog.Source for a statement that is only bound.
type noRelations struct{}

func (noRelations) List() []pgcatalog.Entry                    { return nil }
func (noRelations) Schemas() []string                          { return nil }
func (noRelations) Describe(pgcatalog.Entry) pgcatalog.Details { return pgcatalog.Details{} }
func (noRelations) Cursors() []pgcatalog.Cursor                { return nil }
func (noRelations) MayCreate() bool                            { return false }
func (noRelations) Proceed(int) error                          { return nil }
