package postgres

import (
	"bytes"
	"strconv"
	"time"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/pgtext"
	"leat/connectors/sources/postgres/replication"
	"leat/log"
	"leat/queries/source/store"
)

// rowWriter converts the inserts, updates and deletes of the stream to records.
type rowWriter struct {
	*session
	tx       *transaction
	progress *progress
	tables   *tableSet
	reviewer *reviewer
	copier   *copier
	matcher  *matcher

	scratch scratch
}

// scratch has the buffers that are reused for each change.
type scratch struct {
	before, after    replication.Tuple
	keyTexts, values [][]byte
	key, oldKey, row []byte
	oldRow           []byte

	headers   log.Headers
	operation string // the operation that headers encodes; "" if they are from an earlier transaction
}

// changeRow applies an insert, update or delete.
func (rw *rowWriter) changeRow(kind pglogrepl.MessageType, message []byte) error {
	s := &rw.scratch
	t, err := rw.matcher.tableFor(replication.RelationID(message))
	if t == nil {
		return err
	}
	if err := replication.ParseRows(message, &s.before, &s.after); err != nil {
		return err
	}
	if t.omission.hidden != nil {
		s.before.Hide(t.omission.hidden)
		s.after.Hide(t.omission.hidden)
	}
	hasBefore, hasAfter := len(s.before.Texts) == t.layout.Columns(), len(s.after.Texts) == t.layout.Columns()
	if kind == pglogrepl.MessageTypeDelete && !hasBefore || kind != pglogrepl.MessageTypeDelete && !hasAfter {
		return replication.ErrMalformed
	}
	if hasBefore && hasAfter {
		s.after.FillFrom(&s.before)
	}
	if len(t.seen.Enums) > 0 && hasAfter {
		if err := rw.checkLabels(t); err != nil || t.state == store.Stopped {
			return err
		}
	}
	if t.layout.KeyColumns() == 0 {
		return rw.changeKeyless(t, kind)
	}
	if hasBefore && !s.setKey(&s.oldKey, t.layout, &s.before) || hasAfter && !s.setKey(&s.key, t.layout, &s.after) {
		rw.tables.dropChange(t, "the stream had a change without the key of its row")
		return nil
	}
	// An insert lacks TOAST values only if a row filter has turned an update into it.
	if kind == pglogrepl.MessageTypeInsert && len(s.after.Unchanged) > 0 {
		rw.tables.dropChange(t,
			"a row has entered the row filter by a change of its key, and the stream lacks its long values")
		return nil
	}
	moved := hasBefore && (!hasAfter || !bytes.Equal(s.oldKey, s.key))
	if hasAfter {
		if hasAfter, err = rw.buildRow(t, moved); err != nil || t.state == store.Stopped {
			return err
		}
	}
	if moved {
		rw.put(t, store.OpDelete, s.oldKey, nil)
	}
	switch {
	case !hasAfter:
	case kind == pglogrepl.MessageTypeInsert || moved:
		rw.put(t, store.OpInsert, s.key, s.row)
	default:
		rw.put(t, store.OpUpdate, s.key, s.row)
	}
	return nil
}

// setKey writes the record key of row to key, and its key columns to s.keyTexts. It returns false if row lacks a key
// column.
func (s *scratch) setKey(key *[]byte, l *pgtext.Layout, row *replication.Tuple) (ok bool) {
	if s.keyTexts, ok = l.KeyTexts(s.keyTexts[:0], row.Texts); ok {
		*key = l.AppendKey((*key)[:0], s.keyTexts)
	}
	return ok
}

// buildRow sets scratch.row to the JSON of the new row, and reports whether it can be stored. moved means that the
// change has altered the key.
func (rw *rowWriter) buildRow(t *table, moved bool) (ok bool, err error) {
	s := &rw.scratch
	var converted [][]byte
	if len(s.after.Unchanged) > 0 {
		if converted, ok, err = rw.findUnchanged(t, moved); !ok {
			return false, err
		}
	}
	s.row = t.layout.AppendRow(s.row[:0], s.after.Texts, converted)
	size := len(s.key) + len(s.row)
	if size > rw.MaxRecordBytes && t.state != store.Waiting {
		rw.tables.stop(t, pgtext.TooLarge(s.key, size, rw.MaxRecordBytes))
	}
	return size <= rw.MaxRecordBytes, nil
}

func (rw *rowWriter) put(t *table, operation string, key, row []byte) {
	t.writer.Put(rw.headers(operation), key, row)
	if t.state == store.Copying {
		rw.copier.noteChange(key)
	}
}

// resetHeaders is called at the beginning of each transaction.
func (rw *rowWriter) resetHeaders() { rw.scratch.operation = "" }

// headers returns the headers for a record of the current transaction. They are valid until the next call.
func (rw *rowWriter) headers(operation string) log.Headers {
	s, x := &rw.scratch, rw.tx
	if s.operation != operation {
		var room [40]byte
		h := s.headers[:0].Append([]byte(store.HeaderOperation), []byte(operation))
		h = h.Append([]byte(store.HeaderPosition), appendLSN(room[:0], x.LSN))
		when := time.UnixMicro(x.TimeUs).UTC().AppendFormat(room[:0], "2006-01-02T15:04:05.000000Z")
		s.headers, s.operation = h.Append([]byte(store.HeaderTime), when), operation
	}
	return s.headers
}

// appendLSN appends a position as Postgres writes it, such as 16/B374D848.
func appendLSN(dst []byte, at lsn) []byte {
	from := len(dst)
	dst = append(strconv.AppendUint(dst, uint64(at>>32), 16), '/')
	dst = strconv.AppendUint(dst, uint64(uint32(at)), 16)
	for i := from; i < len(dst); i++ {
		if dst[i] >= 'a' {
			dst[i] -= 'a' - 'A'
		}
	}
	return dst
}
