package postgres

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/pgtext"
	"leat/connectors/sources/postgres/replication"
	"leat/log"
	"leat/queries/source/store"
)

// markBytes is the size of the pieces in which a large transaction is stored.
const markBytes = 256 << 10

// transaction is the transaction that the stream is in, or was in last.
type transaction struct {
	commit
	open    bool
	xid     uint32
	changes uint64 // that the stream has had of it
	stored  uint64 // the number of its first changes that an earlier run has stored

	described    [2]*relation   // the last two since the last change; nil if there were fewer
	descriptions map[uint32]int // how often it has described each relation since a TRUNCATE of its table
}

// scratch has the memory that is reused for each change.
type scratch struct {
	before, after     replication.Tuple
	keyTexts, members [][]byte
	key, oldKey, row  []byte
	oldRow            []byte

	headers   log.Headers
	operation string // that headers has; "" if they are not those of the current transaction
}

func (r *run) applyBatch(batch []byte) (err error) {
	for len(batch) > 0 && err == nil {
		var m replication.Message
		switch m, batch, err = replication.Next(batch); {
		case err != nil:
		case m.Data != nil:
			err = r.apply(m.Data)
		default:
			err = r.keepalive(m.WALEnd, m.ReplyRequested)
		}
	}
	return err
}

// keepalive takes note of how far Postgres has read its WAL. That is stored with the next tick, because there may be a
// keepalive for every commit in any database. A server that shuts down asks for it, and waits until it is confirmed.
func (r *run) keepalive(at lsn, asked bool) error {
	if r.transaction.open {
		return nil
	}
	resuming := r.resuming
	if err := r.reach(at); err != nil || r.resuming {
		return err
	}
	if resuming || asked && r.reached > r.position.LSN || r.hasPassedSample() {
		return r.save()
	}
	return nil
}

// apply applies a message of pgoutput.
func (r *run) apply(message []byte) error {
	switch pglogrepl.MessageType(message[0]) {
	case pglogrepl.MessageTypeBegin:
		b, err := replication.ParseBegin(message)
		r.transaction = transaction{commit: commit{b.CommitLSN, b.TimeUs}, open: true, xid: b.Xid}
		r.resetHeaders()
		return err
	case pglogrepl.MessageTypeCommit:
		end, err := replication.ParseCommit(message)
		if err != nil {
			return err
		}
		return r.commit(end)
	case pglogrepl.MessageTypeInsert, pglogrepl.MessageTypeUpdate, pglogrepl.MessageTypeDelete,
		pglogrepl.MessageTypeTruncate:
		return r.change(message)
	case pglogrepl.MessageTypeMessage:
		if transactional, err := replication.IsTransactional(message); !transactional {
			return err
		}
		return r.change(message)
	case pglogrepl.MessageTypeRelation:
		m, err := pglogrepl.Parse(message)
		if err != nil {
			return fmt.Errorf("%w: %w", replication.ErrMalformed, err)
		}
		r.describeRelation(m.(*pglogrepl.RelationMessage))
	}
	return nil
}

func (r *run) commit(end lsn) error {
	x := &r.transaction
	x.open = false
	if x.stored != math.MaxUint64 && x.changes < x.stored {
		return r.startOver("Postgres has sent a transaction again with fewer changes")
	}
	// Before version 15, the stream also has the transactions of other tables, without their changes.
	if x.changes == 0 {
		return r.keepalive(end, false)
	}
	if err := r.reach(end); err != nil {
		return err
	}
	r.position.Partial, r.position.Changes = false, 0
	r.noteCommit(end)
	if err := r.advance(); err != nil {
		return err
	}
	if r.verifier.noted && r.Writer.Unmarked() < markBytes {
		return nil // the records are stored after the check, in one write with their cut
	}
	return r.mark()
}

// change applies one of the messages that position.Changes counts, unless an earlier run has stored it.
func (r *run) change(message []byte) (err error) {
	x, kind := &r.transaction, pglogrepl.MessageType(message[0])
	if x.changes == 0 {
		if err := r.firstChange(); err != nil {
			return err
		}
	}
	// A change of a partition is preceded by the descriptions of its root and of itself.
	if root := x.described[0]; root != nil && kind != pglogrepl.MessageTypeTruncate {
		root.partition = x.described[1].RelationID
	}
	x.described = [2]*relation{}
	if x.changes++; x.changes <= x.stored {
		return nil
	}
	if kind == pglogrepl.MessageTypeTruncate || kind == pglogrepl.MessageTypeMessage {
		err = r.rareChange(message)
	} else {
		err = r.changeRow(kind, message)
	}
	r.position.Changes = x.changes
	if err != nil {
		return err
	}
	return r.markIfLarge()
}

