package postgres

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/sink"
)

// tableRound is one attempt to write the rows from the position up to the end of a round in one transaction. It has one
// batch of them in memory at a time.
type tableRound struct {
	table  *tableWriter
	sweep  *tableSweep // nil if there is none
	at, to log.Offset  // the rows that are left
	limit  int         // the most rows of the next batch
	// adapted means that the table has been changed for all rows of the round, as far as that is possible.
	adapted bool
	// migrates means that the transaction locks the table and makes all changes itself, see migration.
	migrates bool
	cleared  bool // see tableWriter.migrate
	held     []refusedRow
	reports  reports
}

// errUnadapted ends the transaction of a round in which a later batch needs a change of the table. Changing it in that
// transaction would lock out all readers until the end of the round.
var errUnadapted = errors.New("the table has to be changed")

func (t *tableWriter) WriteRound(ctx context.Context, to log.Offset, logs *sink.Sweep) (deleted int64, err error) {
	diverged := t.Saved.Diverged
	migrates, err := t.needsMigration(ctx, logs != nil)
	if err != nil {
		return 0, t.retryable(err)
	}
	var planned *tableSweep
	if logs != nil {
		if planned, err = t.planSweep(ctx, logs); err != nil {
			return 0, err
		}
	}
	t.limit = min(sink.BatchRows, t.limit+t.limit/8+1)
	for repeats, adapted := 0, false; ; {
		r := &tableRound{table: t, at: t.at, to: to, limit: t.limit, adapted: adapted, migrates: migrates, held: t.refused}
		if planned != nil {
			r.sweep = new(*planned)
		}
		described := t.shape != nil
		first, err := r.prepare(ctx)
		if err == nil && t.Saved.Diverged && !diverged {
			return 0, sink.ErrDiverged
		}
		if err == nil {
			err = inTransaction(ctx, t.pool, func(tx *transaction) error { return r.write(ctx, tx, first) })
		}
		if err != nil && migrates { // the changes of the table have been rolled back
			t.shape = nil
		}
		switch {
		case err == nil:
			return r.finish(ctx)
		case errors.Is(err, errUnadapted):
			adapted = true
		case sqlState(err) == queryCanceled && min(log.Offset(t.limit), to-t.at) > 1: // statement_timeout
			t.limit = int(min(log.Offset(t.limit), to-t.at)+3) / 4
		case repeats < maxRepeats && wasAltered(err, described):
			t.shape, repeats = nil, repeats+1
		case fault.CodeOf(err) == sink.CodeRefused:
			return 0, cmp.Or(t.Rest(ctx), err)
		default:
			return 0, t.retryable(err)
		}
	}
}

// prepare makes the changes of the table that have to precede the transaction, and returns the first batch; nil if
// there are no rows.
func (r *tableRound) prepare(ctx context.Context) (first *tableBatch, err error) {
	t := r.table
	if r.migrates {
		return r.read()
	}
	for at := r.at; r.adapted && at < r.to; {
		rows, err := t.readRows(at, r.to, sink.BatchRows)
		if err != nil {
			return nil, err
		}
		b := t.newBatch(nil, rows)
		if _, err := t.prepare(ctx, b.rows); err != nil {
			return nil, err
		}
		at = b.end
	}
	if first, err = r.read(); first != nil {
		first.tableLayout, err = t.prepare(ctx, first.rows)
	}
	return first, err
}

// read returns the next batch, without its layout; nil at the end of the round.
func (r *tableRound) read() (*tableBatch, error) {
	if r.at >= r.to {
		return nil, nil
	}
	rows, err := r.table.readRows(r.at, r.to, r.limit)
	if err != nil {
		return nil, err
	}
	return r.table.newBatch(r.held, rows), nil
}

// write is the transaction.
func (r *tableRound) write(ctx context.Context, tx *transaction, b *tableBatch) (err error) {
	t := r.table
	if err := t.lockPosition(ctx, tx); err != nil {
		return err
	}
	if err := r.begin(ctx, tx, b); err != nil {
		return err
	}
	for b != nil {
		if err := r.writeBatch(ctx, tx, b); err != nil {
			return err
		}
		if b, err = r.read(); b != nil {
			err = r.layOut(ctx, tx, b)
		}
		if err != nil {
			return err
		}
	}
	if err := r.endSweep(ctx, tx); err != nil {
		return err
	}
	if r.at == t.at {
		return nil
	}
	if err := t.shape.confirm(ctx, tx, t.table); err != nil { // see transact
		return err
	}
	return t.movePosition(ctx, tx, r.at, r.reports.with(r.held))
}

