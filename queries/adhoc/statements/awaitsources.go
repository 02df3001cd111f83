package statements

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/internal/howto"
	"leat/internal/tick"
	"leat/log/bus"
	"leat/queries/results/snapshot"
	"leat/queries/source"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// Sources waits for sources, see source.Manager.
type Sources interface {
	Await(ctx context.Context, name string, topics []bus.Topic) error
	AwaitTable(ctx context.Context, topic string) error
}

// A commit in a database may change the columns of a table, or create one. So a statement has to be bound after it has
// waited, but only binding it shows what it has to wait for. It is therefore bound again after each wait.

// awaitsSources reports whether Request.AwaitSources applies. It is too late in a transaction that has its moment.
func (e *execution) awaitsSources() bool {
	return e.AwaitSources && e.config.Sources != nil && !e.keptMoment().IsChosen()
}

// awaitBound waits for the sources of the tables in a catalog. If binding has failed, it also waits for missing tables
// that a source is about to add. again is true if it has waited; the caller then has to bind the statement again.
func (e *execution) awaitBound(ctx context.Context, catalog *sqltable.Catalog, failed bool) (again bool, _ error) {
	defer e.analysis.waitedSince(e.analysis.now())
	var tables []snapshot.Table
	for _, d := range catalog.Found() {
		tables = append(tables, snapshot.Table{Definition: d})
	}
	before := len(e.current) + len(e.sought)
	err := e.awaitSources(ctx, tables)
	if err == nil && len(e.current)+len(e.sought) > before {
		e.awaitFollowers(ctx, tables)
	}
	if err == nil && failed {
		err = e.awaitNewTables(ctx, catalog.Absent())
	}
	return err == nil && len(e.current)+len(e.sought) > before, err
}

// awaitFollowers waits until the queries among some tables have followed the migrations of their sources, which may
// give them other columns. It waits only briefly, because a query may need an edit. Reading it then gives a notice.
func (e *execution) awaitFollowers(ctx context.Context, tables []snapshot.Table) {
	ctx, cancel := context.WithTimeout(ctx, e.patience())
	defer cancel()
	for _, t := range tables {
		for t.Writer != nil && e.queries.Changes.HasToFollow(ctx, t.Writer) {
			if tick.Sleep(ctx, 50*time.Millisecond) != nil {
				return
			}
		}
	}
}

// awaitViewSources precedes the binding of a view's definition. It leaves the errors of the SELECT to that binding.
func (e *execution) awaitViewSources(ctx context.Context, c *sql.CreateView) (err error) {
	for again := e.awaitsSources(); again; {
		catalog := e.queries.SQL.Tables(ctx, !c.Materialized)
		o := sql.Options{Catalog: catalog, Once: !c.Materialized, Now: e.now, Path: sql.PathOf(e.Settings)}
		if o.Once {
			o.System = e.systemCatalog(ctx)
		}
		_, failure := sql.Bind(c.Select, o)
		again, err = e.awaitBound(ctx, catalog, failure != nil)
	}
	return err
}

// sourcePatience ends a little before the statement's time, so that the error can say what was missing.
func (e *execution) sourcePatience(ctx context.Context) (context.Context, context.CancelFunc) {
	left := e.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	return context.WithTimeout(ctx, left-min(left/10, time.Second))
}

// awaitNewTables waits for those of some unknown tables that sources are about to add. It asks once for each name.
func (e *execution) awaitNewTables(ctx context.Context, names []string) error {
	ctx, cancel := e.sourcePatience(ctx)
	defer cancel()
	for _, name := range names {
		of, _, qualified := strings.Cut(name, ".")
		if !qualified || slices.Contains(e.sought, name) {
			continue
		}
		e.sought = append(e.sought, name)
		if err := e.config.Sources.AwaitTable(ctx, name); err != nil {
			return sourceError(ctx, of, err)
		}
	}
	return nil
}

// awaitSources waits for the sources of some tables. It waits once for each topic, however often a statement is bound.
func (e *execution) awaitSources(ctx context.Context, tables []snapshot.Table) error {
	if !e.awaitsSources() {
		return nil
	}
	bySource, err := e.sourcesToAwait(tables)
	if err != nil {
		return err
	}
	ctx, cancel := e.sourcePatience(ctx)
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(bySource)) {
		if err := e.config.Sources.Await(ctx, name, bySource[name]); err != nil {
			return sourceError(ctx, name, err)
		}
		for _, topic := range bySource[name] {
			e.current = append(e.current, topic.ID)
		}
	}
	return nil
}

