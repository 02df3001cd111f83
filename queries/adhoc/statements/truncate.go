package statements

import (
	"context"
	"slices"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/node/workload"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// truncate executes TRUNCATE. It checks all names first, and then empties the tables. If they all have keys, it does
// so atomically.
func (e *execution) truncate(ctx context.Context, c *sql.Truncate) (err error) {
	names, tables := slices.Clone(c.Tables), make([]*sqltable.Definition, len(c.Tables))
	for i, name := range c.Tables {
		if names[i], err = e.locate(ctx, name); err == nil {
			tables[i], err = e.truncatable(ctx, names[i].Name)
		}
		if err != nil {
			return sqlstate.At(err, name.At)
		}
	}
	e.readsNewest = true
	keyless := slices.ContainsFunc(tables, func(d *sqltable.Definition) bool { return d.Key == nil })
	if e.Transaction != nil || len(tables) == 1 || keyless {
		return e.empty(ctx, names, tables)
	}
	memory := &statementBudget{account: e.task.NewAccount()}
	e.Transaction = &Transaction{Memory: memory}
	defer func() {
		e.Transaction = nil
		memory.account.Release()
	}()
	if err := e.empty(ctx, names, tables); err != nil || !e.Transaction.HasWrites() {
		return err
	}
	return e.commit(ctx)
}

// statementBudget is the Budget of a transaction that lasts for one statement.
type statementBudget struct {
	account *workload.Account
	bytes   int64
}

func (b *statementBudget) Take(bytes int64) error {
	b.bytes += bytes
	return b.account.Set(b.bytes)
}

func (b *statementBudget) Give(bytes int64) { b.bytes -= bytes }

// empty empties the tables one after the other.
func (e *execution) empty(ctx context.Context, names []sql.Object, tables []*sqltable.Definition) (err error) {
	for i, o := range names {
		if tables[i].Key != nil {
			_, err = e.write(ctx, "DELETE", o, func(w *writer) error {
				w.truncates = true
				return w.delete(ctx, sql.DeleteAll(o))
			})
		} else {
			err = e.erase(ctx, tables[i])
		}
		if err != nil {
			return sqlstate.At(err, o.At)
		}
	}
	return nil
}

// truncatable finds a table that the client may empty.
func (e *execution) truncatable(ctx context.Context, name sql.Name) (*sqltable.Definition, error) {
	table, err := e.writable(ctx, name)
	switch {
	case err != nil || table.Key != nil:
		return table, err
	case e.Transaction != nil:
		return nil, sqlstate.Errorf(sqlstate.ActiveSQLTransaction, "TRUNCATE of %q cannot run inside a transaction block, "+
			"because the table has no primary key", table.Name).
			WithHint("It deletes records at once, which ROLLBACK could not undo. Send it alone, with autocommit.")
	case table.Options["filter"] != nil:
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "TRUNCATE would also delete the records that the filter "+
			"of %q leaves out", table.Name).WithHint(`To delete all records, truncate a table without a filter.`)
	}
	return table, e.administer(table.Name, table.Topic)
}

// erase deletes the records of a table without a key, and rebuilds the queries that read its topic.
func (e *execution) erase(ctx context.Context, table *sqltable.Definition) error {
	partitions, err := e.partitionsOf(ctx, table.Topic)
	if err != nil || !slices.ContainsFunc(partitions, func(p bus.Partition) bool { return p.End() > 0 }) {
		return err
	}
	for _, p := range partitions {
		if p.Delayed > 0 {
			return sqlstate.Errorf(sqlstate.LockNotAvailable, "nothing was deleted, because an open transaction holds back "+
				"records of %q", table.Name).
				WithHint("Repeat the statement when the transaction has ended; %s shows it.", howto.ListTransactions)
		}
	}
	erase := func() (err error) {
		for i := 0; i < len(partitions) && err == nil; i++ {
			_, _, err = e.config.Records.DeleteBefore(ctx, table.Topic, int32(i), partitions[i].Next)
		}
		return err
	}
	return e.redefine(Limited(ctx, e.definer), sql.KindTable,
		change.Redefinition{Name: table.Name, Topic: table.Topic, Erase: erase})
}
