package statements

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/manage/change"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/sqlcatalog"
)

func (e *execution) createTable(ctx context.Context, c *sql.CreateTable) error {
	o, err := e.locateNew(ctx, c.Object)
	d := &sqltable.Definition{
		Name: sqltable.NameOf(o.Name), Kind: sqltable.Declared, Key: c.Key, KeyName: c.KeyName, Changes: c.Key != nil,
	}
	if err == nil {
		d.Options, err = optionsOf(c.Options)
	}
	if err == nil {
		err = e.administer(d.Name, d.Option("topic"))
	}
	if err != nil {
		return err
	}
	for _, given := range c.Columns {
		if slices.ContainsFunc(c.Columns, func(other sql.ColumnDefinition) bool { return other.Name == given.Spelled }) {
			given.Spelled = ""
		}
		column, err := e.columnOf(ctx, given)
		if err != nil {
			return err
		}
		d.Columns = append(d.Columns, column)
	}
	if err := checkGenerated(d, c.Columns); err != nil {
		return sqlstate.At(err, c.At)
	}
	e.notify(c.Ignored...)
	if e.converged != nil {
		return e.created(e.convergeTable(ctx, d), o, false, c.Options)
	}
	err = e.redefine(ctx, sql.KindTable, change.Redefinition{Name: d.Name, Declare: constant(d)})
	return e.created(err, o, c.IfNotExists, c.Options)
}

// convergeTable declares a table, or gives the existing one another declaration.
func (e *execution) convergeTable(ctx context.Context, d *sqltable.Definition) error {
	present, err := e.queries.Tables.Declaration(ctx, d.Name)
	if err != nil {
		return err
	}
	if present == nil || present.Kind != sqltable.Declared {
		d.MadeTopic = e.MadeTopic
		return e.redefine(ctx, sql.KindTable, change.Redefinition{Name: d.Name, Declare: constant(d)})
	}
	return e.replaceTable(ctx, d.Name, func(next *sqltable.Definition) error {
		next.Key, next.KeyName, next.Changes, next.Options = d.Key, d.KeyName, d.Changes, d.Options
		if d.Columns != nil { // otherwise they have been inferred
			next.Columns = d.Columns
		}
		return nil
	})
}

// constant returns change.Redefinition.Declare for a declaration that does not depend on the present one.
func constant(d *sqltable.Definition) func(*sqltable.Definition) (*sqltable.Definition, error) {
	return func(*sqltable.Definition) (*sqltable.Definition, error) { return d, nil }
}

// columnOf returns the column for a definition, after it has checked the default.
func (e *execution) columnOf(ctx context.Context, given sql.ColumnDefinition) (sqltable.Column, error) {
	column := sqltable.Column{
		Name: given.Name, Type: given.Type, NotNull: given.NotNull, Default: given.Default, Generated: given.Generated,
		Member: given.Spelled, // records that do not exist yet cannot show how they spell it
	}
	_, err := e.defaultOf(ctx, column, scalar.LiteralsToStore)
	column.Default = strings.TrimSpace(column.Default)
	return column, sqlstate.At(sqlstate.Moved(err, given.DefaultAt), given.DefaultAt)
}

// checkGenerated checks the generated columns of a table. An error gets a position if its column is among given, the
// column definitions in the statement.
func checkGenerated(d *sqltable.Definition, given []sql.ColumnDefinition) error {
	wrong, err := d.CheckGenerated()
	for _, c := range given {
		if wrong != nil && c.Generated == wrong.Generated {
			return sqlstate.At(sqlstate.Moved(err, c.DefaultAt), c.DefaultAt)
		}
	}
	if err != nil {
		return Within(err, "generated column %q", wrong.Name)
	}
	return nil
}

// optionsOf returns the options of a table as its declaration stores them.
func optionsOf(given sql.WithOptions) (map[string]json.RawMessage, error) {
	options := map[string]json.RawMessage{}
	for name, value := range given.Members {
		text, err := codecs.MarshalJSON(value)
		if err != nil {
			return nil, errOption(given, name, err.Error())
		}
		options[name] = text
	}
	return options, nil
}

func errTaken(name string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.DuplicateTable, "relation %q already exists", name)
}