// begin does what precedes the first batch, which may be nil.
func (r *tableRound) begin(ctx context.Context, tx *transaction, first *tableBatch) (err error) {
	t := r.table
	if r.migrates {
		err = lockTable(ctx, tx, t.table.Sanitize(), true)
	}
	if err == nil && r.sweep != nil { // first, because stale rows may have unique values that the new ones need
		err = r.sweep.begin(ctx, tx)
	}
	if err != nil || !r.migrates {
		return err
	}
	if r.cleared, err = t.migrate(ctx, tx, r.sweep != nil); err != nil || first == nil {
		return err
	}
	return r.layOut(ctx, tx, first)
}

// endSweep completes the sweep, if there is one.
func (r *tableRound) endSweep(ctx context.Context, tx *transaction) error {
	if r.sweep == nil {
		return nil
	}
	if r.migrates {
		r.sweep.shape = r.table.shape
	}
	if err := r.sweep.end(ctx); err != nil || !r.cleared {
		return err
	}
	return r.table.checkCleared(ctx, tx, r.sweep.live)
}

// layOut converts the rows of a batch for the table as it is. In a migration it first changes the table for them.
func (r *tableRound) layOut(ctx context.Context, tx *transaction, b *tableBatch) (err error) {
	t := r.table
	b.tableLayout = t.layOut(b.rows)
	b.bind(t.shape)
	if !b.needsChange(b.rows) {
		return t.convert(ctx, b.tableLayout, b.rows)
	}
	if err = t.loadTypes(ctx); err != nil {
		return err
	}
	if r.migrates {
		err = t.alter(ctx, tx, b.tableLayout, b.rows, func(tx *transaction) (err error) {
			if t.shape, err = describe(ctx, tx, t.table); err == nil {
				b.bind(t.shape)
			}
			return err
		})
		if err != nil {
			return err
		}
		return t.convert(ctx, b.tableLayout, b.rows)
	}
	changes, err := t.changes(b.tableLayout, b.rows)
	if !r.adapted && (err != nil || len(changes) > 0) {
		return errUnadapted
	}
	if err != nil {
		return err
	}
	for _, c := range changes {
		if c.misfit == nil {
			return errAltered
		}
		c.refuseMisfits(b.rows, c.statement)
	}
	return t.convert(ctx, b.tableLayout, b.rows)
}

func (r *tableRound) writeBatch(ctx context.Context, tx *transaction, b *tableBatch) error {
	t, read := r.table, b.end
	b.tx, b.holds = tx, true // even if a refused row stops the query, a row may wait for the rest of its round
	if err := b.write(ctx, r.to); err != nil {
		return err
	}
	refused, err := t.checkRefused(b, false)
	if err != nil {
		return err
	}
	if err := t.noteWritten(ctx, b); err != nil {
		return err
	}
	r.limit = min(t.limit, r.limit+r.limit/8+1)
	if b.end < read {
		r.limit = min(r.limit, 2*int(b.end-r.at))
	}
	r.reports.add(b, refused)
	r.at, r.held = b.end, slices.DeleteFunc(refused, func(row refusedRow) bool { return !row.Held })
	return t.storeReports(ctx, tx, &r.reports, r.at)
}

// finish does what follows the commit.
func (r *tableRound) finish(ctx context.Context) (deleted int64, err error) {
	t := r.table
	if r.at > t.at {
		t.at, t.refused = r.at, r.reports.with(r.held)
	}
	if r.reports.pages > 0 {
		err = t.buryPages(ctx)
	}
	if err == nil {
		err = t.settle(ctx)
	}
	if err == nil && r.migrates {
		err = t.endMigration(ctx)
	}
	if err != nil || r.sweep == nil {
		return 0, err
	}
	return r.sweep.deleted, r.sweep.record(ctx)
}

func (t *tableWriter) Skip(ctx context.Context, to log.Offset) error {
	if t.at >= to {
		return nil
	}
	if t.Superseded && t.Saved.Unwritten == nil {
		next := t.Saved
		next.Unwritten = new(t.at)
		if err := t.Store(ctx, next, log.Block{}); err != nil {
			return err
		}
	}
	err := inTransaction(ctx, t.pool, func(tx *transaction) error {
		if err := t.lockPosition(ctx, tx); err != nil {
			return err
		}
		return t.movePosition(ctx, tx, to, t.refused)
	})
	if err != nil {
		return t.retryable(err)
	}
	t.at = to
	return nil
}
