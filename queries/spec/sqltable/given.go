package sqltable

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/spec"
	"leat/queries/sql/linerecord"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The field "tables" of a spec says for one query what CREATE TABLE says for all.

// CatalogOf returns the catalog for the statement of a spec, and reports the problems with "tables". Without a
// resolver, it knows only the topics that are declared there.
func CatalogOf(s *spec.Statement, r Resolver) *Catalog {
	if r == nil {
		r = givenTopics{}
	}
	c := NewCatalog(r, false)
	c.spec, c.given = s, map[string]*Definition{}
	for _, n := range s.Tables() {
		d := &Definition{Name: n.Name, Options: map[string]json.RawMessage{}}
		for _, m := range n.Children {
			switch {
			case m.Kind == codecs.Null:
			case m.Name == "columns":
				d.Columns = readColumns(s.Reader, m)
			case m.Name == "key":
				d.Key = s.TextList(m)
			default:
				d.Options[m.Name] = s.JSON(m)
			}
		}
		c.given[n.Name] = d
	}
	return c
}

// Unused returns the members of "tables" that the statement has not named.
func (c *Catalog) Unused() []string {
	unused := maps.Clone(c.given)
	for _, e := range c.entries {
		delete(unused, e.given)
	}
	return slices.Sorted(maps.Keys(unused))
}

func readColumns(r *spec.Reader, n *spec.Node) (columns []Column) {
	if n.Kind != codecs.Object || len(n.Children) == 0 || len(n.Children) > MaxColumns {
		r.Invalid(n, `"columns" must be an object with 1 to %d types, like {"id": "bigint not null", "at": "timestamptz"}`,
			MaxColumns)
		return nil
	}
	for _, m := range n.Children {
		text, ok := r.Text(m)
		c := Column{Name: m.Name}
		text, c.NotNull = strings.CutSuffix(strings.Join(strings.Fields(strings.ToLower(text)), " "), " not null")
		if size, is := strings.CutPrefix(text, "char("); is {
			text = "character(" + size
		}
		if e := sqlstate.As(c.Type.UnmarshalText([]byte(text))); ok && e != nil {
			r.Invalid(m, "%s", strings.TrimSuffix(e.Message+". "+e.Hint, ". "))
		} else if ok && (m.Name == "" || c.Type.Base == sqltype.Unknown) {
			r.Invalid(m, "a column needs a name and a type")
		}
		columns = append(columns, c)
	}
	return columns
}

// givenTopics implements Resolver with a topic for each member of "tables".
type givenTopics struct{}

func (givenTopics) Resolve(r Request) (*Definition, error) {
	if r.Given == nil || r.Kind == Stage {
		return nil, Unknown(r.Name, nil)
	}
	return &Definition{Name: r.Given.Name, Kind: Topic, Topic: cmp.Or(r.Given.Option("topic"), r.Given.Name)}, nil
}

// With returns a table with the columns, the key and the options of a declaration, which may be nil. Declared columns
// take the place of all others.
func (d *Definition) With(given *Definition) (*Definition, error) {
	if given == nil {
		return d, nil
	}
	isTopic := d.Kind == Topic || d.Kind == Declared
	if d.Kind == View || d.Kind == Namespace || d.Kind == Source && given.Columns != nil || !isTopic && given.Key != nil {
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "%q has the columns and the key of its %s", d.Name, d.Kind).
			WithHint("Do not declare them. To change a type, write a cast.")
	}
	both := d.clone()
	maps.Copy(both.Options, given.Options)
	if given.Columns != nil {
		both.Columns, both.Sampled = slices.Clone(given.Columns), false
		both.matchColumns(d)
		if !isTopic {
			both.dropUnknownKey()
		}
	}
	if both.Columns == nil && both.Option("format") == linerecord.Text {
		both.Columns = []Column{{Name: linerecord.DefaultColumn, Type: sqltype.Of(sqltype.Text)}}
	}
	if err := both.takeKey(given); err != nil {
		return nil, err
	}
	if c := both.TimeColumn(); c != nil && c.Inferred && isTopic && (!c.Type.IsTime() || both.Option("time_zone") != "") {
		c.Type, c.Inferred = sqltype.Of(sqltype.TimestampTZ), false
	}
	return both, both.Check()
}

// matchColumns finds the declared columns among those that the records have, whose names may have capital letters.
func (d *Definition) matchColumns(records *Definition) {
	names := records.ColumnNames()
	for i := range d.Columns {
		c := &d.Columns[i]
		if c.Generated != "" {
			continue
		}
		name, ok := Match(c.member(), names)
		if !ok {
			name, ok = Match(c.Name, names)
		}
		if ok && (name == c.Name || d.index(name) < 0) {
			found := &records.Columns[records.index(name)]
			c.Cells, c.Member = found.Cells, ""
			if found.member() != c.Name {
				c.Member = found.member()
			}
		}
	}
}

// MatchMembers sets Column.Member by a record in JSON, for a table that was declared before it had any.
func (d *Definition) MatchMembers(record []byte) {
	records := &Definition{Sampled: true}
	records.Infer([][]byte{record})
	d.matchColumns(records)
}

// takeKey applies the key of a declaration and its option "table", which says whether rows change.
func (d *Definition) takeKey(given *Definition) error {
	table := string(given.Options["table"])
	switch {
	case table != "" && d.Topic == "":
		return sqlstate.Errorf(sqlstate.InvalidTableDefinition, `%q is a %s, and only a topic has the option "table"`, d.Name,
			d.Kind).WithHint("DISTINCT ON keeps one row for each key.")
	case table != "" && table != "true" && (table != "false" || given.Key != nil):
		return sqlstate.Errorf(sqlstate.InvalidTableDefinition, `the option "table" of %q must be true, or false if `+
			`there is no key`,
			d.Name).WithHint(`Name the key with PRIMARY KEY, or with "key" in a spec.`)
	case table == "false":
		d.Changes, d.Key = false, nil
	case given.Key != nil:
		d.Changes, d.Key, d.KeyName = true, given.Key, given.KeyName
	case table == "true", given.Option("envelope") == spec.EnvelopeDebezium:
		d.Changes = true
	}
	return nil
}
