package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/internal/lists"
	"leat/queries/source/store"
)

// An update omits the TOAST values that it does not change. They are taken from the old row if the stream has it, and
// otherwise from the previous record of the key. During a copy, they may have to be read from the table itself.

// findUnchanged finds the unchanged TOAST values that Postgres has omitted from the new row, rw.scratch.after. It
// either fills them in, or returns them as JSON for Layout.AppendRow. ok is false if the row cannot be stored.
func (rw *rowWriter) findUnchanged(t *table, moved bool) (converted [][]byte, ok bool, err error) {
	s := &rw.scratch
	key := s.key
	if moved {
		key = s.oldKey
	}
	switch {
	case t.state == store.Waiting: // the previous record may be stale, because changes were missed
		return nil, false, nil
	// A copied record may be newer than this change. That is harmless if the key stays the same, because later changes
	// correct the result. If the key changes, the table is queried instead: later changes would not correct the new
	// key, and the record may belong to another row that has since taken the old key.
	case t.state == store.Copying && moved && rw.tables.copying.mayBeAhead(key):
		ok, err = rw.copier.readUnchanged(t, s)
		return nil, ok, err
	}
	previous, err := t.writer.Previous(key)
	if err != nil {
		return nil, false, err
	}
	if t.state == store.Copying && (len(previous.Row) == 0 || previous.Offset < t.detail.Start) {
		// The row has not been copied yet. Skip the change if a coming chunk is sure to include it.
		if !moved && !t.detail.Read && !t.isPartlyCopied() && rw.tables.copying.snapshot.Sees(rw.tx.xid) {
			return nil, false, nil
		}
		ok, err = rw.copier.readUnchanged(t, s)
		return nil, ok, err
	}
	if s.values, ok = t.splitRecord(s.values[:0], previous.Offset, previous.Row); !ok {
		rw.tables.dropChange(t, "the stream had an update of a row that the topic did not have")
		return nil, false, nil
	}
	for i := range s.values {
		if !slices.Contains(s.after.Unchanged, i) {
			s.values[i] = nil
		}
	}
	return s.values, true, nil
}

// readUnchanged reads the omitted TOAST values of s.after from the table that is being copied. They may be newer than
// the change, so the copy ends only after the stream has caught up with this read. If the row is gone, a later change
// deletes or moves it, and nothing has to be stored now.
func (cp *copier) readUnchanged(t *table, s *scratch) (found bool, err error) {
	c := cp.tables.copying
	c.urgent = c.rowBatches != nil
	columns := lists.Join(s.after.Unchanged, ", ", func(i int) string { return pgsql.QuoteName(c.shape.Columns[i].Name) })
	sql := fmt.Sprintf("SELECT pg_current_snapshot(), r.* FROM (SELECT) one LEFT JOIN (SELECT true, %s FROM %s WHERE %s) "+
		"r ON true", columns, c.from, c.order.Equal(s.keyTexts))
	for attempt := 0; ; attempt++ {
		var result *pgconn.Result
		err := cp.control.Use(cp.ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
			result = conn.ExecParams(ctx, sql, nil, nil, nil, nil).Read()
			return result.Err
		})
		if pgerror.IsStatementError(err) {
			cp.tables.recopy(t, "the table has been altered or locked during its copy")
			return false, nil
		} else if err != nil {
			return false, fmt.Errorf("read a row of %s: %w", t.Name, err)
		}
		if row := result.Rows[0]; pgsql.ParseSnapshot(string(row[0])).Sees(cp.tx.xid) {
			if attempt > pgsession.ShortWaitAttempts {
				cp.Report("")
			}
			for i, column := range s.after.Unchanged {
				s.after.Texts[column] = row[2+i]
			}
			c.noteRead(s.key)
			return row[1] != nil, nil
		}
		if attempt == pgsession.ShortWaitAttempts {
			cp.reportInvisible(cp.tx.xid)
		}
		if err := pgsession.Backoff(cp.ctx, attempt); err != nil {
			return false, err
		}
	}
}
