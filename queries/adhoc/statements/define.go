package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
	"leat/queries"
	"leat/queries/adhoc/snapshot"
	"leat/queries/adhoc/tablewrite"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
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

// Converge executes a CREATE or a DROP. If the object of a CREATE exists, it gets that definition, and a dependent that
// cannot follow is an error. Converge does not wait for rebuilds. The warnings of its result are the notices.
func (x *Executor) Converge(ctx context.Context, r Request, s sql.Statement) (result queries.Redefined, err error) {
	var to collector
	err = x.doStatement(ctx, r, &s, &to, func(ctx context.Context, e *execution) error {
		e.converged = &result
		_, err := e.define(ctx, s.Command)
		return err
	})
	result.Warnings = to.current.Notices
	return result, err
}

// Over returns an executor for Converge that changes the definitions of another manager, which has other topics.
func (x *Executor) Over(m *queries.Manager, topics KnownTopics) *Executor {
	c := x.config
	c.Queries, c.Log = m, logOver{c.Log, topics}
	return New(c)
}

// KnownTopics are the topics of Executor.Over.
type KnownTopics interface {
	Topic(name string) (bus.Topic, bool)
	Partition(topic string, partition int32) (bus.Partition, error)
}

type logOver struct {
	tablewrite.Log
	topics KnownTopics
}

func (l logOver) Topic(name string) (bus.Topic, bool) { return l.topics.Topic(name) }

func (l logOver) Partition(topic string, p int32) (bus.Partition, error) {
	return l.topics.Partition(topic, p)
}

// redefine makes a change, and waits until the views that depend on it have switched.
func (e *execution) redefine(ctx context.Context, change queries.Redefinition) error {
	change.AllowLoss = e.AllowLoss || e.Settings.AllowsLoss()
	change.Lenient = change.Lenient && e.converged == nil
	result, err := e.queries.Redefine(ctx, change)
	if err != nil {
		return err
	}
	e.warn(result.Warnings...)
	if e.converged != nil {
		*e.converged = result
		return nil
	}
	if others := slices.DeleteFunc(result.Rebuilt, func(n string) bool { return n == change.Name }); len(others) > 0 {
		e.notify("the change rebuilds " + spec.QuotedList(others))
	}
	err = e.awaitSwitch(ctx, result.Awaited)
	if s := sqlstate.As(err); s != nil && change.Lenient {
		e.warn(s.Message)
		return nil
	}
	return err
}

// beforeTimeout returns a context that ends early enough for the statement to say what it has been waiting for.
func (e *execution) beforeTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, limited := ctx.Deadline()
	if !limited {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, deadline.Add(-min(time.Second, e.Timeout/10)))
}

// awaitSwitch waits until the rebuilds of some queries are complete, see queries.Redefined.Awaited.
func (e *execution) awaitSwitch(ctx context.Context, names []string) (err error) {
	e.leave()
	patience, cancel := e.beforeTimeout(ctx)
	defer cancel()
	for len(names) > 0 && err == nil && patience.Err() == nil {
		names, err = e.queries.AwaitSwitch(patience, names)
	}
	if err != nil || len(names) == 0 || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	return sqlstate.Errorf(sqlstate.QueryCanceled, "the change is stored, but the rebuild of %s has not finished within %v",
		spec.QuotedList(names), e.Timeout).WithHint(`It continues, and the view has its earlier rows until then. `+
		`Repeat the statement to wait again; "leat query show %s" has the progress.`, names[0])
}

// refresh executes REFRESH MATERIALIZED VIEW.
func (e *execution) refresh(ctx context.Context, c *sql.Refresh) error {
	e.changedNothing()
	o, err := e.existing(ctx, c.Object, sql.KindMaterializedView, "REFRESH")
	if err == nil {
		err = e.awaitSwitch(ctx, []string{o.name})
	}
	patience, cancel := e.beforeTimeout(ctx)
	defer cancel()
	for err == nil {
		var behind bool
		var notices snapshot.Notices
		if behind, err = e.isBehind(ctx, o.name, &notices); err != nil || !behind {
			e.notify(notices...)
			break
		}
		why := strings.Join(notices, "; ")
		if status, _ := e.queries.Get(ctx, o.name); status.State == "paused" || status.State == "failed" {
			return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "%s", why)
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-patience.Done():
			return cmp.Or(ctx.Err(), error(sqlstate.Errorf(sqlstate.QueryCanceled, "%s has not caught up within %v: %s", o,
				e.Timeout, why)))
		}
	}
	return err
}

// isBehind waits a short time for a materialized view, and reports whether it still lacks earlier writes.
func (e *execution) isBehind(ctx context.Context, name string, notices *snapshot.Notices) (bool, error) {
	d, err := e.queries.Resolve(ctx, sqltable.Request{Name: name, Kind: sqltable.Query})
	if err != nil {
		return false, err
	}
	tables := []snapshot.Table{{Definition: d}}
	patience := snapshot.Patience{Most: min(time.Second, e.Timeout/20)}
	if err := e.awaitSources(ctx, tables); err != nil {
		return false, err
	}
	moment, err := e.queries.Snapshots().Await(ctx, tables, patience, notices)
	if hasState(err, sqlstate.SerializationFailure) { // it has just been rebuilt
		return true, nil
	}
	return moment.IsBehind(), err
}

// createIndex only checks that the table exists.
func (e *execution) createIndex(ctx context.Context, c *sql.CreateIndex) error {
	table, err := e.locate(ctx, c.Object)
	if err = cmp.Or(e.Guard.Check(Read, ""), err); err != nil {
		return err
	}
	catalog := e.queries.Tables(ctx, true)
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
