package statements

import (
	"context"
	"errors"

	"leat/codecs"
	"leat/log"
	"leat/queries/adhoc/internal/tablewrite"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
)

// When a transaction first writes a key, it notes what it expects of the committed row with that key. The commit
// stores the records under the condition that all expectations hold, so the first of two transactions to commit wins.

// expectation is what must hold for the key of a pending record.
type expectation struct {
	// basis has offsets of the partitions, before which the statement has seen all records. The row must not have been
	// written since. If basis is nil, the key must have no row.
	basis   []log.Offset
	record  int32 // the index of the pending record
	existed bool  // the statement has seen a row, which must not have been deleted either
}

// writePending runs the statement, and adds its records to the transaction.
func (w *writer) writePending(ctx context.Context) error {
	t := w.Transaction
	own := t.tables[w.topic.ID]
	if own == nil {
		own = &tableWrites{topic: w.topic}
	} else if !snapshot.KeyedAlike(own.Table, w.declared) {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot change %q, because this transaction has written to "+
			"its topic with another primary key", w.table.Name).WithHint("Commit the earlier writes first.")
	}
	if err := w.Compute(ctx, w.writer.Draft(w.topic)); err != nil || w.count == 0 {
		return err
	}
	if err := w.chooseBasis(ctx); err != nil {
		return err
	}
	s := step{table: own, records: own.Len(), expectations: len(own.expectations)}
	s.bytes = int64(stepBytes + 8*len(w.basis))
	for r := range w.records.Records() {
		size := len(r.Key) + len(r.Value) // it counts twice, because the commit makes a copy
		s.bytes += int64(snapshot.PendingRecordBytes + expectationBytes + 2*size)
	}
	if t.Memory != nil {
		if err := t.Memory.Take(s.bytes); err != nil {
			return err
		}
	}
	if t.tables == nil {
		t.tables = map[uint64]*tableWrites{}
	}
	t.tables[w.topic.ID], t.steps = own, append(t.steps, s)
	if own.Table == nil {
		own.Table = w.declared
	}
	err := w.addPending(own)
	if err == nil {
		err = w.checkEarly(ctx, own, own.expectations[s.expectations:])
	}
	if err != nil {
		t.RollBackTo(len(t.steps) - 1)
	}
	return err
}

// noteBasis is called with the moment of each read of the statement's table. The first one is the oldest.
func (w *writer) noteBasis(ctx context.Context, m *snapshot.Moment) (err error) {
	if w.basis == nil {
		w.basis, err = m.Ends(ctx, w.topic)
	}
	return err
}

// chooseBasis sets the basis of a statement that has not read its table. In a transaction with a moment, even an
// upsert must not overwrite a change that it cannot see. TRUNCATE deletes rows however they have changed.
func (w *writer) chooseBasis(ctx context.Context) error {
	if w.truncates {
		w.basis = nil
	}
	if w.basis != nil || w.inserts || w.table.Key == nil || !w.keptMoment().IsChosen() {
		return nil
	}
	return w.noteKeptBasis(ctx)
}

// noteKeptBasis makes the moment of the transaction the basis. It chooses the moment if necessary.
func (w *writer) noteKeptBasis(ctx context.Context) error {
	moment, err := w.await(ctx, []snapshot.Table{{Definition: w.declared}}, new(snapshot.Notices))
	if err != nil {
		return err
	}
	defer moment.Close()
	if err := moment.Fix(ctx, w.keptMoment()); err != nil {
		return err
	}
	return w.noteBasis(ctx, &moment)
}

// addPending adds the records of the statement and their expectations.
func (w *writer) addPending(own *tableWrites) error {
	for r := range w.records.Records() {
		partition := int32(0)
		if r.Key != nil {
			partition = w.config.Log.KeyPartition(r.Key, w.topic.KeyHash, w.topic.Partitions)
		}
		earlier, written := own.Row(r.Key)
		switch isNew := w.inserts && !w.seen[string(r.Key)]; {
		case w.table.Key == nil:
		case isNew && earlier != "":
			return errDuplicateKey(w.declared, r.Value)
		case written:
		case isNew:
			own.expectations = append(own.expectations, expectation{record: int32(own.Len())})
		case w.basis != nil:
			own.expectations = append(own.expectations, expectation{w.basis, int32(own.Len()), w.seen[string(r.Key)]})
		}
		own.Add(partition, r.Key, r.Value)
	}
	return nil
}

// checkEarly lets a statement fail if the commit would, as it does in Postgres. Without a moment, the statement has
// just read the newest rows, so only its new keys are in doubt.
func (w *writer) checkEarly(ctx context.Context, own *tableWrites, list []expectation) error {
	if len(list) == 0 || !w.inserts && !w.Transaction.Repeatable {
		return nil
	}
	if err := w.awaitTable(ctx); err != nil {
		return err
	}
	return own.check(ctx, w.queries.Snapshots, list, nil)
}

// conflictError wraps an error of an expectation that would otherwise make the writer try again.
type conflictError struct{ error }

