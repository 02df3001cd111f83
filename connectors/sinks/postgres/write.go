package postgres

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"leat/log"
	"leat/queries/output"
	"leat/queries/sink"
)

const (
	// maxRefused ends a transaction, because it takes several attempts to find a row that is refused.
	maxRefused = 32
	// maxRepeats is how often a write starts over because the table has changed, before the sink waits.
	maxRepeats = 3
)

// stopError ends a transaction with a refused row that the sink may not pass. It wraps the error of Refuse.
type stopError struct {
	error
	row log.Offset
}

func (e *stopError) Unwrap() error { return e.error }

// checkRefused returns the result of tableBatch.refused without the outdated rows, or a stopError. If a sweep follows,
// the sink does not wait at held rows, because the rows that have their values may be stale.
func (t *tableWriter) checkRefused(b *tableBatch, sweepFollows bool) ([]refusedRow, error) {
	refused := slices.DeleteFunc(b.refused(), func(r refusedRow) bool { return t.IsOutdated(r.Offset) })
	for i, r := range refused {
		if sweepFollows && t.OnRefusal == sink.Wait && r.Held && r.Reported == b.end {
			refused[i].Reported = 0
		}
	}
	if i := slices.IndexFunc(refused, func(r refusedRow) bool { return r.Reported == b.end }); i >= 0 {
		if err := t.Refuse(refused[i].Skip); err != nil {
			return nil, &stopError{err, refused[i].Offset}
		}
	}
	return refused, nil
}

func (t *tableWriter) Write(ctx context.Context, to log.Offset) error {
	rows, err := t.readRows(t.at, to, t.limit)
	if err != nil {
		return err
	}
	if err := t.writeSome(ctx, rows, to); err != nil {
		return err
	}
	return t.settle(ctx)
}

// readRows reads a batch of rows from an offset on: at least one, and at most limit.
func (t *tableWriter) readRows(from, to log.Offset, limit int) (rows []tableRow, _ error) {
	var headers []log.Headers
	last := min(to, from+log.Offset(limit))
	end, err := t.Scan(from, last, sink.BatchBytes, &t.buf, &headers,
		func(_ log.Offset, values, keys [][]byte) {
			for i, value := range values {
				rows = append(rows, tableRow{
					offset: from + log.Offset(len(rows)), value: wholeTimes(value, output.Details(headers[i])),
					route: slices.Clone(output.Route(keys[i])), withdrawn: output.IsWithdrawal(keys[i]),
					details: slices.Clone(output.Details(headers[i])),
				})
			}
		})
	if err == nil && end == from {
		err = sink.ErrShort(t.LogTopic(), end, to)
	}
	return rows, err
}

// settle updates the document after a transaction, if there are dead letters or the document is far behind.
func (t *tableWriter) settle(ctx context.Context) error {
	if err := t.bury(ctx, t.refused, t.at); err != nil || t.at-t.Saved.From < sink.MaxUnsaved {
		return err
	}
	return t.Rest(ctx)
}

// wasAltered reports whether a transaction may have failed because the table has changed. described means that the
// table was described before that transaction was prepared.
func wasAltered(err error, described bool) bool {
	return errors.Is(err, errAltered) || described && inClass(err, "42 55") && sqlState(err) != lockNotAvailable
}

// newBatch returns a batch of the held rows in refused, followed by the rows that are not omitted. rows must not be
// empty, but the batch may be. An attempt to write the batch leaves its outcome in the rows.
func (t *tableWriter) newBatch(refused []refusedRow, rows []tableRow) *tableBatch {
	// A retry holds no row, because later results may replace it unnoticed.
	b := &tableBatch{end: rows[len(rows)-1].offset + 1, holds: t.OnRefusal != sink.Stop && t.RetryOf == ""}
	for _, r := range refused {
		if r.Held {
			b.rows = append(b.rows, &tableRow{
				offset: r.Offset, value: []byte(r.Row), details: r.Details, route: r.Route, before: r,
			})
		}
	}
	for i := range rows {
		if !t.IsOmitted(rows[i].offset) {
			b.rows = append(b.rows, &rows[i])
		}
	}
	return b
}

// writeSome commits one transaction with the first rows, or with all of them. to is the end of the log.
func (t *tableWriter) writeSome(ctx context.Context, rows []tableRow, to log.Offset) error {
	t.limit = min(sink.BatchRows, t.limit+t.limit/8+1)
	for repeats := 0; ; {
		described := t.shape != nil
		err := t.transact(ctx, rows, to)
		stop, stops := errors.AsType[*stopError](err)
		switch {
		case err == nil:
			return nil
		case stops && stop.row <= t.at:
			return cmp.Or(t.Rest(ctx), stop.error)
		case stops:
			rows = rows[:stop.row-t.at]
		case sqlState(err) == queryCanceled && len(rows) > 1: // statement_timeout
			rows = rows[:(len(rows)+3)/4]
			t.limit = len(rows)
		case repeats < maxRepeats && wasAltered(err, described):
			t.shape, repeats = nil, repeats+1
		default:
			return t.retryable(err)
		}
	}
}