// administer checks the right to create and drop a table. topic is "" if it has the name of the table.
func (e *execution) administer(table, topic string) error {
	return cmp.Or(e.Guard.Check(Administer, table), e.Guard.Check(Administer, cmp.Or(topic, table)))
}

func errOption(options sql.WithOptions, name, reason string) error {
	return sqlstate.At(sqlstate.Errorf(sqlstate.InvalidParameterValue, "parameter %q: %s", name, reason),
		options.At["/"+name])
}

// created returns the outcome of a CREATE statement. An error gets the position of its option, or else of the name.
func (e *execution) created(err error, name sql.Object, ifNotExists bool, options sql.WithOptions) error {
	if ifNotExists && hasState(err, sqlstate.DuplicateTable) {
		e.ignore(sqlstate.As(err).Message + ", skipping")
		return nil
	}
	problems, _ := cmp.Or(fault.As(err), &fault.Error{}).Detail["problems"].([]spec.Problem)
	if len(problems) > 0 && fault.KindOf(err) != fault.Forbidden && !fault.Retryable(err) {
		err = sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s", problems[0].Message)
		for pointer := problems[0].Pointer; len(pointer) > 1; pointer = path.Dir(pointer) {
			err = sqlstate.At(err, cmp.Or(options.At[pointer], -1))
		}
	}
	for _, option := range slices.Sorted(maps.Keys(options.Members)) {
		if s := sqlstate.As(err); s != nil && option != name.Table && strings.Contains(s.Message, `"`+option+`"`) {
			err = sqlstate.At(err, options.At["/"+option])
		}
	}
	return sqlstate.At(err, name.At)
}

func (e *execution) createView(ctx context.Context, c *sql.CreateView) error {
	o, err := e.locateNew(ctx, c.Object)
	d := &sqltable.Definition{Name: sqltable.NameOf(o.Name), Kind: sqltable.View}
	if err := cmp.Or(err, e.Guard.Check(Read, d.Name)); err != nil {
		return err
	}
	if err := e.awaitViewSources(ctx, c); err != nil {
		return err
	}
	path, replace := sql.PathOf(e.Settings), c.Replace || e.converged != nil
	q, named, err := e.bindView(ctx, c.Select, path, true)
	if err == nil && e.Settings.Zone() != nil {
		_, err = sql.Bind(c.Select, sql.Options{
			Catalog: e.queries.SQL.Tables(ctx, true), System: e.systemCatalog(ctx), Once: true, Now: e.now,
			Settings: e.Settings, Path: path, Literals: scalar.LiteralsToStore,
		})
	}
	switch {
	case err != nil:
		return err
	case replace && slices.Contains(named, object{sql.KindView, d.Name}):
		return sqlstate.At(sqlstate.Errorf(sqlstate.InvalidTableDefinition, "view %q would read itself", d.Name), c.At)
	case len(c.Columns) > len(q.Columns):
		return sqlstate.At(sqlstate.Errorf(sqlstate.SyntaxError, "CREATE VIEW has more column names than columns"), c.At)
	}
	for i, column := range q.Columns {
		if i < len(c.Columns) {
			column.Name = c.Columns[i]
		}
		d.Columns = append(d.Columns, sqltable.Column{Name: column.Name})
	}
	if err = d.Check(); err == nil {
		d.Columns = d.Columns[:len(c.Columns)] // the others keep their names, even if a topic gets other members
		d.Select = q.WithFullNames(c.Text, c.TextAt)
		err = e.resolveNames(ctx, d, replace)
	}
	if err == nil {
		stillBinds := func() error { // its tables may have been changed since
			_, _, err := e.bindView(ctx, c.Select, path, true)
			return err
		}
		err = e.redefine(ctx, sql.KindView, change.Redefinition{
			Name: d.Name, Declare: constant(d), Check: stillBinds, Replace: replace,
		})
	}
	return e.created(err, c.Object, false, c.Options)
}

