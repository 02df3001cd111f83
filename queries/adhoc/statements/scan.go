package statements

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/logical"
	"leat/queries/sql/sqlstate"
)

// A scan avoids work in three ways. They may change the order of rows, as far as the statement leaves that open:
//
//   - It skips records whose times its filters reject.
//   - If it needs the first rows in the order of a time, it looks for them among the first times only.
//   - It reads only the present rows of a table with a key, which an index knows.

// tables returns the tables that a SELECT reads.
func (q bound) tables() []snapshot.Table {
	tables := make([]snapshot.Table, len(q.Uses))
	for i, use := range q.Uses {
		tables[i].Definition, tables[i].Starred = q.catalog.Definition(use.Table), q.HasStar
		tables[i].Versioned = slices.Contains(q.Uses, sql.Use{Table: use.Table, Versioned: true})
		if !tables[i].Versioned {
			tables[i].Needed = q.Equalities(use.Table)
		}
		if q.changed.has(tables[i]) {
			tables[i].Ends = q.changed.ends
		}
		if q.pending != nil {
			tables[i].Pending = q.pending(tables[i].Topic)
		}
		tables[i].Keys = q.keys
	}
	return tables
}

// scan gives out the rows of a SELECT that needs a plan.
func (e *execution) scan(ctx context.Context, q bound, out *output, notices *snapshot.Notices) error {
	// With as_of, the records that a statement does not need still decide which others are late.
	if e.config.ReadsAll || slices.ContainsFunc(q.Uses, func(u sql.Use) bool { return u.Versioned }) {
		return e.scanTables(ctx, q, q.tables(), out, notices)
	}
	if indexed, tables := q.overIndexes(); tables != nil {
		err := e.scanTables(ctx, indexed, indexed.withTimes(tables), out, notices)
		if !errors.Is(err, snapshot.ErrNotIndexed) {
			return err
		}
	}
	return e.scanTables(ctx, q, q.withTimes(q.tables()), out, notices)
}

// overIndexes binds a SELECT again, so that it reads the tables with keys as lists of their present rows. tables is nil
// if there is no such table, or if the result of an aggregate function might change.
func (q bound) overIndexes() (_ bound, tables []snapshot.Table) {
	var keyed []*sqltable.Definition
	all := q.tables()
	for _, t := range all {
		sharesTopic := func(other snapshot.Table) bool { return other.Definition != t.Definition && other.Topic == t.Topic }
		if t.MayBeIndexed() && !slices.ContainsFunc(all, sharesTopic) {
			keyed = append(keyed, t.Definition)
		}
	}
	if keyed == nil || q.AggregatesInOrder() {
		return q, nil
	}
	catalog, present := q.catalog.WithoutChanges(keyed)
	again, err := q.BindWith(catalog)
	if err != nil { // the first plan answers
		return q, nil
	}
	q.Query, q.catalog = again, catalog
	tables = q.tables()
	for i := range tables {
		tables[i].Present = slices.Contains(present, tables[i].Definition)
	}
	return q, tables
}

// withTimes sets the Times of the tables of a SELECT.
func (q bound) withTimes(tables []snapshot.Table) []snapshot.Table {
	for i := range tables {
		for _, column := range tables[i].TimeColumns() {
			if times := q.NeededTimes(q.Uses[i].Table, column); times != logical.AllTimes() {
				tables[i].Times = &snapshot.Times{Column: column, TimeRange: times}
				break
			}
		}
	}
	l := q.Leading()
	if l != nil && len(tables) == 1 && tables[0].Times == nil && slices.Contains(tables[0].TimeColumns(), l.Column) {
		tables[0].Times = &snapshot.Times{Column: l.Column, TimeRange: logical.AllTimes(), Nulls: true}
	}
	return tables
}

// scanTables compiles a SELECT, and runs it over its tables.
func (e *execution) scanTables(
	ctx context.Context, q bound, tables []snapshot.Table, out *output, notices *snapshot.Notices,
) error {
	plan, err := e.queries.SQL.CompileSQL(ctx, q.catalog, q.Query)
	// The plan reads the present versions of queries, which have to be those that the statement has been bound to.
	if err := cmp.Or(e.queries.Snapshots.CheckVersions(tables), sqltable.ErrorOf(err)); err != nil {
		return err
	}
	run := snapshot.Run{
		Plan: plan, Tables: tables, Moment: q.moment, MemoryBytes: e.config.Limits.MemoryBytes, Row: out.addJSON,
		TakesFields: q.takesFields,
	}
	// A statement can get wider columns only before its first row. With a limit, it may end before the record.
	run.FailsFirst = q.takesFields != nil && q.Limit < 0 &&
		slices.ContainsFunc(q.catalog.Found(), (*sqltable.Definition).NeedsSample)
	if l := q.Leading(); l != nil && len(tables) == 1 && tables[0].Times != nil && tables[0].Times.Column == l.Column {
		if found, err := e.scanLeading(ctx, run, l, out, notices); found || err != nil {
			return err
		}
	}
	return e.runPlan(ctx, run, notices)
}

// scanLeading looks for the first rows of a table among ever more of its first times. If it does not find them all, it
// leaves out empty.
func (e *execution) scanLeading(
	ctx context.Context, run snapshot.Run, l *logical.Leading, out *output, notices *snapshot.Notices,
) (found bool, _ error) {
	ranges, err := e.queries.Snapshots.LeadingRanges(ctx, run, l)
	if err != nil {
		return false, err
	}
	table := run.Tables[0]
	nulls := table.Times.Nulls && l.NullsFirst
	for _, times := range ranges {
		table.Times = &snapshot.Times{Column: l.Column, TimeRange: times, Nulls: nulls}
		run.Tables = []snapshot.Table{table}
		earlier := len(*notices)
		err := e.runPlan(ctx, run, notices)
		if err == nil && out.hasFirstRows(ctx, l.Limit, times) {
			return true, nil
		}
		out.forgetSorted()
		*notices = (*notices)[:earlier] // the next attempt counts again
		if ctx.Err() != nil || hasState(err, sqlstate.SerializationFailure) {
			return false, err
		}
		if err != nil { // it may come from a row that is not among the first ones of the whole table
			break
		}
	}
	return false, nil
}
