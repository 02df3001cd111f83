package postgres

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/chunks"
	"leat/connectors/sources/postgres/pgsql"
	"leat/log"
	"leat/queries/source/store"
)

// A table without a key is a multiset of rows, see store.TableWriter.Add. An update removes the old row and adds the
// new one. Unlike a change by key, that must not be applied twice, so the second step of its copy is different:
//
//   - All chunks are read with one snapshot, and the transactions that it sees are skipped in the stream.
//   - The rows that other transactions add are stored at once. Those that they remove may not have been read yet, so
//     they are removed when the copy ends.
//   - Each reader begins with the first row, because it cannot get the snapshot of an earlier one.

// isKeyless reports whether the shape is that of a table without a key.
func (s shape) isKeyless() bool { return s.OID != 0 && len(s.Key) == 0 }

// keylessCopy is the part of a tableCopy for a table without a key.
type keylessCopy struct {
	// snapshot is that of all chunks. Until it is valid, all changes are skipped, and skipped has their transactions.
	snapshot pgsql.Snapshot
	skipped  []uint32
	removed  *store.DigestList
}

// skippedPerCheck is how many transactions are added to keylessCopy.skipped before the visible ones are dropped.
const skippedPerCheck = 1 << 16

// Some reasons for a copy of a table without a key.
const (
	oldRowIncomplete = "the stream had an update or a deletion without the whole old row"
	oldRowUnknown    = "the stream had an update or a deletion of a row that the topic did not have"
)

// reviewKeyless looks at what is particular to a table without a key in its last observation.
func (r *run) reviewKeyless(t *table) {
	switch o, s := &t.seen, &t.detail.Shape; {
	case o.Problem != "" || len(o.Key) > 0:
	case s.isKeyless() && s.InsertOnly != o.InsertOnly && (t.state == store.Following || t.state == store.Copying):
		r.copyAgain(t, "the replica identity of the table or its declaration as insert-only has changed")
	case o.InsertOnly && s.InsertOnly && t.state == store.Following:
		r.reviewModifications(t)
	}
}

// changeKeyless applies the change in r.scratch to a table without a key.
func (r *run) changeKeyless(t *table, kind pglogrepl.MessageType) error {
	if t.state == store.Waiting {
		return nil
	}
	if t.state == store.Copying {
		if skip, err := r.skipForCopy(); skip || err != nil {
			return err
		}
	}
	s := &r.scratch
	removes, adds := kind != pglogrepl.MessageTypeInsert, kind != pglogrepl.MessageTypeDelete
	if removes && t.detail.Shape.InsertOnly { // its keys may be those of rows with earlier columns
		r.miss(t, t.modified())
		return nil
	}
	if removes && len(s.before.Texts) == 0 || len(s.before.Unchanged)+len(s.after.Unchanged) > 0 {
		r.miss(t, oldRowIncomplete)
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
		if ok, err := r.removeRow(t, store.DigestOf(s.oldRow)); !ok || err != nil {
			return err
		}
	}
	if adds {
		r.addRow(t, r.headers(store.OpInsert), s.row)
	}
	return nil
}

// skipForCopy reports whether the rows of a copy include the current transaction.
func (r *run) skipForCopy() (skip bool, err error) {
	k, xid := &r.copy.keyless, r.transaction.xid
	if k.snapshot.Valid() {
		return k.snapshot.Sees(xid), nil
	}
	if n := len(k.skipped); n > 0 && k.skipped[n-1] == xid {
		return true, nil
	}
	if k.skipped = append(k.skipped, xid); len(k.skipped)%skippedPerCheck == 0 {
		now, err := r.control.CurrentSnapshot(r.ctx)
		if err != nil {
			return true, err
		}
		k.skipped = slices.DeleteFunc(k.skipped, now.Sees)
	}
	return true, nil
}

// removeRow reports whether the table can go on.
func (r *run) removeRow(t *table, d store.Digest) (ok bool, err error) {
	if t.state == store.Copying {
		return true, r.copy.keyless.removed.Append(d)
	}
	if ok, err = t.writer.Remove(r.headers(store.OpDelete), d, r.position); !ok && err == nil {
		r.miss(t, oldRowUnknown)
	}
	return ok, err
}

// addRow adds a row, or else stops the table and returns false.
func (r *run) addRow(t *table, headers log.Headers, row []byte) bool {
	if size := store.MaxGeneratedKey + len(row); size > r.MaxRecordBytes {
		r.stop(t, rowTooLarge(row, size, r.MaxRecordBytes))
		return false
	}
	t.writer.Add(headers, row)
	return true
}

// rowTooLarge is like tooLarge for a row without a key.
func rowTooLarge(row []byte, size, most int) string {
	return fmt.Sprintf("the row that begins with %.100s has %d bytes, and --max-record-bytes is %d: make the row "+
		"smaller or delete it, or raise the limit on all nodes", row, size, most)
}

// rewindKeyless makes the current copy begin again with its first row, if its table has no key. The rows that it has
// stored so far are deleted at its end, like those from before the copy.
func (r *run) rewindKeyless() {
	c, t := r.copy, r.copy.table
	if t.state != store.Copying || !c.shape.isKeyless() {
		return
	}
	r.dropChunk()
	c.keyless, c.awaited = keylessCopy{}, ""
	t.detail.Start, t.detail.Read = t.writer.Next(), false
	t.describe(func(d *store.Table) { d.Copied = 0 })
}

// storeKeyless is storePiece for a table without a key.
func (r *run) storeKeyless(p *chunks.Piece) error {
	c, t, k := r.copy, r.copy.table, &r.copy.keyless
	switch {
	case p.Skipped != nil:
		// The stream stands still until the reader has its snapshot, so that no further transactions are skipped.
		p.Skipped <- k.skipped
		select {
		case p = <-c.pieces:
			return r.storePiece(p)
		case <-r.ctx.Done():
			return nil
		}
	case p.Rewind:
		r.dropChunk()
		return nil
	case p.First:
		*k = keylessCopy{snapshot: p.Snapshot, removed: r.Writer.NewDigestList()}
	}
	headers := copyHeaders()
	for _, row := range p.Records() {
		if !r.addRow(t, headers, row) {
			return r.save()
		}
	}
	t.detail.Read = p.Last
	t.describe(func(d *store.Table) { d.Copied += int64(p.Len()) })
	p.Release()
	if t.detail.Read {
		r.dropChunk()
	}
	return r.save()
}

// finishKeyless removes the rows that the stream has removed during the current copy, after the rows from before the
// copy have been deleted. It reports whether the copy can end.
func (r *run) finishKeyless() (ok bool, err error) {
	t, removed := r.copy.table, r.copy.keyless.removed
	if removed == nil {
		return true, nil
	}
	headers := copyHeaders()
	ok, err = removed.Each(func(d store.Digest) (bool, error) {
		found, err := t.writer.Remove(headers, d, r.position)
		if err == nil {
			err = r.markIfLarge()
		}
		return found, err
	})
	if err != nil {
		return false, fmt.Errorf("delete the rows that %s has lost during its copy: %w", t.Name, err)
	}
	if !ok {
		r.copyAgain(t, oldRowUnknown)
	}
	return ok, nil
}
