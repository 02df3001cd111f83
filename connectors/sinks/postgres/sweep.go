package postgres

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/sink"
)

// Seal retires the progress, so that no pump opens it again, and then moves the position beyond all rows, for pumps
// that are open.
func (t *tableWriter) Seal(ctx context.Context, v *sink.Version) error {
	retired, err := t.RetireVersion(ctx, v)
	old := tableWriter{Writer: retired}
	if err != nil || old.Saved.Run == "" {
		return err
	}
	err = inTransaction(ctx, t.pool, func(tx *transaction) error {
		return tx.exec(ctx, "insert into "+positions+" (sink, next) values ($1, $2) on conflict (sink) do update "+
			"set next = excluded.next", old.name(), int64(math.MaxInt64))
	})
	if err != nil {
		return t.retryable(err)
	}
	return nil
}

func (t *tableWriter) Diverged() bool { return t.Saved.Diverged }

// keyedAs returns the sink by whose key the rows of a version are found in the table. That is the present one, unless
// these rows lack a part of its key. Then all of them are stale, because their keys differ from those of the live rows.
func (t *tableWriter) keyedAs(v *sink.Version) *sink.Sink {
	own := keyMembers(&v.Sink)
	lacks := func(name string) bool { return !slices.Contains(own, name) && !slices.Contains(v.Sink.Members, name) }
	if slices.ContainsFunc(keyMembers(&t.Sink), lacks) {
		return &v.Sink
	}
	return &t.Sink
}

func (t *tableWriter) KeysOf(v *sink.Version) sink.RowKeys { return newTableKeys(t.keyedAs(v)) }

// tableSweep is the transaction of a sweep. It deletes the stale rows and then writes the live ones again, so that
// readers see the table before or after it.
//
// A live row may need that for several reasons: Postgres takes its key for a stale one, as with "01" and 1; it was
// refused because a stale row had the same value in a unique column; or it was changed after a backup.
type tableSweep struct {
	table       *tableWriter
	logs        *sink.Sweep
	stale, live sink.RowSet

	tx      *transaction
	shape   *tableShape
	deleted int64
	// These are about the deletions that Postgres has refused.
	skipped  int64
	lastSkip *sink.Skip
	letters  log.Block
}

// maxSweepLetters limits the dead letters of a sweep. Further refusals are only counted.
const maxSweepLetters = 100

func (t *tableWriter) Sweep(ctx context.Context, logs *sink.Sweep) (deleted int64, err error) {
	s, err := t.planSweep(ctx, logs)
	if err != nil {
		return 0, err
	}
	err = inTransaction(ctx, t.pool, func(tx *transaction) error {
		if err := t.lockPosition(ctx, tx); err != nil {
			return err
		}
		if err := s.begin(ctx, tx); err != nil {
			return err
		}
		return s.end(ctx)
	})
	if err != nil {
		return 0, t.retryable(err)
	}
	return s.deleted, s.record(ctx)
}

// planSweep reads the logs. That precedes the transaction, because Postgres ends one that is idle for long.
func (t *tableWriter) planSweep(ctx context.Context, logs *sink.Sweep) (s *tableSweep, err error) {
	s = &tableSweep{table: t, logs: logs}
	if s.stale, err = logs.Stale(ctx); err != nil {
		return nil, err
	}
	if s.live, err = logs.Live(ctx); err != nil {
		return nil, err
	}
	if err := t.prepareRefill(ctx, logs, s.live); err != nil {
		return nil, t.retryable(err)
	}
	return s, nil
}

// begin deletes the rows that are stale according to the logs. The transaction may write a round between begin and end.
func (s *tableSweep) begin(ctx context.Context, tx *transaction) (err error) {
	s.tx = tx
	if s.shape, err = describe(ctx, tx, s.table.table); err != nil || s.shape.Name == "" {
		return err
	}
	return s.logs.Each(ctx, s.stale, func(v *sink.Version, rows []sink.SweptRow) error {
		keys := make([][]byte, len(rows))
		for i := range rows {
			keys[i] = rows[i].Key
		}
		return s.remove(ctx, s.table.keyedAs(v), keys)
	})
}

// end deletes the rows that are stale according to leat_keys, and writes the live ones again if they may need that.
func (s *tableSweep) end(ctx context.Context) (err error) {
	t, harmless := s.table, int64(0)
	if s.shape.Name == "" {
		return nil
	}
	if t.at == 0 && t.BackfillEnd == 0 { // the table had no live row when begin deleted rows
		harmless = s.deleted
	}
	if t.noted != nil {
		err = s.removeOtherRuns(ctx, s.live)
	}
	if err == nil && (s.deleted > harmless || t.Saved.Diverged) {
		err = s.logs.Each(ctx, s.live, func(_ *sink.Version, rows []sink.SweptRow) error {
			return s.rewrite(ctx, rows)
		})
	}
	if err != nil {
		return err
	}
	return s.shape.confirm(ctx, s.tx, t.table)
}

// record updates the document after the commit.
func (s *tableSweep) record(ctx context.Context) error {
	next := s.table.Saved
	if !next.Diverged && s.skipped == 0 {
		return nil
	}
	next.Diverged, next.Skipped, next.LastSkip = false, next.Skipped+s.skipped, cmp.Or(s.lastSkip, next.LastSkip)
	return s.table.Store(ctx, next, s.letters)
}