// firstChange compares the transaction with the position, and moves the position into it.
func (r *run) firstChange() error {
	x, p := &r.transaction, &r.position
	switch {
	case r.expectsLast && x.commit == p.Last:
		r.expectsLast, x.stored = false, math.MaxUint64
		if p.Partial {
			x.stored = p.Changes
		}
	case r.expectsLast || x.LSN < p.LSN:
		return r.startOver(otherHistory)
	default:
		*p = position{
			Origin: p.Origin, LSN: x.LSN, Last: x.commit, Partial: true, Unverified: p.Unverified, Switchover: p.Switchover,
		}
	}
	return nil
}

func (r *run) rareChange(message []byte) error {
	parsed, err := pglogrepl.Parse(message)
	if err != nil {
		return fmt.Errorf("%w: %w", replication.ErrMalformed, err)
	}
	switch m := parsed.(type) {
	case *pglogrepl.LogicalDecodingMessage:
		return r.messageArrived(m)
	case *pglogrepl.TruncateMessage:
		for _, oid := range m.RelationIDs {
			if err := r.truncate(oid); err != nil {
				return err
			}
		}
	}
	return nil
}

// truncate deletes all keys of a table. The position is before this change, so another run would delete them again.
func (r *run) truncate(oid uint32) error {
	t, err := r.tableFor(oid)
	if err != nil {
		return err
	}
	if named := r.findTable(r.relations[oid]); named != nil { // also if it ignores its changes until a copy begins
		r.noteTruncate(named)
	}
	if t == nil {
		return nil
	}
	if t.state == store.Copying {
		r.dropTruncated()
	}
	return t.writer.DeleteBefore(t.writer.Next(), r.headers(store.OpTruncate), r.position)
}

// changeRow applies an insert, update or delete.
func (r *run) changeRow(kind pglogrepl.MessageType, message []byte) error {
	s := &r.scratch
	t, err := r.tableFor(replication.RelationID(message))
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
		if err := r.checkLabels(t); err != nil || t.state == store.Stopped {
			return err
		}
	}
	if t.layout.KeyColumns() == 0 {
		return r.changeKeyless(t, kind)
	}
	if hasBefore && !s.setKey(&s.oldKey, t.layout, &s.before) || hasAfter && !s.setKey(&s.key, t.layout, &s.after) {
		r.miss(t, "the stream had a change without the key of its row")
		return nil
	}
	if kind == pglogrepl.MessageTypeInsert && len(s.after.Unchanged) > 0 { // Postgres has made it of an update
		r.miss(t, "a row has entered the row filter by a change of its key, and the stream lacks its long values")
		return nil
	}
	moved := hasBefore && (!hasAfter || !bytes.Equal(s.oldKey, s.key))
	if hasAfter {
		if hasAfter, err = r.buildRow(t, moved); err != nil || t.state == store.Stopped {
			return err
		}
	}
	if moved {
		r.put(t, store.OpDelete, s.oldKey, nil)
	}
	switch {
	case !hasAfter:
	case kind == pglogrepl.MessageTypeInsert || moved:
		r.put(t, store.OpInsert, s.key, s.row)
	default:
		r.put(t, store.OpUpdate, s.key, s.row)
	}
	return nil
}

// setKey sets s.keyTexts and one of the keys of s to the key of a row. It reports whether the row has its key.
func (s *scratch) setKey(key *[]byte, l *pgtext.Layout, row *replication.Tuple) (ok bool) {
	if s.keyTexts, ok = l.KeyTexts(s.keyTexts[:0], row.Texts); ok {
		*key = l.AppendKey((*key)[:0], s.keyTexts)
	}
	return ok
}

// buildRow sets r.scratch.row to the row after the change, and reports whether it can be stored.
func (r *run) buildRow(t *table, moved bool) (ok bool, err error) {
	s := &r.scratch
	var converted [][]byte
	if len(s.after.Unchanged) > 0 {
		if converted, ok, err = r.findUnchanged(t, moved); !ok {
			return false, err
		}
	}
	s.row = t.layout.AppendRow(s.row[:0], s.after.Texts, converted)
	size := len(s.key) + len(s.row)
	if size > r.MaxRecordBytes && t.state != store.Waiting {
		r.stop(t, pgtext.TooLarge(s.key, size, r.MaxRecordBytes))
	}
	return size <= r.MaxRecordBytes, nil
}

// miss notes that a change of a table cannot be stored.
func (r *run) miss(t *table, reason string) {
	if t.state != store.Waiting {
		r.copyAgain(t, reason)
	}
}

func (r *run) put(t *table, operation string, key, row []byte) {
	t.writer.Put(r.headers(operation), key, row)
	if t.state == store.Copying {
		r.noteChange(key)
	}
}

// resetHeaders is called at the beginning of each transaction.
func (r *run) resetHeaders() { r.scratch.operation = "" }

// headers returns the headers for a record of the current transaction. They are valid until the next call.
func (r *run) headers(operation string) log.Headers {
	s, x := &r.scratch, &r.transaction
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
