package postgres

import (
	"fmt"
	"slices"

	"leat/connectors/sources/postgres/chunks"
	"leat/connectors/sources/postgres/pgsql"
	"leat/queries/source/store"
)

// keylessCopy is the part of a tableCopy for a table without a key.
type keylessCopy struct {
	// snapshot is the one snapshot in which all chunks are read. Until it has been taken, all streamed changes of the
	// table are skipped, and the field skipped lists their transactions.
	snapshot pgsql.Snapshot
	skipped  []uint32
	removed  *store.DigestList
}

// Each time keylessCopy.skipped has grown by skippedPerCheck, the transactions that have become visible are removed
// from it.
const skippedPerCheck = 1 << 16

// skipForCopy reports whether the stream has to skip the current transaction, because the copy's snapshot includes it.
func (cp *copier) skipForCopy() (skip bool, err error) {
	k, xid := &cp.tables.copying.keyless, cp.tx.xid
	if k.snapshot.Valid() {
		return k.snapshot.Sees(xid), nil
	}
	if n := len(k.skipped); n > 0 && k.skipped[n-1] == xid {
		return true, nil
	}
	if k.skipped = append(k.skipped, xid); len(k.skipped)%skippedPerCheck == 0 {
		now, err := cp.control.CurrentSnapshot(cp.ctx)
		if err != nil {
			return true, err
		}
		k.skipped = slices.DeleteFunc(k.skipped, now.Sees)
	}
	return true, nil
}

// rewindKeyless restarts the current copy at the first row, if its table has no key. The rows stored so far are deleted
// at the end of the copy, together with the rows from before the copy.
func (cp *copier) rewindKeyless() {
	c, t := cp.tables.copying, cp.tables.copying.table
	if t.state != store.Copying || !c.shape.isKeyless() {
		return
	}
	c.dropChunk()
	c.keyless, c.awaited = keylessCopy{}, ""
	t.detail.Start, t.detail.Read = t.writer.Next(), false
	t.describe(func(d *store.Table) { d.Copied = 0 })
}

// storeKeyless handles a row batch from the reader goroutine for a table without a key.
func (cp *copier) storeKeyless(p *chunks.RowBatch) error {
	c, t, k := cp.tables.copying, cp.tables.copying.table, &cp.tables.copying.keyless
	switch {
	case p.Skipped != nil:
		// Block the stream until the reader has its snapshot, so that no further transactions are skipped.
		p.Skipped <- k.skipped
		select {
		case p = <-c.rowBatches:
			return cp.storeRowBatch(p)
		case <-cp.ctx.Done():
			return nil
		}
	case p.Rewind:
		c.dropChunk()
		return nil
	case p.First:
		*k = keylessCopy{snapshot: p.Snapshot, removed: cp.Writer.NewDigestList()}
	}
	headers := copyHeaders()
	for _, row := range p.Records() {
		if !cp.tables.addRow(t, headers, row) {
			return cp.verifier.save()
		}
	}
	t.detail.Read = p.Last
	t.describe(func(d *store.Table) { d.Copied += int64(p.Len()) })
	p.Release()
	if t.detail.Read {
		c.dropChunk()
	}
	return cp.verifier.save()
}

// finishKeyless applies the deletions that the stream has delivered during the current copy. The records from before
// the copy must have been deleted already. It reports whether the copy can end.
func (cp *copier) finishKeyless() (ok bool, err error) {
	t, removed := cp.tables.copying.table, cp.tables.copying.keyless.removed
	if removed == nil {
		return true, nil
	}
	headers := copyHeaders()
	ok, err = removed.Each(func(d store.Digest) (bool, error) {
		found, err := t.writer.Remove(headers, d, cp.progress.position)
		if err == nil {
			err = cp.progress.markIfLarge()
		}
		return found, err
	})
	if err != nil {
		return false, fmt.Errorf("delete the rows that %s has lost during its copy: %w", t.Name, err)
	}
	if !ok {
		cp.tables.recopy(t, oldRowUnknown)
	}
	return ok, nil
}