// removeOtherRuns deletes the rows that leat_keys has for other runs.
func (s *tableSweep) removeOtherRuns(ctx context.Context, live sink.RowSet) (err error) {
	t := s.table
	if t.Saved.Diverged || t.BackfillEnd > 0 { // the run has got another name, or has omitted some live rows
		err = s.logs.Each(ctx, live, func(_ *sink.Version, rows []sink.SweptRow) error {
			exist := make(map[string]bool, len(rows))
			for i := range rows {
				exist[string(rows[i].Key)] = true
			}
			return t.note(ctx, s.tx, exist)
		})
	}
	if err != nil {
		return err
	}
	return t.eachOfOtherRuns(ctx, s.tx, func(keys [][]byte) error {
		forgotten := map[string]bool{} // by other columns than the key, they might delete live rows
		keys = slices.DeleteFunc(keys, func(key []byte) bool {
			var names []string
			codecs.EachPart(key, func(name, _ []byte) { names = append(names, string(name)) })
			if slices.Equal(names, t.noted.names) {
				return false
			}
			forgotten[string(key)] = false
			return true
		})
		if err := t.note(ctx, s.tx, forgotten); err != nil {
			return err
		}
		return s.remove(ctx, &t.Sink, keys)
	})
}

// layOut converts rows of a sink for the table as it is. It returns nil if the table lacks a column of the key.
func (s *tableSweep) layOut(ctx context.Context, of *sink.Sink, rows []*tableRow) (*tableLayout, error) {
	w := *s.table
	w.Sink = *of
	l := w.layOut(rows)
	l.bind(s.shape)
	if slices.ContainsFunc(l.keys, func(m *rowMember) bool { return m.column == nil }) {
		return nil, nil
	}
	if err := s.table.applyRowType(ctx, l); err != nil {
		return nil, err
	}
	for _, row := range rows {
		if row.reason == "" {
			l.encode(row)
		}
	}
	return l, nil
}

// remove deletes the rows that have keys of a sink.
func (s *tableSweep) remove(ctx context.Context, of *sink.Sink, keys [][]byte) error {
	rows, exist := make([]*tableRow, len(keys)), make(map[string]bool, len(keys))
	for i, key := range keys {
		rows[i], exist[string(key)] = &tableRow{value: key, withdrawn: true}, false
	}
	l, err := s.layOut(ctx, of, rows)
	if err != nil {
		return err
	}
	// A key that does not fit the columns is not in the table.
	rows = slices.DeleteFunc(rows, func(row *tableRow) bool { return l == nil || row.reason != "" })
	for some := range slices.Chunk(rows, s.table.limit) {
		if err := s.delete(ctx, l, some); err != nil {
			return err
		}
	}
	for _, row := range rows {
		if row.reason == "" {
			continue
		}
		exist[string(row.value)] = true // so the next sweep tries again
		if err := s.report(row); err != nil {
			return err
		}
	}
	return s.table.note(ctx, s.tx, exist)
}

// delete deletes rows, or gives them a reason. If Postgres refuses one of them, it finds that row by halving.
func (s *tableSweep) delete(ctx context.Context, l *tableLayout, rows []*tableRow) error {
	forbidden := s.shape.permits("select", "delete")
	failure := forbidden
	if failure == nil {
		failure = s.tx.attempt(ctx, l.statementsFor(rows), nil)
	}
	switch {
	case failure == nil:
		s.deleted += int64(len(rows))
	case forbidden != nil || sqlState(failure) == insufficientPrivilege: // other rows of the sink may need no deletion
		for _, row := range rows {
			row.reason = failure.Error()
		}
	case !dependsOnRow(failure):
		return failure
	case len(rows) > 1:
		if err := s.delete(ctx, l, rows[:len(rows)/2]); err != nil {
			return err
		}
		return s.delete(ctx, l, rows[len(rows)/2:])
	case !inClass(failure, "22"): // otherwise the key does not fit the columns
		rows[0].reason, _ = l.refusalOf(failure)
	}
	return nil
}

// report treats a deletion that Postgres has refused like a refused row.
func (s *tableSweep) report(row *tableRow) error {
	s.skipped++
	s.lastSkip = sink.NewSkip(s.table.at, errors.New("a row of an earlier run cannot be deleted: "+row.reason))
	if s.letters.Count < maxSweepLetters {
		withdrawal := append(output.AppendRoute(nil, -1), operators.WithdrawnKey)
		s.table.AddLetter(&s.letters, &log.Record{Key: withdrawal, Value: row.value}, s.lastSkip.Reason)
	}
	return s.table.Refuse(*s.lastSkip)
}

// rewrite writes live rows again. Those that Postgres refuses have been dead letters before.
func (s *tableSweep) rewrite(ctx context.Context, live []sink.SweptRow) error {
	live = slices.DeleteFunc(live, func(r sink.SweptRow) bool { return !r.Written }) // the pump writes these next
	for len(live) > 0 {
		b := &tableBatch{tx: s.tx, end: log.Offset(min(len(live), s.table.limit))}
		for i := range b.end {
			value, details := live[i].Value, live[i].Details
			b.rows = append(b.rows, &tableRow{offset: i, value: wholeTimes(value, details), details: details})
		}
		var err error
		if b.tableLayout, err = s.layOut(ctx, &s.table.Sink, b.rows); err != nil || b.tableLayout == nil {
			return err
		}
		b.onlyInserts = s.table.keepsLiveRows()
		if err := b.write(ctx, b.end); err != nil {
			return err
		}
		if err := s.table.noteWritten(ctx, b); err != nil {
			return err
		}
		live = live[b.end:]
	}
	return nil
}
