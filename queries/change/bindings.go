package change

import (
	"context"

	"leat/internal/feature"
	"leat/queries/authz"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqlcatalog"
	"leat/queries/sql/sqltable"
)

// A change must not silently make a name in a view refer to another column. Plain views prevent that by storing a
// sql.Binding for their names. Those created by release 0.6 have none, and get them when a change would affect their
// names. Materialized views never have them. For a view without bindings, a change that would redirect a name counts as
// breaking the view.

// checkMeaning returns an error if a name in the statement of v refers to another column in the plan next.
func checkMeaning(v *catalogue.Query, next *plan.Plan) error {
	if v.SQL == nil {
		return nil
	}
	before, after := sqltable.NewCatalog(v.SQL, false), sqltable.NewCatalog(next.SQLPins(), false)
	return sql.CheckMeaning(spec.SQLOf(v.Spec), nil, before.Options(), after.Options())
}

// checkFutureView returns an error if a plain view does not compile in the forecast, or if its names refer to other
// columns there.
func (c *cascade) checkFutureView(ctx context.Context, name string) error {
	if err := c.future.checkView(ctx, name); err != nil || name == c.change.Name {
		return err
	}
	d, err := c.future.tables.Declaration(ctx, name)
	if d == nil || d.Bindings != nil {
		return err
	}
	return sql.CheckMeaning(d.Select, d.ColumnNames(), c.compiler.tables.ViewOptions(ctx, c.compiler.currentNames(ctx)),
		c.future.tables.ViewOptions(ctx, c.future.currentNames(ctx)))
}

// bindOldViews stores bindings for the plain views that have none and that the last pass found broken. It reports
// whether it stored any, in which case the pass has to be repeated.
func (c *cascade) bindOldViews() (added bool, _ error) {
	if !c.compiler.version.Has(feature.ViewBindings) {
		return false, nil
	}
	ctx, tables := authz.Unrestricted(c.ctx), c.compiler.tables
	for _, name := range c.brokenViews {
		d, err := c.future.tables.Declaration(ctx, name)
		if err != nil {
			return false, err
		}
		if d == nil || d.Bindings != nil || name == c.change.Name {
			continue
		}
		d.Bindings, err = sql.ResolveNames(d.Select, d.ColumnNames(), tables.ViewOptions(ctx, c.compiler.currentNames(ctx)))
		if err != nil || d.Bindings == nil || sqlcatalog.IsTooLarge(d) { // the view remains an obstacle
			continue
		}
		if err := tables.Put(c.txn, d, true); err != nil {
			return false, err
		}
		added = true
	}
	return added, nil
}