// check returns an error unless some expectations hold. ends is snapshot.Table.Ends.
func (own *tableWrites) check(
	ctx context.Context, reader *snapshot.Reader, list []expectation, ends map[int32]log.Offset,
) error {
	found, err := reader.FindRows(ctx, snapshot.Table{Definition: own.Table, Ends: ends}, func(yield func([]byte) bool) {
		for _, x := range list {
			if key, _ := own.Record(int(x.record)); !yield(key) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	rows := make(map[string]*snapshot.StoredRow, len(found))
	for i := range found {
		rows[found[i].Key] = &found[i]
	}
	for _, x := range list {
		key, value := own.Record(int(x.record))
		change := "update"
		switch row := rows[string(key)]; {
		case row == nil && !x.existed:
			continue
		case row == nil:
			change = "delete"
		case x.basis == nil:
			return errDuplicateKey(own.Table, value)
		case isBefore(*row, x.basis):
			continue
		}
		return conflictError{errConcurrent(change, string(key), own.Table)}
	}
	return nil
}

func isBefore(row snapshot.StoredRow, basis []log.Offset) bool {
	return int(row.Partition) < len(basis) && row.Offset < basis[row.Partition]
}

func errConcurrent(change, key string, table *sqltable.Definition) error {
	return sqlstate.Errorf(sqlstate.SerializationFailure,
		"could not serialize access due to concurrent %s of the row %s in %q", change, shownKey(key), table.Name).
		WithHint("Nothing of the transaction is stored. Begin it again.")
}

// withoutWrapper returns the error within a conflictError, or else err.
func withoutWrapper(err error) error {
	if conflict, ok := errors.AsType[conflictError](err); ok {
		return conflict.error
	}
	return err
}

// Commit stores the writes of r.Transaction, all or none. After an error none are stored, unless its SQLSTATE is
// sqlstate.StatementCompletionUnknown. In any case the transaction has no writes afterwards.
func (x *Executor) Commit(ctx context.Context, r Request) error {
	t := r.Transaction
	defer t.RollBackTo(0)
	if !t.HasWrites() {
		return nil
	}
	return x.do(ctx, r, nil, func(ctx context.Context, e *execution) error {
		if err := e.beginStatement(ctx, "COMMIT"); err != nil {
			return err
		}
		return e.commit(ctx)
	})
}

// commit stores the writes of the transaction, which must have some.
func (e *execution) commit(ctx context.Context) error {
	var parts []tablewrite.Part
	for _, own := range e.Transaction.tables {
		if err := e.checkDeclaration(ctx, own); err != nil {
			return err
		}
		parts = append(parts, tablewrite.Part{Topic: own.topic, Statement: committing{own, e.queries.Snapshots}})
	}
	return withoutWrapper(e.writer.WriteAll(ctx, parts))
}

// checkDeclaration returns an error if a table has been altered since the transaction first wrote to it, so that its
// pending records no longer fit.
func (e *execution) checkDeclaration(ctx context.Context, own *tableWrites) error {
	now, err := e.queries.SQL.Resolve(Limited(ctx, nil), sqltable.Request{Name: own.Table.Name})
	if err != nil && !hasState(err, sqlstate.UndefinedTable) {
		return err
	}
	if err != nil || now.Kind != sqltable.Declared || now.Topic != own.topic.Name {
		return nil // the records are still valid for their topic
	}
	fits := snapshot.KeyedAlike(own.Table, now)
	if fits && (own.Table.Stricter(now) != nil || own.Table.Option("format") != now.Option("format")) {
		var cells codecs.Columns
		decoder := now.Decoder(now.StoredPaths())
		for i := 0; i < own.Len() && fits; i++ {
			key, value := own.Record(i)
			if newest, keyed := own.Row(key); value != nil && (!keyed || newest == string(value)) {
				fits = len(decoder.Decode([][]byte{value}, &cells)) == 0
			}
		}
	}
	if fits {
		return nil
	}
	return sqlstate.Errorf(sqlstate.SerializationFailure, "table %q has been altered, so that the rows of the "+
		"transaction no longer fit", now.Name).WithHint("Nothing of the transaction is stored. Begin it again.")
}

// committing is the tablewrite.Statement that stores the writes to one table. The transaction's memory covers its copy
// of the records.
type committing struct {
	*tableWrites
	reader *snapshot.Reader
}

func (c committing) Compute(_ context.Context, a *tablewrite.Attempt) error {
	for i := range c.Len() {
		a.Put(c.Record(i)) // a record without a value is a deletion, and keeps its place among the others
	}
	if len(c.expectations) > 0 {
		a.Require(func(ctx context.Context, ends map[int32]log.Offset) error {
			return c.check(ctx, c.reader, c.expectations, ends)
		})
	}
	return nil
}

func (c committing) IsCheap() bool { return c.Len() <= cheapRecords }

// cheapRecords is the number of records that take about as long to check as a raft commit.
const cheapRecords = 1000

func (c committing) RowKeys() func(*log.Record) []byte { return snapshot.RowKeys(c.Table) }