// transact writes the rows that are held, the new rows, and the position after them.
func (t *tableWriter) transact(ctx context.Context, rows []tableRow, to log.Offset) error {
	b := t.newBatch(t.refused, slices.Clone(rows))
	var refused []refusedRow
	var err error
	if b.tableLayout, err = t.prepare(ctx, b.rows); err != nil {
		return err
	}
	err = inTransaction(ctx, t.pool, func(tx *transaction) (err error) {
		if err := t.lockPosition(ctx, tx); err != nil {
			return err
		}
		b.tx = tx
		if err := b.write(ctx, to); err != nil {
			return err
		}
		// Once rows are written, their lock keeps the table as it is. So if it still has the shape, they had the right
		// types, and none was rounded to digits that a column no longer has.
		if err := b.shape.confirm(ctx, tx, t.table); err != nil {
			return err
		}
		if refused, err = t.checkRefused(b, t.Sweeper != nil && t.Sweeper.Due()); err != nil {
			return err
		}
		if err := t.noteWritten(ctx, b); err != nil {
			return err
		}
		return t.movePosition(ctx, tx, b.end, refused)
	})
	if err != nil {
		return err
	}
	if done := int(b.end - t.at); done < len(rows) {
		t.limit = min(t.limit, 2*done)
	}
	t.at, t.refused = b.end, refused
	return nil
}

// tableBatch writes the rows of one transaction.
//
// The first pass writes the new rows in order. It sets aside those that may only have come too early: for a unique
// value that another row has not given up yet, or for a row that a foreign key refers to. Later passes write these.
type tableBatch struct {
	*tableLayout
	tx    *transaction
	rows  []*tableRow // by offset
	end   log.Offset  // the new position
	holds bool        // rows may be held

	pass        pass
	refusals    int         // in the first pass
	conflicting []*tableRow // groups of rows of which one conflicts with another row of the table
	orphans     []*tableRow // they violate a foreign key
}

type pass uint8

const (
	inOrder pass = iota
	forConflicts
	forOrphans
)

// write writes the rows before b.end, which it lowers if many are refused. to is the end of the log.
func (b *tableBatch) write(ctx context.Context, to log.Offset) error {
	var fresh []*tableRow
	for _, row := range b.rows {
		switch {
		case row.reason != "":
		case row.before.Held:
			b.conflicting = append(b.conflicting, row)
		default:
			fresh = append(fresh, row)
		}
	}
	if err := b.put(ctx, fresh); err != nil {
		return err
	}
	b.pass = forConflicts
	if err := b.resolve(ctx, b.current(b.conflicting), b.holds && b.end < to); err != nil {
		return err
	}
	b.pass = forOrphans
	slices.SortFunc(b.orphans, func(x, y *tableRow) int { return cmp.Compare(x.offset, y.offset) })
	return b.put(ctx, b.current(b.orphans))
}

// put writes rows. If Postgres refuses one of them, put finds it by halving.
func (b *tableBatch) put(ctx context.Context, rows []*tableRow) error {
	if len(rows) == 0 {
		return nil
	}
	if b.pass == inOrder && b.refusals >= maxRefused {
		b.end = min(b.end, rows[0].offset)
		return nil
	}
	failure := b.attempt(ctx, rows, b.statementsFor(rows))
	if failure == nil {
		return nil
	}
	reason, err := b.refusalOf(failure)
	conflict, row := b.keys != nil && isConflict(failure), rows[0]
	switch {
	case err != nil:
		return err
	case conflict && b.pass == inOrder:
		b.conflicting = append(b.conflicting, rows...)
	case len(rows) > 1:
		half := len(rows) / 2
		if err := b.put(ctx, rows[:half]); err != nil {
			return err
		}
		return b.put(ctx, rows[half:])
	case sqlState(failure) == foreignKeyViolation && b.pass != forOrphans && len(b.rows) > 1:
		b.orphans, b.refusals = append(b.orphans, row), b.refusals+1
	case !conflict || !row.outdated:
		row.reason, row.held, b.refusals = reason, conflict && b.holds && !row.withdrawn, b.refusals+1
	}
	return nil
}

// attempt runs the statements that write rows, and marks the rows if they succeed.
func (b *tableBatch) attempt(ctx context.Context, rows []*tableRow, statements []statement) error {
	if err := b.tx.attempt(ctx, statements, nil); err != nil {
		return err
	}
	for _, row := range rows {
		row.written = true
	}
	return nil
}

// current returns those of the rows that have been neither written nor replaced by a later row.
func (b *tableBatch) current(rows []*tableRow) []*tableRow {
	if len(rows) == 0 || b.keys == nil {
		return rows
	}
	after := map[string]log.Offset{}
	for _, row := range b.rows {
		if row.written {
			after[row.key] = row.offset + 1
		}
	}
	return slices.DeleteFunc(slices.Clone(rows), func(row *tableRow) bool { return row.offset < after[row.key] })
}
