// Package sqltable describes the tables that SQL can name: their columns, how records are decoded to the values of
// these, and how rows are written as records. It does not know where tables are found; that is the job of a Resolver.
package sqltable

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Kind says where the rows and the columns of a table come from. The values are stored.
type Kind string

// The kinds of tables.
const (
	Declared  Kind = "table"     // a topic with the columns of CREATE TABLE
	View      Kind = "view"      // the statement of CREATE VIEW
	Topic     Kind = "topic"     // a topic with the columns of its schema or of its newest records
	Source    Kind = "source"    // the table of a database
	Query     Kind = "query"     // the results of a query
	Stage     Kind = "stage"     // a member of "with"
	Namespace Kind = "namespace" // the keys and values of a namespace
)

// NamespacePrefix begins the name of the topic from which a statement that runs once reads a namespace. Whoever runs it
// has to serve that topic, with a record {"key": …, "value": …} for each key.
const NamespacePrefix = "$kv/"

// ViewPrefix is like NamespacePrefix for the view of a query without windows, with a record for each row. So a
// statement that scans a view keeps no state.
const ViewPrefix = "$view/"

// MaxColumns limits the columns of a table.
const MaxColumns = 1000

// Definition describes a table. It is stored as the document of a declaration, and with each query that names the
// table. It is immutable once it has been shared.
type Definition struct {
	Name    string   `json:"name"`
	Kind    Kind     `json:"kind"`
	Topic   string   `json:"topic,omitempty"`
	Columns []Column `json:"columns,omitempty"` // those of a View have only names
	Key     []string `json:"key,omitempty"`
	// KeyName is the name that CREATE TABLE has given to the constraint of Key, or "".
	KeyName string `json:"key_name,omitempty"`
	// Dropped has the members that the dropped columns of a Declared table have read. Its records may still have them.
	Dropped []string `json:"dropped,omitempty"`
	// CanonicalKeys means that two rows have the same record key exactly if their keys are equal. Without it, that does
	// not hold where NeedsCanonicalKeys is true. It is fixed when the topic is created, because records keep their keys.
	CanonicalKeys bool `json:"canonical_keys,omitempty"`
	// Changes means that rows are replaced and deleted. In a topic without Key, the keys of the records tell them apart.
	Changes bool `json:"changes,omitempty"`
	// Mirrored is that of bus.Topic. The default event time is then record_time().
	Mirrored bool `json:"mirrored,omitempty"`
	// Options are members of the source of a spec.
	Options map[string]json.RawMessage `json:"options,omitempty"`
	// EventTime is the column with the event time of a Query or a Stage. That of a topic is an option.
	EventTime string `json:"event_time,omitempty"`
	// TimeUnits and CountedTime are those of the spec.Writer of a Query or a Stage.
	TimeUnits   map[string]string `json:"time_units,omitempty"`
	CountedTime string            `json:"counted_time,omitempty"`
	HasSchema   bool              `json:"has_schema,omitempty"`
	// Sampled means that the names of the columns are those in the newest records, so that other records may have more.
	Sampled bool   `json:"sampled,omitempty"`
	Select  string `json:"select,omitempty"` // of a View
	// Bindings keep the meaning of the names in Select. Old views have none.
	Bindings []sql.Binding `json:"bindings,omitempty"`
	// MadeTopic is the ID of the topic if it was created together with the declaration.
	MadeTopic uint64 `json:"made_topic,omitempty"`
	Rows      int64  `json:"rows,omitempty"` // an estimate
	// UserTypes has the enums and the citext among the columns of a Source or a Query, by their names in the records.
	UserTypes map[string]*sqltype.UserType `json:"user_types,omitempty"`

	// Writer and Described are what a Query and a Source have been defined from. A stored query has them elsewhere.
	Writer    *spec.Writer      `json:"-"`
	Described *spec.SourceTable `json:"-"`
	// RewriteEdit is catalogue.Version.RewriteEdit of a Query that a statement reads once.
	RewriteEdit uint64 `json:"-"`
	// Origins is sql.Table.Origins. It is not stored, because it affects only warnings.
	Origins map[string]sqltype.Origin `json:"-"`
	// BesideRounded is set if the statement reads a table for which hasRoundedKey is true. The jsonb outside of keys is
	// then rounded too, because it would otherwise differ from the same number in that key.
	BesideRounded bool `json:"-"`
	// Starred means that the table is Sampled, and that a continuous query would read any further column, as with *.
	Starred bool `json:"-"`
	// Clash is a warning that the name by which the table has been found belongs to both a query and a topic.
	Clash string `json:"-"`
	// Broken says why a View does not work, although a new one with its Select would.
	Broken string `json:"-"`
	// Extensible means that some columns of a Topic may be Protobuf extensions.
	Extensible bool `json:"-"`
	// MessageNotice is a warning that the columns are those of a Protobuf message that only the newest records suggest.
	MessageNotice string `json:"-"`
}

