// Package tablechange decides what a change of a table in a database means for a query that reads it.
package tablechange

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/rowformat"
	"leat/queries/spec"
	"leat/queries/sqltable"
)

// Effect says how much of a query a change of a table invalidates. A greater one includes the lesser ones.
type Effect uint8

// The effects of a change.
const (
	Unaffected Effect = iota
	Reshaped          // whole rows, which the query only passes on, have gained or lost a column
	Retyped           // a column that the query only passes on has another type
	Outdated          // the key has changed, or a column that the query names is missing or has another type
)

// Change is the difference between the tables that a query was planned for and the present ones, as far as it concerns
// the query.
type Change struct {
	Effect Effect
	// Retypes means that a column has another type, and Converts that this is not just a wider one.
	Retypes, Converts bool
	Outgrown          bool     // a decimal has more digits than a sink stores
	details           []string // of the changes with the greatest effect
}

// maxDetails limits the changes that a message lists.
const maxDetails = 5

// String describes the changes with the greatest effect. It is empty for Unaffected.
func (c Change) String() string {
	if more := len(c.details) - maxDetails; more > 0 {
		return fmt.Sprintf("%s, and there are %d more changes", strings.Join(c.details[:maxDetails], ", and "), more)
	}
	return strings.Join(c.details, ", and ")
}

func (c *Change) add(e Effect, format string, args ...any) {
	if e > c.Effect {
		c.Effect, c.details = e, nil
	}
	if text := fmt.Sprintf(format, args...); e == c.Effect && !slices.Contains(c.details, text) {
		c.details = append(c.details, text)
	}
}

// Expected is what a query expects of a table that it reads.
type Expected struct {
	Table        *spec.SourceTable // as it was when the query was planned; nil if the topic is not that of a source
	ByPrimaryKey bool              // the query tells rows apart by Table.Key
	Paths        []codecs.Path     // the fields that it reads; an empty path is the whole row
	// SQL has the types with which a statement reads the table; nil if a spec reads it.
	SQL *sqltable.Definition
	// SinkDigits is the least precision with which a sink stores a decimal; 0 if none has a limit.
	SinkDigits int
	// ReaderDigits returns the same for the sinks of the queries that read the results. It may be nil.
	ReaderDigits func() int
}

// PassesRows reports whether the query reads whole rows, and not only the columns that it names.
func (s Expected) PassesRows() bool {
	return slices.ContainsFunc(s.Paths, func(p codecs.Path) bool { return len(p.Steps()) == 0 })
}

// Compare adds the changes of one table. now is its present description, and may be nil.
func (c *Change) Compare(s Expected, now *spec.SourceTable) {
	if s.Table == nil || now == nil {
		return
	}
	if s.ByPrimaryKey && !slices.Equal(s.Table.Key, now.Key) {
		c.add(Outdated, "the key of table %s has changed from %s to %s", now.Name, KeyText(s.Table), KeyText(now))
	}
	was, is := columnTypes(s.Table), columnTypes(now)
	for _, path := range s.Paths {
		if steps := path.Steps(); len(steps) > 0 {
			c.compareColumn(s, now, steps[0].Member, was, is, true)
		}
	}
	if s.SQL != nil && now.Declared != nil {
		c.compareSQLTypes(s, now)
	}
	if !s.PassesRows() {
		return
	}
	for _, name := range slices.Concat(rowformat.ColumnNames(s.Table.Row), rowformat.ColumnNames(now.Row)) {
		c.compareColumn(s, now, name, was, is, false)
	}
}

// compareSQLTypes adds the changes that matter only to SQL, such as that from integer to bigint.
func (c *Change) compareSQLTypes(s Expected, now *spec.SourceTable) {
	present, was, is := sqltable.OfSource(now), columnTypes(s.Table), columnTypes(now)
	for _, path := range s.Paths {
		before, after := s.SQL.ColumnAt(path), present.ColumnAt(path)
		if before != nil && after != nil && before.Type != after.Type && alike(was[before.Name], is[before.Name]) {
			c.add(Outdated, "column %s of table %s has changed from %s to %s", columnText(before.Name), now.Name, before.Type,
				after.Type)
		}
	}
}

// compareColumn adds the change of one column. named means that the query does more than pass it on in whole rows.
func (c *Change) compareColumn(
	s Expected, now *spec.SourceTable, name string, was, is map[string]*codecs.Type, named bool,
) {
	missing, retyped := Reshaped, Retyped
	if named {
		missing, retyped = Outdated, Outdated
	}
	switch before, after := was[name], is[name]; {
	case before == nil && after != nil:
		c.add(Reshaped, "table %s has the new column %s", now.Name, columnText(name))
	case before == nil:
	case after == nil && now.NewNames[name] != "":
		c.add(missing, "%s", RenamedText(now, name))
	case after == nil:
		c.add(missing, "table %s no longer has the column %s", now.Name, columnText(name))
	case !alike(before, after) || s.outgrowsSink(before, after):
		c.Outgrown = c.Outgrown || alike(before, after)
		c.Retypes, c.Converts = true, c.Converts || !widens(before, after)
		c.add(retyped, "column %s of table %s has changed from %s to %s", columnText(name), now.Name, typeName(before),
			typeName(after))
	}
}

// RenamedText says which name a column has now. former is a key of t.NewNames.
func RenamedText(t *spec.SourceTable, former string) string {
	return fmt.Sprintf("column %s of table %s has been renamed to %s", columnText(former), t.Name,
		columnText(t.NewNames[former]))
}

func columnText(name string) string { return expr.FieldText(codecs.MemberPath(name)) }

// KeyText returns the key of a table for messages.
func KeyText(t *spec.SourceTable) string {
	if len(t.Key) == 0 {
		return "none"
	}
	return "(" + strings.Join(t.Key, ", ") + ")"
}

func columnTypes(t *spec.SourceTable) map[string]*codecs.Type {
	types := map[string]*codecs.Type{}
	for _, f := range t.Row.Fields {
		types[f.Name] = f.Type
	}
	return types
}
