package statements

import (
	"cmp"
	"context"
	"strings"
	"time"

	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// refresh executes REFRESH MATERIALIZED VIEW.
func (e *execution) refresh(ctx context.Context, c *sql.Refresh) error {
	e.changedNothing()
	o, err := e.existing(ctx, c.Object, sql.KindMaterializedView, "REFRESH")
	if err == nil { // the token has to cover the view before it learns anything about its rebuild
		_, err = e.queries.SQL.Resolve(ctx, sqltable.Request{Name: o.name, Kind: sqltable.Query})
	}
	if err == nil {
		err = e.awaitSwitch(ctx, e.queries.Changes.WithWriters(o.name))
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
		if status, _ := e.queries.Status.Get(ctx, o.name); status.State == "paused" || status.State == "failed" {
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
	d, err := e.queries.SQL.Resolve(ctx, sqltable.Request{Name: name, Kind: sqltable.Query})
	if err != nil {
		return false, err
	}
	tables := []snapshot.Table{{Definition: d}}
	patience := snapshot.Patience{Most: min(time.Second, e.Timeout/20)}
	if err := e.awaitSources(ctx, tables); err != nil {
		return false, err
	}
	moment, err := e.queries.Snapshots.Await(ctx, tables, patience, notices)
	if hasState(err, sqlstate.SerializationFailure) { // it has just been rebuilt
		return true, nil
	}
	return moment.IsBehind(), err
}