// Column is a column of a table.
type Column struct {
	Name    string       `json:"name"`
	Type    sqltype.Type `json:"type,omitzero"`
	NotNull bool         `json:"not_null,omitempty"`
	Default string       `json:"default,omitempty"` // an expression in SQL
	// Generated is an expression in SQL that computes the column when a record is read.
	Generated string `json:"generated,omitempty"`
	// Member is the name in the records, if that has capital letters which Name lacks.
	Member string `json:"member,omitempty"`
	// Inferred means that Type is only that of a sample. A value of another type is then a Misfit, and is not converted.
	Inferred bool `json:"inferred,omitempty"`
	// Cells is the type that the column has in the plan of a Stage.
	Cells codecs.StoredType `json:"cells,omitempty"`

	function string // for which Catalog.AddRecordColumn has added it; "" for other columns
}

func (c *Column) member() string { return cmp.Or(c.Member, c.Name) }

// Path returns the field of the records that the column reads.
func (c *Column) Path() codecs.Path { return codecs.MemberPath(c.member()) }

// NameOf returns the name of a table in one text, as topics have it.
func NameOf(n sql.Name) string {
	if n.Schema == "" {
		return n.Table
	}
	return n.Schema + "." + n.Table
}

// Match returns the one of names that SQL means by a name: the name itself, or else the only one that has it as its
// lower case.
func Match(name string, names []string) (found string, ok bool) {
	if slices.Contains(names, name) {
		return name, true
	}
	for _, other := range names {
		if strings.ToLower(other) != name || other == found {
			continue
		}
		if ok {
			return "", false
		}
		found, ok = other, true
	}
	return found, ok
}

// Unknown returns the error for a table that does not exist. known are the names of those that do.
func Unknown(name string, known []string) *sqlstate.Error {
	err := sqlstate.Errorf(sqlstate.UndefinedTable, "relation %q does not exist", name)
	err.NoSuchTable = true
	near := slices.DeleteFunc(slices.Clone(known), func(other string) bool { return !strings.HasSuffix(other, "."+name) })
	if near = append(near, codecs.NearestNames(name, known)...); len(near) > 0 {
		return err.WithHint("Did you mean %s?", spec.QuotedList(near[:min(len(near), 3)]))
	}
	return err.WithHint("Name a topic, a query, SOURCE.TABLE or kv.NAMESPACE, or make the table with CREATE TABLE.")
}

func (d *Definition) index(column string) int {
	return slices.IndexFunc(d.Columns, func(c Column) bool { return c.Name == column })
}

// ColumnNames returns the names of Columns.
func (d *Definition) ColumnNames() (names []string) {
	for i := range d.Columns {
		names = append(names, d.Columns[i].Name)
	}
	return names
}

// ColumnAt returns the column that the records have at a path, nil if there is none.
func (d *Definition) ColumnAt(path codecs.Path) *Column {
	steps := path.Steps()
	for i := 0; i < len(d.Columns) && len(steps) == 1; i++ {
		if steps[0] == (codecs.Step{Member: d.Columns[i].member()}) {
			return &d.Columns[i]
		}
	}
	return nil
}

// Option returns an option that is a text, "" if there is no such option.
func (d *Definition) Option(name string) (text string) {
	if value := d.Options[name]; value != nil {
		_ = json.Unmarshal(value, &text) // the parser of specs reports other values
	}
	return text
}

// TimeColumn returns the column with the event time, nil if there is none.
func (d *Definition) TimeColumn() *Column {
	name := cmp.Or(d.EventTime, d.Option("event_time"))
	if name == "" {
		return d.defaultTimeColumn()
	}
	for _, name := range [...]string{name, strings.ToLower(name)} { // SQL folds the name of a column, but not an option
		if found, ok := Match(name, d.ColumnNames()); ok {
			return &d.Columns[d.index(found)]
		}
	}
	return d.ColumnAt(codecs.MemberPath(name))
}

// FormatOptions returns the options that say how records are decoded. d may be nil.
func (d *Definition) FormatOptions() map[string]json.RawMessage {
	options := maps.Clone(cmp.Or(d, &Definition{}).sourceOptions())
	maps.DeleteFunc(options, func(name string, _ json.RawMessage) bool {
		return !slices.Contains([]string{"format", "schema", "message", "envelope", "columns", "delimiter"}, name)
	})
	return options
}

