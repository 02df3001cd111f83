package sqltable

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/linerecord"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

func sameOption(a, b json.RawMessage) bool { return bytes.Equal(a, b) }

// SameDeclaration reports whether two declarations give a continuous query the same rows. Defaults do not count,
// because they apply when rows are written.
func SameDeclaration(a, b *Definition) bool {
	sameColumn := func(x, y Column) bool {
		sameType := x.Type == y.Type || x.Inferred && y.Inferred // a query widens an inferred type itself
		return x.Name == y.Name && sameType && x.NotNull == y.NotNull && sqltext.Same(x.Generated, y.Generated)
	}
	return a.Kind == b.Kind && a.ReadsRecordsLike(b) && a.HasPaceOf(b) && sqltext.Same(a.Select, b.Select) &&
		slices.EqualFunc(a.Columns, b.Columns, sameColumn) &&
		slices.EqualFunc(a.Bindings, b.Bindings, sql.Binding.SameColumns)
}

// ReadsRecordsLike reports whether two tables make rows of the same records in the same way, apart from their columns
// and the options of HasPaceOf.
func (d *Definition) ReadsRecordsLike(other *Definition) bool {
	return d.Topic == other.Topic && d.Changes == other.Changes && slices.Equal(d.Key, other.Key) &&
		maps.EqualFunc(d.optionsOfPace(false), other.optionsOfPace(false), sameOption)
}

// HasPaceOf reports whether two tables agree in the options on which the state of a query does not depend.
func (d *Definition) HasPaceOf(other *Definition) bool {
	return maps.EqualFunc(d.optionsOfPace(true), other.optionsOfPace(true), sameOption)
}

func (d *Definition) optionsOfPace(wanted bool) map[string]json.RawMessage {
	options := maps.Clone(d.Options)
	maps.DeleteFunc(options, func(name string, _ json.RawMessage) bool { return spec.IsPace(name) != wanted })
	return options
}

// AsGiven returns the declaration of a table as CREATE TABLE would give it, without what follows from its topic. Its
// columns and options may be changed.
func (d *Definition) AsGiven() *Definition {
	own := d.clone()
	return &Definition{
		Name: d.Name, Kind: Declared, Columns: own.Columns, Key: d.Key, Changes: d.Key != nil, Options: own.Options,
		MadeTopic: d.MadeTopic, CanonicalKeys: d.CanonicalKeys, KeyName: d.KeyName, Dropped: slices.Clone(d.Dropped),
	}
}

// NoteDropped adds a column to Dropped, unless it is generated.
func (d *Definition) NoteDropped(c *Column) {
	if c.Generated == "" && !slices.Contains(d.Dropped, c.member()) {
		d.Dropped = append(d.Dropped, c.member())
	}
}

// ReaderOf returns the stored column that may read a member of the records, or nil.
func (d *Definition) ReaderOf(member string) *Column {
	for i, c := range d.Columns {
		if c.Generated == "" && (c.member() == member || c.Name == strings.ToLower(member)) {
			return &d.Columns[i]
		}
	}
	return nil
}

// Column returns the column that SQL means by a name, nil if there is none.
func (d *Definition) Column(name string) *Column {
	if found, ok := Match(name, d.ColumnNames()); ok {
		return &d.Columns[d.index(found)]
	}
	return nil
}

// CheckAlteration returns an error if a declared table cannot get another declaration. No record is rewritten, so the
// records that it has keep their keys, and cannot get the default of a new column.
func (d *Definition) CheckAlteration(next *Definition, hasRecords bool) error {
	if cmp.Or(next.Option("topic"), next.Name) != d.Topic {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "the topic of table %q cannot be changed", d.Name).
			WithHint("Create another table for the other topic.")
	}
	if !slices.Equal(d.Key, next.Key) {
		return sql.ErrOtherKey(d.Name)
	}
	for _, name := range d.Key {
		before, after := d.Column(name), next.Column(name)
		if after == nil || hasRecords && !keepsKeys(before, after) {
			return sql.ErrOtherKey(d.Name)
		}
	}
	before, after := d.storedMembers(), next.storedMembers()
	if hasRecords && d.Option("format") == linerecord.CSV && next.Option("format") == linerecord.CSV &&
		!slices.Equal(before, after) {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "the records of table %q are CSV with the columns %s, in this order",
			d.Name, nameList(before)).WithHint("Only generated columns can be added and dropped while it has records.")
	}
	for _, c := range next.Columns {
		if hasRecords && d.index(c.Name) < 0 && c.Default != "" {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"the new column %q cannot have a default, because it would be null in the existing rows of table %q",
				c.Name, d.Name).
				WithHint("Add the column without a default first. A default that is set afterwards applies to new rows.")
		}
	}
	return nil
}

// StoredColumnsMissingIn returns the names of the stored columns whose record fields other does not read.
func (d *Definition) StoredColumnsMissingIn(other *Definition) (names []string) {
	others := other.Stored().Columns
	for _, c := range d.Stored().Columns {
		reads := func(o Column) bool {
			return o.Name == c.Name || o.member() == c.member() || o.Name == strings.ToLower(c.member())
		}
		if !slices.ContainsFunc(others, reads) {
			names = append(names, c.Name)
		}
	}
	return names
}

// keepsKeys reports whether the values of a column have the same record keys with another type.
func keepsKeys(before, after *Column) bool {
	a, b := before.Type, after.Type
	return a == b || a.IsInteger() && b.IsInteger() || isVaryingText(before) && isVaryingText(after)
}

func isVaryingText(c *Column) bool { return c.Type.IsText() && c.Type.Base != sqltype.Char }

// Stricter returns the names of the columns in which next may refuse records that d accepts. There are none if
// next skips such records.
func (d *Definition) Stricter(next *Definition) (names []string) {
	if next.SkipsBadRecords() {
		return nil
	}
	for _, c := range next.Columns {
		before := cmp.Or(d.Column(c.Name), &Column{Type: c.Type})
		if wider, ok := before.Type.Widened(c.Type); !ok || wider != c.Type || c.NotNull && !before.NotNull ||
			c.Generated != before.Generated || c.Generated != "" && !TypedAlike(d, next, d.Stored().paths()) {
			names = append(names, c.Name)
		}
	}
	return names
}
