package postgres

import (
	"fmt"
	"math"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/replication"
	"leat/queries/source/store"
)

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

// noteTruncate remembers that the current transaction has given new files to a table.
func (r *run) noteTruncate(t *table) {
	t.detail.Truncated = r.transaction.xid
	for oid := range t.seen.Versions.Files {
		delete(r.transaction.descriptions, oid)
	}
	t.describe(nil)
}
