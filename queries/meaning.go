package queries

import (
	"context"

	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqltable"
)

// Materialized views have no sql.Binding, and neither have the plain views of release 0.6. A change of their tables
// that would redirect one of their names therefore counts as breaking them.

// checkMeaning returns an error if a name in the statement of v refers to another column in the plan next.
func checkMeaning(v *catalogue.Query, next *plan.Plan) error {
	if v.SQL == nil {
		return nil
	}
	before, after := sqltable.NewCatalog(v.SQL, false), sqltable.NewCatalog(next.SQLPins(), false)
	return sql.CheckMeaning(spec.SQLOf(v.Spec), nil, before.Options(), after.Options())
}

// checkFutureView returns an error if a plain view does not work in the forecast, or has another meaning there.
func (c *cascade) checkFutureView(ctx context.Context, name string) error {
	if err := c.future.checkView(ctx, name); err != nil || name == c.change.Name {
		return err
	}
	d, err := c.future.tables.Declaration(ctx, name)
	if d == nil || d.Bindings != nil {
		return err
	}
	return sql.CheckMeaning(d.Select, d.ColumnNames(), c.compiler.tables.ViewOptions(ctx, c.compiler.presentNames(ctx)),
		c.future.tables.ViewOptions(ctx, c.future.presentNames(ctx)))
}
