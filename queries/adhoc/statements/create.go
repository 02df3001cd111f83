package statements

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
	"leat/queries/sql/sqltype"
)

func (e *execution) createTable(ctx context.Context, c *sql.CreateTable) error {
	d := sqltable.Definition{
		Name: sqltable.NameOf(c.Name), Kind: sqltable.Declared, Key: c.Key, Changes: c.Key != nil,
		Options: map[string]json.RawMessage{},
	}
	for name, value := range c.Options.Members {
		text, err := codecs.MarshalJSON(value)
		if err != nil {
			return errOption(c.Options, name, err.Error())
		}
		d.Options[name] = text
	}
	if err := e.administer(d.Name, d.Option("topic")); err != nil {
		return err
	}
	for _, given := range c.Columns {
		column := sqltable.Column{Name: given.Name, Type: given.Type, NotNull: given.NotNull, Default: given.Default}
		if _, err := e.defaultOf(ctx, column, scalar.LiteralsToStore); err != nil {
			return sqlstate.At(sqlstate.Moved(err, given.DefaultAt), given.DefaultAt)
		}
		if !slices.ContainsFunc(c.Columns, func(other sql.ColumnDefinition) bool { return other.Name == given.Spelled }) {
			column.Member = given.Spelled // records that do not exist yet cannot show how they spell it
		}
		column.Default = strings.TrimSpace(column.Default)
		d.Columns = append(d.Columns, column)
	}
	return e.created(e.queries.Declare(ctx, d, false), c.Object, c.IfNotExists, c.Options)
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
		e.notify(sqlstate.As(err).Message + ", skipping")
		e.changedNothing()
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
	d := sqltable.Definition{Name: sqltable.NameOf(c.Name), Kind: sqltable.View, Select: c.Text}
	if err := e.Guard.Check(Read, d.Name); err != nil {
		return err
	}
	q, named, err := e.bindView(ctx, c.Select, true)
	if err == nil && e.Settings.Zone() != nil {
		_, err = sql.Bind(c.Select, sql.Options{
			Catalog: e.queries.Tables(ctx, true), System: e.systemCatalog(ctx), Once: true, Now: e.now,
			Settings: e.Settings, Literals: scalar.LiteralsToStore,
		})
	}
	switch {
	case err != nil:
		return err
	case c.Replace && slices.Contains(named, object{sql.KindView, d.Name}):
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
		err = e.queries.Declare(ctx, d, c.Replace)
	}
	return e.created(err, c.Object, false, c.Options)
}

// bindView binds a SELECT that is stored, and so has no parameters. named has the objects that it names, directly or
// through views, also after an error.
func (e *execution) bindView(ctx context.Context, s *sql.Select, once bool) (q *sql.Query, named []object, err error) {
	catalog := &namingCatalog{Catalog: e.queries.Tables(ctx, once)}
	o := sql.Options{Catalog: catalog, Once: once, Now: e.now}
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
	name := sqltable.NameOf(c.Name)
	body, shift, err := specOf(c)
	if err := cmp.Or(e.Guard.Check(Read, ""), err); err != nil {
		return err
	}
	if err := e.Guard.CheckSpec(body, e.queries.SinkKinds()); err != nil {
		return err
	}
	if e.Settings.Style() != (sqltype.Style{}) { // the query runs with the default settings, and must mean the same
		catalog := e.queries.Tables(ctx, false)
		if _, err := sql.Bind(c.Select, sql.Options{Catalog: catalog, Settings: e.Settings}); err != nil {
			return catalog.Advise(err)
		}
	}
	taken := sqlstate.Errorf(sqlstate.DuplicateTable, "relation %q already exists", name)
	there, err := e.find(ctx, name, sql.KindMaterializedView)
	sink, _ := c.Options.Members["sink"].(map[string]any)
	switch _, isTopic := e.config.Log.Topic(name); {
	case err != nil:
	case there.kind == sql.KindMaterializedView:
		err = taken.WithHint(`Change it with "leat query edit %s", or drop it first.`, name)
	case there.kind != "" || isTopic && sink["topic"] != name:
		err = taken
	default:
		var warnings spec.Warnings
		if _, warnings, _, err = e.queries.Create(ctx, body); err == nil {
			e.notify(append(warnings, e.queries.AwaitBegin(ctx, name)...)...)
		} else if f := fault.As(err); f != nil && f.Code == "query_exists" {
			err = taken
		}
	}
	return e.created(sqlstate.Moved(sqltable.ErrorOf(err), shift), c.Object, c.IfNotExists, c.Options)
}

// specOf returns the spec of a materialized view. shift turns a position in its SQL into one in the statement.
func specOf(c *sql.CreateView) (body []byte, shift int, err error) {
	text, shift := c.Text, c.TextAt
	if c.Columns != nil {
		text, shift = withColumnNames(text, c.Columns), shift-len(beforeRenamed)
	}
	body = codecs.AppendJSONString([]byte(`{"name":`), sqltable.NameOf(c.Name))
	body = codecs.AppendJSONString(append(body, `,"sql":`...), text)
	for _, name := range slices.Sorted(maps.Keys(c.Options.Members)) {
		value, err := codecs.MarshalJSON(c.Options.Members[name])
		if name == "name" || name == "sql" {
			return nil, 0, errOption(c.Options, name, "the statement gives it already")
		} else if err != nil {
			return nil, 0, errOption(c.Options, name, err.Error())
		}
		body = append(append(codecs.AppendJSONString(append(body, ','), name), ':'), value...)
	}
	return append(body, '}'), shift, nil
}
