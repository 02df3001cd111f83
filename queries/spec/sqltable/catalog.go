package sqltable

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Request asks for a table.
type Request struct {
	Name string
	// Kind is set if Name is known to be exactly that of a Stage, a Query or a Namespace, or of a topic for Topic.
	Kind Kind
	// Reader is the name of the query that reads the table, "" for a statement that runs once.
	Reader string
	// Once means that a statement reads the table once, and stores nothing about it.
	Once bool
	// Given has what the field "tables" of the spec says about the table; nil if it says nothing.
	Given *Definition
	// Draft is a query whose results are the rows of a Stage.
	Draft spec.Draft
	// Fresh means that a description from a moment ago will not do.
	Fresh bool
	// OmitsExtensions means that Protobuf extensions do not become columns.
	OmitsExtensions bool
	// usage is nil outside a statement.
	usage func() sql.Usage
}

// Usage returns what the statement says about the table.
func (r *Request) Usage() sql.Usage {
	if r.usage == nil {
		return sql.Usage{}
	}
	return r.usage()
}

// NamedPaths returns the members of the records that the declaration or the statement names.
func (r *Request) NamedPaths() (paths []codecs.Path) {
	if r.Given != nil && len(r.Given.Columns) > 0 {
		return r.Given.StoredPaths()
	}
	for _, name := range r.Usage().Columns {
		paths = append(paths, codecs.MemberPath(name))
	}
	return paths
}

// Resolver finds tables.
type Resolver interface {
	// Resolve returns a table without what Request.Given adds to it. The error is that of Unknown if there is none.
	Resolve(Request) (*Definition, error)
}

// Catalog implements sql.Catalog for one statement. It asks its Resolver once for each name. Not safe for concurrent
// use until the statement has been bound.
type Catalog struct {
	resolver Resolver
	once     bool
	planning Planning
	spec     *spec.Statement        // nil unless the statement is that of a spec
	given    map[string]*Definition // by the members of "tables"

	entries map[string]*entry // by the names in the statement; several of them may share one
	missed  []sql.Name        // those for which Has has returned false
	absent  []string          // see Absent
	usage   func() sql.Usage  // see ExpectColumns
	failure error             // of the resolver, if it has no SQLSTATE

	hasRoundedKey bool // Definition.hasRoundedKey is true for one of the entries
}

// entry is a table that the statement names.
type entry struct {
	usage func() sql.Usage // may be nil
	name  string           // the first one by which it was asked for
	given string           // its member of "tables"; "" if it has none
	found *Definition      // by the resolver
	whole *Definition      // with what the spec adds
	table *sql.Table
}

// NewCatalog returns the catalog for a statement. once is sql.Options.Once.
func NewCatalog(r Resolver, once bool) *Catalog {
	return &Catalog{resolver: r, once: once, planning: PlanningOf(r), entries: map[string]*entry{}}
}

// Options returns the options with which the statement of a continuous query has to be bound.
func (c *Catalog) Options() sql.Options {
	return sql.Options{Catalog: c, UniqueBy: c.planning.UniqueBy, SeparateParts: c.planning.SeparateParts}
}

// Table implements sql.Catalog.
func (c *Catalog) Table(n sql.Name) (*sql.Table, error) {
	name := NameOf(n)
	if e := c.entries[name]; e != nil {
		return e.table, nil
	}
	e := &entry{name: name, usage: c.usage}
	e.given, _ = Match(name, slices.Collect(maps.Keys(c.given)))
	r := Request{Name: name, Once: c.once, Given: c.given[e.given], usage: c.usage}
	if c.spec != nil {
		r.Reader = c.spec.Query().Name
		if stage, ok := Match(name, c.spec.StageNames()); ok {
			r.Kind, r.Name, r.Draft = Stage, stage, c.spec.OfStage(stage)
		}
	}
	var err error
	if e.found, err = c.resolver.Resolve(r); err == nil {
		e.whole, err = e.found.With(r.Given)
	}
	if err != nil {
		if state := sqlstate.As(err); state != nil && state.NoSuchTable || fault.KindOf(err) == fault.Unavailable {
			c.absent = append(c.absent, name)
		}
		if sqlstate.As(err) == nil {
			c.failure, err = err, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "%v", err)
		}
		return nil, err
	}
	if w := e.whole.Writer; c.once && w != nil && w.Table && !w.Windowed {
		served := *e.whole
		served.Topic, served.Changes, e.whole = ViewPrefix+w.Name, false, &served
	}
	e.table = e.whole.table(c.once)
	for _, other := range c.entries {
		if other.found.Kind == e.found.Kind && other.found.Name == e.found.Name && other.given == e.given {
			e = other
		}
	}
	c.entries[name] = e
	c.roundTogether(e.whole)
	return e.table, nil
}

