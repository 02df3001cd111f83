package statements

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"leat/log/bus"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// Transaction holds the writes of several statements in memory, until Executor.Commit stores them all at once. Its
// statements read them on top of the committed rows. It takes no locks: the commit checks that others have not changed
// its rows, see commit.go. It belongs to one session, which has to call End.
type Transaction struct {
	// Repeatable makes all statements read at one moment, which the first that reads chooses.
	Repeatable bool
	// Memory counts the writes. It may be nil.
	Memory Budget

	moment snapshot.Kept
	missed atomic.Pointer[missedSources] // nil if there are none
	read   sync.Map                      // has the names of the tables, views and topics that statements have read

	// A cursor uses the fields below only before its first rows, for which the session waits.
	tables map[uint64]*tableWrites // by the ID of the topic; each has records
	steps  []step
}

// Budget is the memory for the writes of transactions. The error of Take has a SQLSTATE.
type Budget interface {
	Take(bytes int64) error
	Give(bytes int64)
}

// tableWrites has the uncommitted records of one topic.
type tableWrites struct {
	snapshot.Pending
	topic        bus.Topic
	expectations []expectation // at most one for each key
}

// step is a statement that has written rows. It has what is needed to undo that.
type step struct {
	table                 *tableWrites
	records, expectations int // how many the table had before
	bytes                 int64
}

const (
	// stepBytes is the memory for a step and its expectations' offsets, in a table with few partitions.
	stepBytes = 128
	// expectationBytes is the memory for an expectation.
	expectationBytes = 48
)

// Savepoint returns the argument for RollBackTo that keeps the writes so far. t may be nil.
func (t *Transaction) Savepoint() int {
	if t == nil {
		return 0
	}
	return len(t.steps)
}

// RollBackTo discards the writes since a savepoint, or all of them for 0. t may be nil.
func (t *Transaction) RollBackTo(savepoint int) {
	if t == nil {
		return
	}
	for _, s := range slices.Backward(t.steps[savepoint:]) {
		s.table.Truncate(s.records)
		s.table.expectations = slices.Delete(s.table.expectations, s.expectations, len(s.table.expectations))
		if s.records == 0 {
			delete(t.tables, s.table.topic.ID)
		}
		if t.Memory != nil {
			t.Memory.Give(s.bytes)
		}
	}
	t.steps = slices.Delete(t.steps, savepoint, len(t.steps))
}

// End discards the writes that are left, and releases the moment. The next statement chooses another one.
func (t *Transaction) End() {
	t.RollBackTo(0)
	t.missed.Store(nil)
	t.moment.Release()
	t.read.Clear()
}

// HasWrites reports whether a commit would store anything. t may be nil.
func (t *Transaction) HasWrites() bool { return t != nil && len(t.tables) > 0 }

// HasMoment reports whether a statement has chosen the moment. t may be nil.
func (t *Transaction) HasMoment() bool { return t != nil && t.moment.IsChosen() }

// changesReads reports whether statements see anything but the newest committed rows. t may be nil.
func (t *Transaction) changesReads() bool { return t != nil && (t.Repeatable || t.HasWrites()) }

// noteRead is called before a statement reads tables. t may be nil.
func (t *Transaction) noteRead(tables []snapshot.Table) {
	for i := 0; t != nil && i < len(tables); i++ {
		t.read.Store(tables[i].Name, true)
		t.read.Store(tables[i].Topic, true)
	}
}

// mayHaveCopied reports whether uncommitted writes may have values from a table, a view or a topic. t may be nil.
func (t *Transaction) mayHaveCopied(name string) bool {
	if !t.HasWrites() {
		return false
	}
	_, read := t.read.Load(name)
	return read
}

// pendingIn returns the uncommitted records of the transaction in a topic, or nil if there are none.
func (e *execution) pendingIn(name string) *snapshot.Pending {
	if !e.Transaction.HasWrites() {
		return nil
	}
	topic, _ := e.config.Log.Topic(name)
	if own := e.Transaction.tables[topic.ID]; own != nil {
		return &own.Pending
	}
	return nil
}

// keptMoment returns the moment at which the current statement reads, or nil if it reads the newest rows.
func (e *execution) keptMoment() *snapshot.Kept {
	if e.Transaction == nil || !e.Transaction.Repeatable || e.readsNewest {
		return nil
	}
	return &e.Transaction.moment
}

// momentFor is like keptMoment for a read of some tables. A write that reads none needs no moment, so it also works
// after the moment has expired.
func (e *execution) momentFor(tables []snapshot.Table) *snapshot.Kept {
	if e.writes && len(tables) == 0 {
		return nil
	}
	return e.keptMoment()
}

// chooseMoment gives the transaction its moment, for a statement that needs to read nothing.
func (e *execution) chooseMoment(ctx context.Context) error {
	kept := e.keptMoment()
	if kept == nil || kept.IsChosen() {
		return nil
	}
	moment, err := e.await(ctx, nil, new(snapshot.Notices))
	if err != nil {
		return err
	}
	defer moment.Close()
	return moment.Fix(ctx, kept)
}

// checkDrop refuses to delete stored rows that the transaction may have copied to another table. The deletion would
// take effect at once, and the copy only at the commit, so a rollback would lose both.
func (e *execution) checkDrop(ctx context.Context, objects []object, declared []*sqltable.Definition) error {
	t := e.Transaction
	if !t.HasWrites() {
		return nil
	}
	deleted := slices.DeleteFunc(slices.Clone(declared), func(d *sqltable.Definition) bool {
		return d.MadeTopic == 0 || !slices.Contains(objects, object{sql.KindTable, d.Name})
	})
	survives := func(topic uint64) bool {
		return !slices.ContainsFunc(deleted, func(d *sqltable.Definition) bool { return d.MadeTopic == topic })
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(t.tables)), survives) {
		return nil
	}
	for _, o := range objects {
		if o.kind == sql.KindMaterializedView && t.mayHaveCopied(o.name) {
			return errDropAfterRead(o.String())
		}
	}
	for _, d := range deleted {
		if !t.mayHaveCopied(d.Topic) {
			continue
		}
		if stored, err := e.hasRecords(ctx, d.Topic); err != nil {
			return err
		} else if stored {
			return errDropAfterRead(objectOf(d).String())
		}
	}
	return nil
}

func errDropAfterRead(what string) error {
	return sqlstate.Errorf(sqlstate.ActiveSQLTransaction,
		"cannot drop %s, because this transaction has read it and has uncommitted writes", what).
		WithHint("DROP takes effect at once, so a rollback could lose rows. Drop it after COMMIT.")
}

// noteDropped follows the drop of an object. It discards the writes to topics that have been deleted with it.
func (e *execution) noteDropped(name string) {
	t := e.Transaction
	if t == nil {
		return
	}
	t.moment.Forget(name)
	t.read.Delete(name)
	maps.DeleteFunc(t.tables, func(id uint64, own *tableWrites) bool {
		topic, _ := e.config.Log.Topic(own.topic.Name)
		return own.Table.Name == name && topic.ID != id
	})
}