// resolveNames sets the bindings of a new view. It warns if the view replaces one in which the same text has another
// meaning.
func (e *execution) resolveNames(ctx context.Context, d *sqltable.Definition, replace bool) (err error) {
	tables := e.queries.SQL.Tables(ctx, true)
	o := sql.Options{Catalog: tables, System: e.systemCatalog(ctx), Once: true, Now: e.now}
	if d.Bindings, err = sql.ResolveNames(d.Select, d.ColumnNames(), o); err != nil {
		return tables.Advise(err)
	}
	if d.Bindings != nil && sqlcatalog.IsTooLarge(d) {
		d.Bindings = nil
		e.warn(`view "` + d.Name + `" is too large to store its column references, so a new column in its tables may ` +
			"change its meaning; qualify its column names, and list columns instead of *")
	}
	if !replace {
		return nil
	}
	old, err := e.queries.Tables.Declaration(ctx, d.Name)
	if old != nil && sqltext.Same(old.Select, d.Select) && sql.CheckBindings(old.Select, old.Bindings, o) != nil {
		e.warn(`view "` + d.Name + `" has the same SELECT as before, but now refers to other columns, because its ` +
			"tables have changed")
	}
	return err
}

// bindView binds a SELECT that is stored, and so has no parameters. named has the objects that it names, directly or
// through views, also after an error.
func (e *execution) bindView(
	ctx context.Context, s *sql.Select, path sql.Path, once bool,
) (q *sql.Query, named []object, err error) {
	catalog := &namingCatalog{Catalog: e.queries.SQL.Tables(ctx, once)}
	o := sql.Options{Catalog: catalog, Once: once, Now: e.now, Path: path}
	if once {
		o.System = e.systemCatalog(ctx)
	}
	q, err = sql.Bind(s, o)
	return q, catalog.named, catalog.Advise(err)
}

// namingCatalog notes the objects for which it is asked.
type namingCatalog struct {
	*sqltable.Catalog
	named []object
}

func (c *namingCatalog) Table(name sql.Name) (*sql.Table, error) {
	t, err := c.Catalog.Table(name)
	if err == nil {
		c.named = append(c.named, objectOf(c.Definition(t)))
	}
	return t, err
}

// createQuery executes CREATE MATERIALIZED VIEW.
func (e *execution) createQuery(ctx context.Context, c *sql.CreateView) error {
	o, err := e.locateNew(ctx, c.Object)
	name, replace := sqltable.NameOf(o.Name), c.Replace || e.converged != nil
	body, shift, other := specOf(c, name, c.Text)
	if err := cmp.Or(e.Guard.Check(Read, ""), err, other); err != nil {
		return err
	}
	if err := e.Guard.CheckSpec(body, e.queries.SinkKinds()); err != nil {
		return err
	}
	exists, err := e.checkQueryName(ctx, c, name, replace)
	if err != nil {
		return e.created(err, o, c.IfNotExists && !replace, c.Options)
	}
	if err := e.awaitViewSources(ctx, c); err != nil {
		return err
	}
	text, err := e.withFullNames(ctx, c, name)
	if err != nil {
		return err
	}
	if text != c.Text { // offsets in this text differ from those in the statement, so errors get none
		body, _, _ = specOf(c, name, text)
		shift = math.MinInt32
	}
	if exists {
		err = e.redefine(ctx, sql.KindMaterializedView, change.Redefinition{Name: name, Spec: body})
	} else {
		var warnings spec.Warnings
		_, warnings, _, err = e.queries.Changes.Create(ctx, body)
		e.audit("create", object{sql.KindMaterializedView, name}, err)
		if err == nil {
			e.notify(warnings...)
		} else if f := fault.As(err); f != nil && f.Code == "query_exists" {
			err = errTaken(name)
		}
	}
	if err == nil {
		e.notify(e.queries.Changes.AwaitBegin(ctx, name)...)
	}
	return e.created(sqlstate.Moved(sqltable.ErrorOf(err), shift), o, c.IfNotExists && !replace, c.Options)
}

// checkQueryName returns an error unless a materialized view may have a name. exists says that it replaces a query.
func (e *execution) checkQueryName(
	ctx context.Context, c *sql.CreateView, name string, replace bool,
) (exists bool, _ error) {
	there, err := e.find(ctx, name, sql.KindMaterializedView)
	sink, _ := c.Options.Members["sink"].(map[string]any)
	switch _, isTopic := e.config.Log.Topic(name); {
	case err != nil:
		return false, err
	case there.kind == sql.KindMaterializedView && replace:
		return true, nil
	case there.kind == sql.KindMaterializedView:
		return false, errTaken(name).WithHint("Change it with CREATE OR REPLACE MATERIALIZED VIEW, or drop it first.")
	case there.kind != "" && replace:
		return false, errTaken(name).
			WithHint("It is a %s, which has to be dropped first.", strings.ToLower(string(there.kind)))
	case there.kind != "" || isTopic && (sink["topic"] != name || sink["kafka"] != nil):
		return false, errTaken(name)
	}
	return false, nil
}