// ExpectColumns sets Request.Usage for the tables that are looked up next.
func (c *Catalog) ExpectColumns(usage func() sql.Usage) { c.usage = usage }

// Has reports whether a table exists, and the caller may know that. After any other error it returns true, so that
// Table reports the error.
func (c *Catalog) Has(n sql.Name) bool {
	if slices.Contains(c.missed, n) {
		return false
	}
	before := c.failure
	_, err := c.Table(n)
	e := sqlstate.As(err)
	missing := e != nil && e.NoSuchTable || c.failure != before && fault.KindOf(c.failure) == fault.Forbidden
	if missing {
		c.missed, c.failure = append(c.missed, n), before
	}
	return !missing
}

// Found returns the tables that have been looked up, in any order.
func (c *Catalog) Found() (tables []*Definition) {
	for _, e := range c.entries {
		tables = append(tables, e.whole)
	}
	return tables
}

// Absent returns the names that have been looked up, and whose tables do not exist or are not ready.
func (c *Catalog) Absent() []string { return c.absent }

// Warnings returns the Clash of each table that has been looked up, sorted.
func (c *Catalog) Warnings() (texts []string) {
	for _, e := range c.entries {
		if e.found.Clash != "" {
			texts = append(texts, e.found.Clash)
		}
		if e.found.MessageNotice != "" {
			texts = append(texts, e.found.MessageNotice)
		}
	}
	slices.Sort(texts)
	return texts
}

// HoldsIn reports whether the names that c has resolved, for a statement that runs once, have the same tables in a
// newer catalog. The estimates of their rows may differ.
func (c *Catalog) HoldsIn(newer *Catalog) bool {
	for name, e := range c.entries {
		found, err := newer.resolver.Resolve(Request{Name: name, Once: true})
		if err != nil {
			return false
		}
		if found != e.found {
			now := *found
			now.Rows = e.found.Rows
			if !reflect.DeepEqual(&now, e.found) {
				return false
			}
			e.found = found // a resolver often returns the same pointer again
		}
	}
	return !slices.ContainsFunc(c.missed, newer.Has)
}

// HasPresentLabels looks up the tables of c again, and reports whether their enums still have the same labels and
// ranks. It skips a table that cannot be looked up.
func (c *Catalog) HasPresentLabels() bool {
	for _, e := range c.entries {
		if e.found.UserTypes == nil {
			continue
		}
		now, err := c.resolver.Resolve(e.found.again(Request{Fresh: true}))
		if err != nil {
			continue
		}
		for column, u := range e.found.UserTypes {
			if present := now.UserTypes[column]; present != nil && !u.HasSameRanks(present) {
				return false
			}
		}
	}
	return true
}

// WithoutChanges returns a copy of the catalog of a statement that has been bound. In the copy, some tables have a row
// for each record, so whoever runs the statement has to serve only their present rows. replaced has the definitions
// that take the place of these tables.
func (c *Catalog) WithoutChanges(tables []*Definition) (_ *Catalog, replaced []*Definition) {
	other := *c
	other.entries = maps.Clone(c.entries)
	for _, d := range tables {
		present := *d
		present.Changes = false
		var own *entry // several names may share an entry
		for name, e := range c.entries {
			if e.whole != d {
				continue
			}
			if own == nil {
				own = &entry{name: e.name, given: e.given, found: e.found, whole: &present, table: present.table(c.once)}
			}
			other.entries[name] = own
		}
		replaced = append(replaced, &present)
	}
	return &other, replaced
}

// HasOnly reports whether c has resolved a name and no other.
func (c *Catalog) HasOnly(name string) bool {
	return len(c.entries) == 1 && c.entries[name] != nil && c.missed == nil
}

func (c *Catalog) entryOf(t *sql.Table) *entry {
	for _, e := range c.entries {
		if e.table == t {
			return e
		}
	}
	return &entry{}
}

// Definition returns the definition of a result of Table, nil for a table of another catalog.
func (c *Catalog) Definition(t *sql.Table) *Definition { return c.entryOf(t).whole }

// Named returns the definition for spec.Source.SQLName.
func (c *Catalog) Named(name string) *Definition { return c.entries[name].whole }

