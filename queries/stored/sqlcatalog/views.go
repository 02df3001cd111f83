package sqlcatalog

import (
	"context"

	"leat/queries/plan"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/sqlstate"
)

// ViewOptions returns the options for binding a view that will not be run. names is as for Resolver.
func (c *Catalog) ViewOptions(ctx context.Context, names plan.Names) sql.Options {
	return sql.Options{
		Catalog: sqltable.NewCatalog(c.Resolver(ctx, names), true), System: pgcatalog.New(noRelations{}, nil),
		Once: true, Now: c.config.Clock.Now(),
	}
}

// Explicit returns a declaration whose Select needs no bindings with the present tables, see sql.ExplicitText. A view
// that cannot be bound keeps its text. names is as for Resolver.
func (c *Catalog) Explicit(ctx context.Context, names plan.Names, d *sqltable.Definition) *sqltable.Definition {
	if d.Bindings == nil {
		return d
	}
	explicit, o := *d, c.ViewOptions(ctx, names)
	explicit.Bindings = nil
	if text, err := sql.ExplicitText(d.Select, d.Bindings, o); err == nil {
		explicit.Select = text
	} else if cause := sqlstate.As(sql.CheckBindings(d.Select, d.Bindings, o)); cause != nil {
		explicit.Broken = cause.Message
	}
	return &explicit
}
