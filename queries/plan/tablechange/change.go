// Package tablechange decides what a change of a table in a database means for a query that reads it.
package tablechange

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
)

// Effect says how much of a query a change of a table invalidates. A greater one includes the lesser ones.
type Effect uint8

// The effects of a change.
const (
	Unaffected  Effect = iota
	Reshaped           // whole rows, which the query only passes on, have gained or lost a column
	Widened            // a column has a wider type or a further label, or a stream has it under another name
	Retyped            // a column that the query only passes on has another type
	Converted          // a column that the query names has another type
	Outdated           // the key has changed, or a column that the query names is missing
	Relabeled          // a value of an enum no longer has the label by which the query names it
	Interrupted        // the query reads each change, and the source has lost some
)

// Change is the difference between the tables that a query was planned for and the present ones, as far as it concerns
// the query.
type Change struct {
	Effect Effect
	// Retypes means that a column has another type for sinks and readers, and Converts that this is not just a wider one.
	Retypes, Converts bool
	// Rewrites means that rows which have been processed might give other results now, for example with more decimal
	// places, or without an overflow.
	Rewrites bool
	// MixesLabels means that the query reads records with two labels of a value. Undoing the rename does not help then.
	MixesLabels bool
	details     []string // of the changes with the greatest effect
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
	Stream       bool              // the query reads all records, and not only the present rows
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

// presentName returns the name by which the present description has a column of Table. Only a stream follows a column
// that has been renamed.
func (s Expected) presentName(column string, now *spec.SourceTable) string {
	if s.Stream {
		return cmp.Or(now.NewNames[column], column)
	}
	return column
}

// Compare adds the changes of the columns and the key of one table. now is its present description, and may be nil.
func (c *Change) Compare(s Expected, now *spec.SourceTable) {
	if s.Table == nil || now == nil {
		return
	}
	if s.Stream && now.MissedMs > s.Table.MissedMs {
		c.add(Interrupted, "the source has lost changes of table %s, and copies its rows again", now.Name)
	}
	if s.ByPrimaryKey && !slices.Equal(s.Table.Key, now.Key) {
		c.add(Outdated, "the key of table %s has changed from %s to %s", now.Name, KeyText(s.Table), KeyText(now))
	}
	now = withFormerNames(now, s.Table)
	was, is := columnTypes(s.Table), columnTypes(now)
	for _, path := range s.Paths {
		if len(path.Steps()) == 0 {
			continue
		}
		name := path.Steps()[0].Member
		present := s.presentName(name, now)
		if s.Stream && is[present] != nil {
			c.compareNames(s.Table, now, name)
		}
		c.compareColumn(s, now, name, was[name], is[present], true)
		if s.SQL != nil && was[name] != nil && is[present] != nil && extends(was[name], is[present]) {
			c.compareSQLTypes(now, s.SQL.ColumnAt(path), sqltype.Declared(is[present]))
		}
	}
	if !s.PassesRows() {
		return
	}
	for _, name := range slices.Concat(rowformat.ColumnNames(s.Table.Row), rowformat.ColumnNames(now.Row)) {
		c.compareColumn(s, now, name, was[name], is[name], false)
	}
}

// compareNames adds a change if the records of a stream may have a column under a name that the query does not know.
func (c *Change) compareNames(pinned, now *spec.SourceTable, name string) {
	followed := pinned.NewNames[name]
	switch other := cmp.Or(now.NewNames[followed], followed); {
	case followed != "" && now.NewNames[name] == "" && other != name && rowformat.Column(now.Row, other) != nil:
		c.add(Outdated, "%s, and another column has its name now", RenamedText(pinned, name))
	case followed == now.NewNames[name] && slices.Equal(pinned.OtherNames(name), now.OtherNames(name)):
	case now.NewNames[name] != "":
		c.add(Widened, "%s", RenamedText(now, name))
	default:
		c.add(Widened, "column %s of table %s used to have another name", columnText(name), now.Name)
	}
}

// compareSQLTypes adds a change that may matter only to SQL, such as that from integer to bigint.
func (c *Change) compareSQLTypes(now *spec.SourceTable, before *sqltable.Column, after sqltype.Type) {
	if before == nil {
		return
	}
	effect := Converted
	if wider, ok := before.Type.Widened(after); ok && wider == before.Type {
		return
	} else if ok {
		effect = Widened
	}
	c.Rewrites = c.Rewrites || effect == Converted || !before.Type.WritesAlike(after)
	c.addType(effect, now, before.Name, before.Type.String(), after.String())
}

// compareColumn adds the change of one column. before or after is nil if the table lacks it. named means that the query
// does more than pass it on in whole rows.
func (c *Change) compareColumn(s Expected, now *spec.SourceTable, name string, before, after *codecs.Type, named bool) {
	missing, retyped := Reshaped, Retyped
	if named {
		missing, retyped = Outdated, Converted
	}
	switch {
	case before == nil && after != nil:
		c.add(Reshaped, "table %s has the new column %s", now.Name, columnText(name))
	case before == nil:
	case after == nil && now.NewNames[name] != "":
		c.add(missing, "%s", RenamedText(now, name))
	case after == nil:
		c.add(missing, "table %s no longer has the column %s", now.Name, columnText(name))
	case !alike(before, after) || s.outgrowsSink(before, after):
		c.Retypes, c.Converts, c.Rewrites = true, c.Converts || !widens(before, after), c.Rewrites || named
		if named && gainsFraction(before, after) {
			retyped = Widened
		}
		from, to := s.typeNames(name, before, after)
		c.addType(retyped, now, name, from, to)
	case s.SQL == nil && withDigitsOfBoth(before, after) != before: // readers in SQL would round to the former digits
		c.addType(Widened, now, name, typeName(before), typeName(after))
	}
}

// typeNames names the former and the present type of a column. For a statement, it uses the names of SQL.
func (s Expected) typeNames(column string, before, after *codecs.Type) (from, to string) {
	if s.SQL != nil {
		was, is := s.SQL.ColumnAt(codecs.MemberPath(column)), sqltype.Declared(after)
		if was != nil && was.Type != is {
			return was.Type.String(), is.String()
		}
	}
	return typeName(before), typeName(after)
}

func (c *Change) addType(e Effect, t *spec.SourceTable, column, from, to string) {
	c.add(e, "column %s of table %s has changed from %s to %s", columnText(column), t.Name, from, to)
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