// Declared returns the sorted names of the declared tables and views that have been looked up.
func (c *Catalog) Declared() (names []string) {
	for _, e := range c.entries {
		if e.found.Kind == Declared || e.found.Kind == View {
			names = append(names, e.found.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Readings returns how a statement reads its tables. One that runs once needs event times only for as_of.
func (c *Catalog) Readings(uses []sql.Use) (list []spec.Reading) {
	timeless := c.once && !slices.ContainsFunc(uses, func(u sql.Use) bool { return u.Versioned })
	for _, u := range uses {
		e := c.entryOf(u.Table)
		r := e.whole.Reading(u.Versioned)
		r.SQLName, r.Given, r.Timeless = e.name, e.given, timeless
		hasTimes := r.Options["event_time"] != nil || e.whole.Mirrored
		if c.once && !timeless && hasTimes && r.Options["max_out_of_orderness"] == nil {
			r.Options = e.whole.clone().sourceOptions() // the input ends, so the join can wait for all of it
			delete(r.Options, "max_delay")
			delete(r.Options, "live_from")
			r.Options["max_out_of_orderness"] = codecs.AppendJSONString(nil, codecs.FormatDuration(codecs.MaxDurationMs))
		}
		list = append(list, r)
	}
	return list
}

// Advise improves an error of sql.Bind with what the catalog knows. If a table could not be looked up, for example
// because the token does not cover it, it returns that fault.
func (c *Catalog) Advise(err error) error {
	e := sqlstate.As(err)
	if err != nil && c.failure != nil {
		return c.failure
	}
	if e == nil || e.Code != sqlstate.UndefinedColumn {
		return err
	}
	remedy := "with CREATE TABLE"
	if c.spec != nil {
		remedy = `in the spec, as "tables": {"NAME": {"columns": {"id": "bigint"}}}`
	}
	for _, name := range slices.Sorted(maps.Keys(c.entries)) {
		switch d, remedy := c.entries[name].whole, strings.Replace(remedy, "NAME", name, 1); {
		case !d.Sampled, c.spec == nil && d.Kind != Topic:
		case len(d.Columns) == 0:
			return e.WithHint("the columns of %q cannot be inferred, because it has no JSON objects yet. Declare them %s.",
				name, remedy)
		default:
			return e.WithHint("%s", strings.TrimSpace(e.Hint+` The columns of "`+name+`" are inferred from a sample of its `+
				`records. To read others, declare them `+remedy+"."))
		}
	}
	return err
}

// ErrorOf returns the error of the statement if err is about the field "sql" of a spec, and otherwise err itself.
func ErrorOf(err error) error {
	problems, _ := cmp.Or(fault.As(err), &fault.Error{}).Detail["problems"].([]spec.Problem)
	for _, p := range problems {
		if s := p.SQL; s != nil {
			return &sqlstate.Error{Code: s.State, Message: s.Message, Hint: s.Hint, Position: s.Position}
		}
	}
	return err
}

// table returns the table as the binder sees it.
func (d *Definition) table(once bool) *sql.Table {
	t := &sql.Table{
		Name: d.Name, Changes: d.Changes, Rows: d.Rows, View: d.Select, Bindings: d.Bindings, Origins: d.Origins,
	}
	if d.Kind == Topic && d.Sampled {
		t.Declaration = d.CreateTableLine()
	}
	if d.Kind == Namespace && !once {
		t.Namespace = d.Name
	}
	if c := d.TimeColumn(); c != nil && d.isExactTime(c) {
		t.EventTime = c.Name
	}
	for _, name := range d.Key {
		t.Key = append(t.Key, d.index(name))
	}
	milliseconds := d.millisecondColumn()
	for i := range d.Columns {
		c := &d.Columns[i]
		column := sql.Column{Name: c.Name, Type: c.Type, NotNull: d.refusesNull(c)}
		if c.Type.Element() == sqltype.Of(sqltype.Text) {
			column.User = d.UserTypes[c.member()]
		}
		if c.Member != "" {
			column.Path = codecs.MemberPath(c.Member)
		}
		// A source writes NaN as a text. Its earlier changes may have had any type.
		raw := d.Kind == Source && (!d.Changes || c.Type.Array || c.Type.IsNumber() && !c.Type.IsInteger())
		if raw || d.Kind == Stage || c == milliseconds || c.Type.Base == sqltype.JSONB {
			column.Stored = d.CellType(c)
		}
		if d.Kind == Stage && c.Inferred && c.Type.Base != sqltype.JSONB {
			column.Check = d.checkOfStage(c)
		}
		t.Columns = append(t.Columns, column)
	}
	t.Zone = d.Option("time_zone")
	d.setRecordColumns(t)
	d.addUnits(t)
	return t
}

// isExactTime reports whether the values of TimeColumn are the event times without any conversion.
func (d *Definition) isExactTime(c *Column) bool {
	unit, _ := codecs.ParseTimeUnit(d.Option("event_time_unit"))
	return c.Type.Is(sqltype.TimestampTZ) || c.Type.Is(sqltype.Timestamp) ||
		c.Type.IsInteger() && (unit == codecs.UnstatedUnit || unit == codecs.Milliseconds)
}
