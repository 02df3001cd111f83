package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
)

// systemCatalog returns pg_catalog, information_schema and leat_catalog for the binding of a statement.
func (e *execution) systemCatalog(ctx context.Context) *pgcatalog.Catalog {
	if e.keeping { // such a plan cannot be kept, and without the values of its parameters it would need all rows
		return nil
	}
	source := &relations{execution: e, ctx: ctx}
	e.system = pgcatalog.New(source, e.Settings)
	e.system.Inspect(source.inspect)
	return e.system
}

// logCatalogFailure logs the statement that has failed if it is about the catalogue. Programs send these by themselves
// and often hide their errors, so nothing else would show what the catalogue lacks. A statement that was cancelled,
// as by closing its cursor, has not failed. One that writes is left out, because its text has the data of a user.
func (e *execution) logCatalogFailure(err error) {
	if e.system.Asked() && !e.writes && !errors.Is(err, ErrCanceled) {
		cmp.Or(e.config.Logger, slog.Default()).Warn("a statement about the catalogue has failed", "error", err,
			"statement", fmt.Sprintf("%.*s", longTextBytes, e.statement))
	}
}

// relations implements pgcatalog.Source with the tables that a request may read.
type relations struct {
	*execution
	ctx context.Context
}

// List implements pgcatalog.Source.
func (r *relations) List() (list []pgcatalog.Entry) {
	kinds := map[sqltable.Kind]pgcatalog.Kind{sqltable.View: pgcatalog.View, sqltable.Query: pgcatalog.MaterializedView}
	tables, declared := r.queries.Tables.KindsAndDeclarations(r.ctx) // what cannot be read is left out
	keyNames := map[string]string{}
	for _, d := range declared {
		keyNames[d.Name] = d.KeyName
	}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		kind := tables[name]
		list = append(list, pgcatalog.Entry{
			Name: name, Kind: cmp.Or(kinds[kind], pgcatalog.Table), Plain: kind == sqltable.Topic || kind == sqltable.View,
			KeyName: keyNames[name],
		})
	}
	return list
}

// Schemas implements pgcatalog.Source.
func (r *relations) Schemas() []string {
	names, _ := r.queries.Tables.Schemas(r.ctx) // as in List, what cannot be read is left out
	return names
}

// Describe implements pgcatalog.Source. A SELECT from the relation reports the errors that it ignores.
func (r *relations) Describe(entry pgcatalog.Entry) pgcatalog.Details {
	tables := r.queries.SQL.Tables(r.ctx, true)
	t, err := tables.Table(sql.Name{Table: entry.Name})
	if err != nil {
		return pgcatalog.Details{}
	}
	d := tables.Definition(t)
	if d.Kind == sqltable.View {
		d = r.queries.SQL.Explicit(r.ctx, d)
		return pgcatalog.Details{
			Columns: r.columnsOfView(d, tables), Definition: func() string { return definitionOfView(d) },
		}
	}
	details := pgcatalog.Details{Key: t.Key, Rows: t.Rows, Writable: d.Writable() == nil && r.Guard.Allows(Write, d.Topic)}
	for i, c := range t.Columns {
		details.Columns = append(details.Columns, pgcatalog.Column{
			Name: c.Name, Type: c.Type, NotNull: c.NotNull, Default: d.Columns[i].Default, Generated: d.Columns[i].Generated,
		})
	}
	if d.Kind == sqltable.Query {
		details.Definition = sync.OnceValue(func() string { return r.definitionOfQuery(d, tables) })
	}
	return details
}

// outputsOf returns the columns that a stored SELECT has now, or nil if it cannot be bound.
func (r *relations) outputsOf(text string, tables sql.Catalog) []sql.Output {
	if q := r.bindStored(text, tables); q != nil {
		return q.Columns
	}
	return nil
}

// bindStored binds a stored SELECT that will not be run. It returns nil if that fails.
func (r *relations) bindStored(text string, tables sql.Catalog) *sql.Query {
	s, err := sql.ParseSelect(text)
	if err != nil {
		return nil
	}
	q, err := sql.Bind(s, sql.Options{
		Catalog: tables, Once: true, Now: r.now, Settings: r.Settings, System: pgcatalog.New(onlyNames{r}, r.Settings),
		Literals: scalar.StoredLiterals,
	})
	if err != nil {
		return nil
	}
	return q
}

func (r *relations) columnsOfView(d *sqltable.Definition, tables sql.Catalog) (columns []pgcatalog.Column) {
	for i, c := range r.outputsOf(d.Select, tables) {
		if i < len(d.Columns) {
			c.Name = d.Columns[i].Name
		}
		columns = append(columns, pgcatalog.Column{Name: c.Name, Type: c.Type})
	}
	return columns
}

// Cursors implements pgcatalog.Source.
func (r *relations) Cursors() []pgcatalog.Cursor {
	if r.ListCursors == nil {
		return nil
	}
	return r.ListCursors()
}

// MayCreate implements pgcatalog.Source.
func (r *relations) MayCreate() bool { return r.Guard.Allows(Administer, "") }

// Proceed implements pgcatalog.Source.
func (r *relations) Proceed(bytes int) error {
	if err := r.ctx.Err(); err != nil {
		return err
	}
	if r.systemRows == nil {
		r.systemRows = r.task.NewAccount()
	}
	return r.systemRows.Set(int64(bytes))
}

// onlyNames is the source while a view is described. Otherwise a view over the catalogue would describe itself forever.
type onlyNames struct{ *relations }

func (onlyNames) Describe(pgcatalog.Entry) pgcatalog.Details { return pgcatalog.Details{} }
func (o onlyNames) Proceed(int) error                        { return o.ctx.Err() }
