package change

import (
	"context"

	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// A schema change must not silently make a column reference in a view resolve to a different column. To prevent that, a
// non-materialized view stores bindings (sql.Binding), which record the column that each reference resolves to.
//
// A view that was stored without bindings gets them lazily, when a schema change would
// redirect one of their references. Materialized views never have bindings. A change that would redirect a reference in
// a view without bindings is a breaking change.

// checkMeaning returns an error if a column reference in the SQL of version v would resolve to a different column in
// newPlan.
func checkMeaning(v *catalogue.Query, newPlan *plan.Plan) error {
	if v.SQL == nil {
		return nil
	}
	before, after := sqltable.NewCatalog(v.SQL, false), sqltable.NewCatalog(newPlan.SQLPins(), false)
	return sql.CheckMeaning(spec.SQLOf(v.Spec), nil, before.Options(), after.Options())
}

// checkFutureView returns an error if the named non-materialized view would not compile after the change, or if a name
// in it would then refer to a different column.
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

// bindOldViews tries to repair each view in c.brokenViews that has no bindings. It binds the view's column references
// to the columns that they resolve to before the change. It reports whether it stored any bindings. If so, the caller
// must check the dependent views and queries again.
func (c *cascade) bindOldViews() (added bool, _ error) {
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
		// Bindings cannot be stored for this view, so the schema change still breaks it.
		if err != nil || d.Bindings == nil || sqlcatalog.IsTooLarge(d) {
			continue
		}
		if err := tables.Put(c.txn, d, true); err != nil {
			return false, err
		}
		added = true
	}
	return added, nil
}
