package postgres

import (
	"fmt"
	"math"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/replication"
	"leat/queries/source/store"
)

// transaction is the transaction that is being applied, or else the last one.
type transaction struct {
	commit
	open    bool
	xid     uint32
	changes uint64 // how many of its changes have arrived
	stored  uint64 // how many of its changes an earlier run has stored

	described    [2]*relation   // the last two Relation messages since the last change, padded with nil
	descriptions map[uint32]int // number of Relation messages by table OID; reset by TRUNCATE
}

// applier dispatches the messages of the replication stream. After a restart, it skips the changes that are already
// stored.
type applier struct {
	*session
	tx         *transaction
	progress   *progress
	slotKeeper *slotKeeper
	verifier   *verifier
	copier     *copier
	matcher    *matcher
	rows       *rowWriter
}

func (ap *applier) applyBatch(batch []byte) (err error) {
	for len(batch) > 0 && err == nil {
		var m replication.Message
		switch m, batch, err = replication.Next(batch); {
		case err != nil:
		case m.Data != nil:
			err = ap.apply(m.Data)
		default:
			err = ap.keepalive(m.WALEnd, m.ReplyRequested)
		}
	}
	return err
}

// keepalive records that Postgres has read its WAL up to the position at. Usually the position is stored only at the
// next tick, because every commit in any database can cause a keepalive. It is stored at once if the server has asked
// for a reply, because a server that shuts down waits for the confirmation.
func (ap *applier) keepalive(at lsn, asked bool) error {
	if ap.tx.open {
		return nil
	}
	resuming := ap.progress.resuming
	if err := ap.reach(at); err != nil || ap.progress.resuming {
		return err
	}
	if resuming || asked && ap.progress.reached > ap.progress.position.LSN || ap.verifier.hasPassedSample() {
		return ap.verifier.save()
	}
	return nil
}

// reach records that all transactions before the WAL position at have arrived.
func (ap *applier) reach(at lsn) error {
	pr := ap.progress
	pr.reached = max(pr.reached, at)
	if !pr.resuming {
		return nil
	}
	if pr.expectsLast && pr.reached > pr.position.Last.LSN {
		return ap.slotKeeper.restartWithNewSlot(otherHistory)
	}
	if !pr.expectsLast && pr.reached >= pr.position.LSN {
		pr.resuming = false
		ap.stream.EnableConfirming()
	}
	return nil
}

// apply applies a message of pgoutput.
func (ap *applier) apply(message []byte) error {
	switch pglogrepl.MessageType(message[0]) {
	case pglogrepl.MessageTypeBegin:
		b, err := replication.ParseBegin(message)
		*ap.tx = transaction{commit: commit{b.CommitLSN, b.TimeUs}, open: true, xid: b.Xid}
		ap.rows.resetHeaders()
		return err
	case pglogrepl.MessageTypeCommit:
		end, err := replication.ParseCommit(message)
		if err != nil {
			return err
		}
		return ap.commit(end)
	case pglogrepl.MessageTypeInsert, pglogrepl.MessageTypeUpdate, pglogrepl.MessageTypeDelete,
		pglogrepl.MessageTypeTruncate:
		return ap.change(message)
	case pglogrepl.MessageTypeMessage:
		if transactional, err := replication.IsTransactional(message); !transactional {
			return err
		}
		return ap.change(message)
	case pglogrepl.MessageTypeRelation:
		m, err := pglogrepl.Parse(message)
		if err != nil {
			return fmt.Errorf("%w: %w", replication.ErrMalformed, err)
		}
		ap.matcher.describeRelation(m.(*pglogrepl.RelationMessage))
	}
	return nil
}