// withFullNames returns the SELECT of a materialized view as it has to be stored. The query runs with the default
// settings, and must mean the same as in the session. name is the full name of the view.
func (e *execution) withFullNames(ctx context.Context, c *sql.CreateView, name string) (string, error) {
	path := sql.PathOf(e.Settings)
	ownNames := c.Options.Members["with"] != nil || c.Options.Members["tables"] != nil // these mean what they do in a spec
	if e.Settings.Style() == (sqltype.Style{}) && (ownNames || path.Schemas == nil && !mayNameDatabase(c.Text)) {
		return c.Text, e.checkBareNames(ctx, c, path)
	}
	bind := func(catalog *sqltable.Catalog) (string, error) {
		q, err := sql.Bind(c.Select, sql.Options{Catalog: catalog, Settings: e.Settings, Path: path})
		if err != nil {
			return "", catalog.Advise(err)
		}
		return q.WithFullNames(c.Text, c.TextAt), nil
	}
	text, refusal := bind(e.queries.SQL.Tables(ctx, false))
	if !hasState(refusal, sqlstate.UndefinedColumn) {
		return text, refusal
	}
	// An edit uses the field names that the view began with, which a schema may have replaced since.
	if own := e.queries.Changes.EditedTables(ctx, name); own != nil {
		if text, err := bind(sqltable.NewCatalog(own, false)); err == nil {
			return text, nil
		}
	}
	return "", refusal
}

// checkBareNames refuses a view that is stored as it is written, if the path gives one of its names another meaning.
func (e *execution) checkBareNames(ctx context.Context, c *sql.CreateView, path sql.Path) error {
	if path.Schemas == nil {
		return nil
	}
	stages, _ := c.Options.Members["with"].(map[string]any)
	if text, isJSON := c.Options.Members["with"].(json.RawMessage); isJSON {
		_ = json.Unmarshal(text, &stages) // the spec reports a value that is no object
	}
	tables := e.queries.SQL.Tables(ctx, false)
	for _, o := range c.Select.BareTables() {
		_, isStage := sqltable.Match(o.Table, slices.Collect(maps.Keys(stages)))
		if meant, _ := path.Choose(o, tables.Has); !isStage && meant != o.Name && tables.Has(meant) {
			return sqlstate.At(sqlstate.Errorf(sqlstate.FeatureNotSupported,
				`search_path does not apply to a materialized view with the option "tables" or "with"`).
				WithHint("Write %s.%s, or public.%[2]s.", scalar.QuoteName(meant.Schema), scalar.QuoteName(o.Table)), o.At)
		}
	}
	return nil
}

// mayNameDatabase reports whether a statement has a name of three parts.
func mayNameDatabase(text string) bool {
	var recent [2]sqltext.Token
	for t := range sqltext.Tokens(text, 0) {
		if t.Text == "." && recent[0].Text == "." {
			return true
		}
		recent = [2]sqltext.Token{recent[1], t}
	}
	return false
}

// specOf returns the spec of a materialized view with a full name and a SELECT. shift turns a position in its SQL into
// one in the statement.
func specOf(c *sql.CreateView, fullName, text string) (body []byte, shift int, err error) {
	shift = c.TextAt
	if c.Columns != nil {
		text, shift = withColumnNames(text, c.Columns), shift-len(beforeRenamed)
	}
	body = codecs.AppendJSONString([]byte(`{"name":`), fullName)
	body = codecs.AppendJSONString(append(body, `,"sql":`...), text)
	for _, name := range slices.Sorted(maps.Keys(c.Options.Members)) {
		value, err := codecs.MarshalJSON(c.Options.Members[name])
		if name == "name" || name == "sql" {
			return nil, 0, errOption(c.Options, name, "the statement already sets it")
		} else if err != nil {
			return nil, 0, errOption(c.Options, name, err.Error())
		}
		body = append(append(codecs.AppendJSONString(append(body, ','), name), ':'), value...)
	}
	return append(body, '}'), shift, nil
}