// sourceOptions returns the members of the source that reads the table.
func (d *Definition) sourceOptions() map[string]json.RawMessage {
	if !d.HasLines() || len(d.Columns) == 0 {
		return d.Options
	}
	options := maps.Clone(d.Options)
	options["columns"], _ = codecs.MarshalJSON(d.storedMembers()) // strings can always be encoded
	return options
}

// HasRecordOptions reports whether the table has lines of text, generated columns, bad_records or canonical keys.
func (d *Definition) HasRecordOptions() bool {
	return d.HasLines() || d.hasGenerated() || d.Options["bad_records"] != nil || d.CanonicalKeys
}

// IsServed reports whether the topic is one that the caller provides, see NamespacePrefix.
func (d *Definition) IsServed() bool {
	return d.Topic != "" && (d.Kind == Namespace || d.Kind == Query)
}

// TypedAlike reports whether the columns of a table at some paths have the same types in another one.
func TypedAlike(d, other *Definition, paths []codecs.Path) bool {
	return !slices.ContainsFunc(paths, func(path codecs.Path) bool {
		a, b := d.ColumnAt(path), other.ColumnAt(path)
		return a != nil && (b == nil || a.Type != b.Type)
	})
}

// ComparesLike reports whether the columns at some paths have the same enums and citext in another definition.
func (d *Definition) ComparesLike(other *Definition, paths []codecs.Path) bool {
	return !slices.ContainsFunc(paths, func(path codecs.Path) bool {
		c := d.ColumnAt(path)
		if c == nil {
			return false
		}
		a, b := d.UserTypes[c.member()], other.UserTypes[c.member()]
		return a != b && (a == nil || b == nil || a.ID != b.ID)
	})
}

// clone returns a copy whose columns and options may be changed.
func (d *Definition) clone() *Definition {
	own := *d
	own.Columns, own.Options = slices.Clone(d.Columns), map[string]json.RawMessage{}
	maps.Copy(own.Options, d.Options)
	return &own
}

// Check returns an error if the columns and the key of a declaration do not fit together.
func (d *Definition) Check() error {
	if len(d.Columns) > MaxColumns {
		return sqlstate.Errorf(sqlstate.TooManyColumns, "tables can have at most %d columns", MaxColumns)
	}
	for i := range d.Columns {
		if name := d.Columns[i].Name; d.index(name) < i {
			return sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q specified more than once", name)
		}
		if t := d.Columns[i].Type; t.IsTransient() {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "a column of type %s is not supported", t).
				WithHint("Write text.")
		}
	}
	for i, name := range d.Key {
		if d.index(name) < 0 {
			return sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q named in the key of %q does not exist%s", name, d.Name,
				codecs.Meant(name, d.ColumnNames()))
		}
		if slices.Contains(d.Key[:i], name) {
			return sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q appears twice in the key of %q", name, d.Name)
		}
	}
	switch policy := d.Option("bad_records"); {
	case d.Options["bad_records"] != nil && policy != "fail" && policy != "skip":
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, `"bad_records" must be 'fail' or 'skip'`)
	case policy == "skip" && d.Changes:
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, `"bad_records" cannot be 'skip' for %q, whose records replace `+
			"each other", d.Name).WithHint("A row would keep an earlier value until compaction removes it. Replace or " +
			"delete the bad record instead.")
	case policy == "skip" && d.Kind != Declared && d.Kind != Topic:
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, `"bad_records" is an option of a topic, and %q is a %s`,
			d.Name, d.Kind)
	}
	name := d.Option("event_time")
	if name != "" && codecs.FieldName(name) == name && d.TimeColumn() == nil && len(d.Columns) > 0 {
		return sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q named as the event time of %q does not exist%s", name,
			d.Name, codecs.Meant(name, d.ColumnNames()))
	}
	return nil
}

// CheckRows returns an error if rows of a type cannot have one of the columns.
func (d *Definition) CheckRows(row *codecs.Type) error {
	for _, path := range d.Stored().paths() {
		if _, err := row.At(path); err != nil {
			return sqlstate.Errorf(sqlstate.UndefinedColumn, "%v", err)
		}
	}
	return nil
}

// Reading returns how a query reads the table. versioned is sql.Use.Versioned.
func (d *Definition) Reading(versioned bool) spec.Reading {
	r := spec.Reading{
		Topic: d.Topic, Options: d.sourceOptions(), Table: d.Changes, Versioned: versioned, Described: d.Described,
	}
	switch d.Kind {
	case Query:
		if d.Topic == "" {
			r.Query = d.Name
		}
	case Stage:
		r.Stage = d.Name
	case Declared, Topic:
		for _, name := range d.Key {
			r.Key = append(r.Key, d.Columns[d.index(name)].member())
		}
	}
	if c := d.TimeColumn(); c != nil {
		r.EventTime = c.member()
	}
	return r
}