// awaitMomentSources follows awaitSources in a transaction. The statement that chooses the moment also waits for the
// other sources that the client may read, because later statements cannot. It waits only briefly, and a source that it
// gives up on fails only the statements that read it.
func (e *execution) awaitMomentSources(ctx context.Context, tables []snapshot.Table) error {
	kept := e.keptMoment()
	if !e.AwaitSources || e.config.Sources == nil || kept == nil {
		return nil
	}
	if !kept.IsChosen() {
		e.Transaction.missed.Store(e.awaitOtherSources(ctx))
		return ctx.Err()
	}
	missed := e.Transaction.missed.Load()
	if missed == nil {
		return nil
	}
	bySource, err := e.sourcesToAwait(tables)
	for _, name := range slices.Sorted(maps.Keys(bySource)) {
		if why := (*missed)[name]; why != nil {
			return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"cannot wait for sources: when the transaction chose its moment, %v", why).
				WithHint(`Begin the transaction again; %s says more.`, howto.ShowSource.For(name))
		}
	}
	return err
}

// missedSources has, by name, the errors of the sources that had not caught up when a moment was chosen.
type missedSources map[string]error

// awaitOtherSources returns nil if all sources have caught up. It does not wait for the copies of tables, because a
// statement that reads an incomplete table is told so.
func (e *execution) awaitOtherSources(ctx context.Context) *missedSources {
	names := e.otherSources(ctx)
	ctx, cancel := context.WithTimeout(ctx, e.patience())
	defer cancel()
	errs := make([]error, len(names))
	var waits sync.WaitGroup
	for i, name := range names {
		waits.Go(func() { errs[i] = e.config.Sources.Await(ctx, name, nil) })
	}
	waits.Wait()
	missed := missedSources{}
	for i, err := range errs {
		if err != nil {
			missed[names[i]] = err
		}
	}
	if len(missed) == 0 {
		return nil
	}
	return &missed
}

// otherSources returns the sources that feed any table or view that the client may read. It leaves out those that the
// statement has already waited for.
func (e *execution) otherSources(ctx context.Context) (names []string) {
	var topics []bus.Topic
	for name, kind := range e.queries.Tables.TableKinds(ctx) {
		switch kind {
		case sqltable.Source, sqltable.Topic, sqltable.Declared:
			topic, _ := e.config.Log.Topic(name)
			topics = append(topics, topic)
		case sqltable.Query:
			read, _ := e.queries.Changes.SourceTopics(&spec.Writer{Name: name}) // a statement that reads it gets the error
			topics = append(topics, read...)
		}
	}
	awaited := map[string]bool{}
	for _, topic := range topics {
		if topic.Source() != "" {
			awaited[topic.Source()] = awaited[topic.Source()] || slices.Contains(e.current, topic.ID)
		}
	}
	maps.DeleteFunc(awaited, func(_ string, done bool) bool { return done })
	return slices.Sorted(maps.Keys(awaited))
}

// sourcesToAwait returns the topics of sources behind some tables, without those that the statement has waited for.
func (e *execution) sourcesToAwait(tables []snapshot.Table) (bySource map[string][]bus.Topic, _ error) {
	bySource = map[string][]bus.Topic{}
	add := func(topics ...bus.Topic) {
		for _, topic := range topics {
			if topic.Source() != "" && !slices.Contains(e.current, topic.ID) {
				bySource[topic.Source()] = append(bySource[topic.Source()], topic)
			}
		}
	}
	for _, t := range tables {
		if t.Writer == nil {
			topic, _ := e.config.Log.Topic(t.Topic)
			add(topic)
			continue
		}
		topics, err := e.queries.Changes.SourceTopics(t.Writer)
		if err != nil {
			return nil, err
		}
		add(topics...)
	}
	return bySource, nil
}

func sourceError(ctx context.Context, name string, err error) error {
	why, ok := errors.AsType[source.NotCurrentError](err)
	if !ok {
		return err
	}
	code, message := sqlstate.ObjectNotInPrerequisiteState, "cannot wait for sources"
	if ctx.Err() != nil {
		code, message = sqlstate.QueryCanceled, "canceling statement due to statement timeout"
	}
	return sqlstate.Errorf(code, "%s: %s", message, why).
		WithHint(`%s says more. Turn await_sources off to read the rows that have arrived.`, howto.ShowSource.For(name))
}
