package statements

import (
	"context"
	"errors"
	"math/bits"
	"strconv"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/tick"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// keptPlan is a SELECT by key that has been bound and compiled for any values of its parameters, because that takes
// several times as long as the lookup. It holds while the settings are the same and its names mean the same tables.
type keptPlan struct {
	bound
	settings *settings.Values
	params   []*scalar.Expr // of the current execution
	columns  []Column
	table    [1]snapshot.Table
	keys     map[int]dataflow.Expr // by column
	project  *projection
	out      *output
	named    bool // the statement has the exact name of the table, and no other

	// These are from the last time that the names were resolved. changed is nil unless only the catalogue decides them.
	guard   Guard
	changed <-chan struct{}
}

// keepPlan returns nil unless a statement filters one table, and fixes each column of its key.
func (e *execution) keepPlan(ctx context.Context, s *sql.Select) *keptPlan {
	k, values := &keptPlan{settings: e.Settings, keys: map[int]dataflow.Expr{}}, e.Params
	defer func() { e.Params, e.keeping = values, false }()
	e.Params, e.keeping = make([]*scalar.Expr, len(values)), true
	for i, p := range values {
		e.Params[i] = scalar.Parameter(&k.params, i, p.Type)
	}
	var err error
	if k.bound, err = e.bindAnswer(ctx, s); err != nil { // as with LIMIT $1, the plan depends on a value
		return nil
	}
	simple := k.Simple()
	if simple == nil || simple.Table == nil || k.Momentary || k.Order != nil || k.Limit == 0 {
		return nil
	}
	table := snapshot.Table{Definition: k.catalog.Definition(simple.Table), Needed: map[int][]codecs.Value{}}
	if table.Definition == nil {
		return nil
	}
	fixed := k.FixedColumns()
	for _, column := range simple.Table.Key {
		if fixed[column] == nil {
			return nil
		}
		k.keys[column], table.Needed[column] = scalar.Compile(fixed[column], nil).Value(), make([]codecs.Value, 1)
	}
	if len(k.keys) == 0 && (table.Writer == nil || !table.Writer.OneRow) {
		return nil
	}
	k.columns, k.table[0], k.named = k.bound.columns(), table, k.catalog.HasOnly(table.Name)
	k.project, k.out = newProjection(ctx, simple), newOutput(k.Query, nil, heldRows{})
	return k
}

// answerByKeptPlan returns no tag and no error if the statement has to be executed in the usual way.
func (e *execution) answerByKeptPlan(ctx context.Context, p *Prepared) (tag string, _ error) {
	s, ok := p.Command.(*sql.Select)
	if !ok || e.Transaction.changesReads() || e.AwaitSources { // the wait for sources is part of binding
		return "", nil
	}
	// Most statements run once or cannot be kept, so it is tried at the second run, the fourth, the eighth and so on.
	k := p.kept.Swap(nil)
	if k != nil && !k.holds(ctx, e) {
		k = nil
		p.runs.Store(1)
		p.shards.Store(0)
	}
	if runs := p.runs.Add(1); k == nil && runs > 1 && bits.OnesCount64(uint64(runs)) == 1 {
		k = e.keepPlan(ctx, s)
	}
	if k == nil {
		return "", nil
	}
	defer p.kept.Store(k)
	k.params, k.out.take, k.out.count = e.Params, e.to.Row, 0
	defer k.release()
	defer p.noteShards(ctx)
	return k.answer(ctx, e)
}

// holds also checks that the client may still read the tables.
func (k *keptPlan) holds(ctx context.Context, e *execution) bool {
	if k.settings != e.Settings {
		return false
	}
	table := k.table[0]
	if !tick.IsClosed(k.changed) {
		if _, hidden := e.config.Log.Topic(table.Name); k.changed != nil && k.guard == e.Guard && !hidden {
			return true
		}
	}
	// The columns of a query with SQL depend on no sample. Only a topic with its name could take its place unnoticed.
	if k.named && table.Kind == sqltable.Query && table.Writer.HasSQL {
		k.guard, k.changed = e.Guard, e.queries.Snapshots.CatalogueChanged()
	}
	return k.catalog.HoldsIn(e.queries.SQL.Tables(ctx, true))
}

// release lets go of the values of an execution, which may be large.
func (k *keptPlan) release() {
	k.params, k.out.take = nil, nil
	for _, values := range k.table[0].Needed {
		clear(values)
	}
}

func (k *keptPlan) answer(ctx context.Context, e *execution) (tag string, err error) {
	table, batch := k.table[0], &k.project.batch
	if table.Kind == sqltable.Namespace && e.Guard.Check(ReadKeys, table.Name) != nil {
		return "", nil
	}
	batch.StopAt(ctx.Done())
	batch.BeginRow()
	for column, key := range k.keys {
		if table.Needed[column][0], err = key.Eval(batch, 0); err != nil {
			return "", nil
		}
	}
	var notices snapshot.Notices
	if _, err := e.await(ctx, k.table[:], &notices); hasState(err, sqlstate.SerializationFailure) {
		return "", nil // the view has just been rebuilt
	} else if err != nil {
		return "", err
	}
	rows, found, err := e.queries.Snapshots.Lookup(ctx, table, nil)
	if err != nil || !found || len(rows.Bytes) > maxKeptRowBytes {
		return "", nil
	}
	if err := e.to.Columns(k.columns); err != nil {
		return "", err
	}
	if rows.Count == 0 {
		e.explainEmptyViews(ctx, k.table[:], &notices)
	}
	e.notify(k.Warnings...)
	e.notify(notices...)
	if err := k.project.addRecords(table.Definition, rows, k.out); err != nil && !errors.Is(err, errEnough) {
		return "", err
	}
	return "SELECT " + strconv.FormatInt(k.out.count, 10), nil
}

// maxKeptRowBytes limits the rows of a kept plan, because its decoder holds on to the last one.
const maxKeptRowBytes = 8 << 10
