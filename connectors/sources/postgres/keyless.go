package postgres

import (
	"bytes"
	"fmt"

	"github.com/jackc/pglogrepl"

	"leat/log"
	"leat/queries/source/store"
)

// A table without a key is a multiset of rows, see store.TableWriter.Add. An update removes the old row and adds the
// new one. Unlike a change by key, that is not idempotent, so step 2 of the copy (see copy.go) is different:
//
//   - All chunks are read with one snapshot, and the stream skips the transactions that it sees.
//   - The rows that other transactions add are stored at once. The rows that they remove may not have been read yet, so
//     those are removed when the copy ends.
//   - A new reader restarts at the first row, because it cannot get the snapshot of the previous one.

// isKeyless reports whether s describes a table without a key.
func (s shape) isKeyless() bool { return s.OID != 0 && len(s.Key) == 0 }

// Some reasons for a copy of a table without a key.
const (
	oldRowIncomplete = "the stream had an update or a deletion without the whole old row"
	oldRowUnknown    = "the stream had an update or a deletion of a row that the topic did not have"
)

// changeKeyless applies the change that has been parsed into rw.scratch to a table without a key.
func (rw *rowWriter) changeKeyless(t *table, kind pglogrepl.MessageType) error {
	if t.state == store.Waiting {
		return nil
	}
	if t.state == store.Copying {
		if skip, err := rw.copier.skipForCopy(); skip || err != nil {
			return err
		}
	}
	s := &rw.scratch
	removes, adds := kind != pglogrepl.MessageTypeInsert, kind != pglogrepl.MessageTypeDelete
	if removes && t.detail.Shape.InsertOnly { // the row cannot be found: its key may be a digest of old columns
		rw.tables.dropChange(t, t.modified())
		return nil
	}
	if removes && len(s.before.Texts) == 0 || len(s.before.Unchanged)+len(s.after.Unchanged) > 0 {
		rw.tables.dropChange(t, oldRowIncomplete)
		return nil
	}
	s.row = s.row[:0]
	if adds {
		s.row = t.layout.AppendRow(s.row, s.after.Texts, nil)
	}
	if removes {
		if s.oldRow = t.layout.AppendRow(s.oldRow[:0], s.before.Texts, nil); bytes.Equal(s.oldRow, s.row) {
			return nil
		}
		if ok, err := rw.removeRow(t, store.DigestOf(s.oldRow)); !ok || err != nil {
			return err
		}
	}
	if adds {
		rw.tables.addRow(t, rw.headers(store.OpInsert), s.row)
	}
	return nil
}

// removeRow removes one row with the digest d. It returns false if the topic has no such row.
func (rw *rowWriter) removeRow(t *table, d store.Digest) (ok bool, err error) {
	if t.state == store.Copying {
		return true, rw.tables.copying.keyless.removed.Append(d)
	}
	if ok, err = t.writer.Remove(rw.headers(store.OpDelete), d, rw.progress.position); !ok && err == nil {
		rw.tables.dropChange(t, oldRowUnknown)
	}
	return ok, err
}

// addRow writes a row of a table without a key. If the row is too large, it stops the table and returns false.
func (ts *tableSet) addRow(t *table, headers log.Headers, row []byte) bool {
	if size := store.MaxGeneratedKey + len(row); size > ts.MaxRecordBytes {
		ts.stop(t, rowTooLarge(row, size, ts.MaxRecordBytes))
		return false
	}
	t.writer.Add(headers, row)
	return true
}

// rowTooLarge returns the message for a row without a key that exceeds the record size limit.
func rowTooLarge(row []byte, size, limit int) string {
	return fmt.Sprintf("the row that begins with %.100s has %d bytes, and --max-record-bytes is %d: make the row "+
		"smaller or delete it, or raise the limit on all nodes", row, size, limit)
}
