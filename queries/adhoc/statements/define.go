package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/queries/manage/change"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// define executes a statement that changes definitions. The right to read alone counts for nothing in these.
func (e *execution) define(ctx context.Context, command any) (tag string, _ error) {
	defer func(reading Guard) { e.Guard = reading }(e.Guard)
	e.Guard = e.definer
	ctx = Limited(ctx, e.Guard)
	switch c := command.(type) {
	case *sql.CreateTable:
		return "CREATE TABLE", e.createTable(ctx, c)
	case *sql.CreateView:
		if c.Materialized {
			return "CREATE MATERIALIZED VIEW", e.createQuery(ctx, c)
		}
		return "CREATE VIEW", e.createView(ctx, c)
	case *sql.AlterTable:
		return "ALTER TABLE", e.alterTable(ctx, c)
	case *sql.Drop:
		return "DROP " + string(c.Kind), e.drop(ctx, c)
	case *sql.CreateSchema:
		return "CREATE SCHEMA", e.createSchema(ctx, c)
	case *sql.DropSchema:
		return "DROP SCHEMA", e.dropSchemas(ctx, c)
	case *sql.CreateIndex:
		return "CREATE INDEX", e.createIndex(ctx, c)
	case *sql.DropIndex:
		e.ignore("DROP INDEX has no effect, because CREATE INDEX has none")
		return "DROP INDEX", e.Guard.Check(Read, "")
	}
	return "", fmt.Errorf("unknown command %T", command)
}

// redefine changes an object of a kind, and waits until the views that depend on it have switched.
func (e *execution) redefine(ctx context.Context, kind sql.ObjectKind, change change.Redefinition) error {
	change.FromNow = e.FromNow || e.Settings.AppliesFromNow()
	change.KeepDependents = e.converged != nil
	result, err := e.queries.Changes.Redefine(ctx, change)
	action := "create"
	if change.Replace || change.Spec != nil {
		action = result.Method.Action()
	}
	e.audit(action, object{kind, change.Name}, err)
	if err != nil && e.converged == nil {
		return asStatementError(err)
	} else if err != nil {
		return err
	}
	for _, name := range result.Rebuilt {
		if name != change.Name {
			e.audit(string(result.MethodOf(name)), object{sql.KindMaterializedView, name}, nil)
		}
	}
	e.warn(result.Warnings...)
	if e.converged != nil {
		*e.converged = result
		return nil
	}
	if others := slices.DeleteFunc(result.Rebuilt, func(n string) bool { return n == change.Name }); len(others) > 0 {
		e.notify("the change rebuilds " + listed(others))
	}
	err = e.awaitSwitch(ctx, result.Awaited)
	if err == nil {
		err = asStatementError(e.queries.Changes.Refusal(result.Awaited))
	}
	for _, name := range result.Awaited {
		e.warn(AudienceOf(e.Guard, e.queries).Texts(e.queries.Changes.ReplacementWarnings(name))...)
	}
	// A statement that has taken a name cannot be repeated to wait again.
	if change.Declare != nil && !change.Replace && hasState(err, sqlstate.QueryCanceled) {
		e.warn(sqlstate.As(err).Message)
		return nil
	}
	return err
}

// asStatementError makes the refusal of a loss an error of the statement, as it is for the loss of a dependent.
func asStatementError(err error) error {
	if fault.CodeOf(err) != loss.CodeRows {
		return err
	}
	message := strings.Replace(fault.As(err).Message, "; to do it anyway, use "+howto.AllowLoss, "", 1)
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "%s", message).
		WithHint("To do it anyway, use %s.", howto.AllowLoss)
}

// listed returns some names for a message, and the number of the others.
func listed(names []string) string {
	const most = 10
	shown := `"` + strings.Join(names[:min(len(names), most)], `", "`) + `"`
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", shown, len(names)-most)
	}
	return shown
}

// beforeTimeout returns a context that ends early enough for the statement to say what it has been waiting for.
func (e *execution) beforeTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, limited := ctx.Deadline()
	if !limited {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, deadline.Add(-min(time.Second, e.Timeout/10)))
}

// awaitSwitch waits until the rebuilds of some queries are complete, see change.Redefined.Awaited.
func (e *execution) awaitSwitch(ctx context.Context, names []string) (err error) {
	e.trees.Release()
	patience, cancel := e.beforeTimeout(ctx)
	defer cancel()
	for len(names) > 0 && err == nil && patience.Err() == nil {
		names, err = e.queries.Changes.AwaitSwitch(patience, names)
	}
	if err != nil || len(names) == 0 || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	return sqlstate.Errorf(sqlstate.QueryCanceled, "the change is stored, but the rebuild of %s has not finished within %v",
		listed(names), e.Timeout).WithHint(`It continues, and the view returns its old rows until then. Repeat the `+
		`statement to wait again; %s shows the progress.`, howto.ShowQuery.For(names[0]))
}

// createIndex only checks that the table exists.
func (e *execution) createIndex(ctx context.Context, c *sql.CreateIndex) error {
	table, err := e.locate(ctx, c.Object)
	if err = cmp.Or(e.Guard.Check(Read, ""), err); err != nil {
		return err
	}
	catalog := e.queries.SQL.Tables(ctx, true)
	if _, err := catalog.Table(table.Name); err != nil {
		return sqlstate.At(catalog.Advise(err), c.At)
	}
	e.ignore("CREATE INDEX has no effect: a condition on the key needs no index, and for other columns a materialized " +
		"view can group by them")
	return nil
}

// ignore is for a statement that is accepted without an effect.
func (e *execution) ignore(notice string) {
	e.notify(notice)
	e.changedNothing()
}