func (ap *applier) commit(end lsn) error {
	x := ap.tx
	x.open = false
	if x.stored != math.MaxUint64 && x.changes < x.stored {
		return ap.slotKeeper.restartWithNewSlot("Postgres has sent a transaction again with fewer changes")
	}
	// Before Postgres 15, the stream also contains the transactions on other tables, without their changes.
	if x.changes == 0 {
		return ap.keepalive(end, false)
	}
	if err := ap.reach(end); err != nil {
		return err
	}
	ap.progress.position.Partial, ap.progress.position.Changes = false, 0
	ap.verifier.noteCommit(end)
	if err := ap.verifier.advance(); err != nil {
		return err
	}
	if ap.verifier.noted && ap.Writer.Unmarked() < markBytes {
		return nil // wait for the catalog check, so that one write stores both records and cut
	}
	return ap.progress.mark()
}

// change applies a row change, a truncation or a transactional logical message, and counts it in position.Changes. It
// skips a message that was already stored before a restart.
func (ap *applier) change(message []byte) (err error) {
	x, kind := ap.tx, pglogrepl.MessageType(message[0])
	if x.changes == 0 {
		if err := ap.firstChange(); err != nil {
			return err
		}
	}
	// A change of a partition is preceded by two Relation messages: for its root table, and for itself.
	if root := x.described[0]; root != nil && kind != pglogrepl.MessageTypeTruncate {
		root.partition = x.described[1].RelationID
	}
	x.described = [2]*relation{}
	if x.changes++; x.changes <= x.stored {
		return nil
	}
	if kind == pglogrepl.MessageTypeTruncate || kind == pglogrepl.MessageTypeMessage {
		err = ap.applyTruncateOrMessage(message)
	} else {
		err = ap.rows.changeRow(kind, message)
	}
	ap.progress.position.Changes = x.changes
	if err != nil {
		return err
	}
	return ap.progress.markIfLarge()
}

// firstChange is called for the first change of a transaction. It checks that the transaction continues the stored
// position, and updates the position to point into the transaction.
func (ap *applier) firstChange() error {
	x, p := ap.tx, &ap.progress.position
	switch {
	case ap.progress.expectsLast && x.commit == p.Last:
		ap.progress.expectsLast, x.stored = false, math.MaxUint64
		if p.Partial {
			x.stored = p.Changes
		}
	case ap.progress.expectsLast || x.LSN < p.LSN:
		return ap.slotKeeper.restartWithNewSlot(otherHistory)
	default:
		*p = position{
			Origin: p.Origin, LSN: x.LSN, Last: x.commit, Partial: true, Unverified: p.Unverified, Switchover: p.Switchover,
		}
	}
	return nil
}

func (ap *applier) applyTruncateOrMessage(message []byte) error {
	parsed, err := pglogrepl.Parse(message)
	if err != nil {
		return fmt.Errorf("%w: %w", replication.ErrMalformed, err)
	}
	switch m := parsed.(type) {
	case *pglogrepl.LogicalDecodingMessage:
		return ap.copier.messageArrived(m)
	case *pglogrepl.TruncateMessage:
		for _, oid := range m.RelationIDs {
			if err := ap.truncate(oid); err != nil {
				return err
			}
		}
	}
	return nil
}

// truncate applies a TRUNCATE by deleting all keys from the table's topic. The stored position advances only
// afterwards, so the deletion is repeated if the source fails halfway.
func (ap *applier) truncate(oid uint32) error {
	t, err := ap.matcher.tableFor(oid)
	if err != nil {
		return err
	}
	// Record the truncation even if t is nil because the table ignores changes until its copy begins.
	if named := ap.matcher.findTable(ap.matcher.relations[oid]); named != nil {
		ap.noteTruncate(named)
	}
	if t == nil {
		return nil
	}
	if t.state == store.Copying {
		ap.copier.dropTruncated()
	}
	return t.writer.DeleteBefore(t.writer.Next(), ap.rows.headers(store.OpTruncate), ap.progress.position)
}

// noteTruncate records that the current transaction has truncated t, so that t's new data files in Postgres are not
// mistaken for a rewrite.
func (ap *applier) noteTruncate(t *table) {
	t.detail.Truncated = ap.tx.xid
	for oid := range t.seen.Versions.Files {
		delete(ap.tx.descriptions, oid)
	}
	t.describe(nil)
}
