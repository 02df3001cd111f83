package postgres

import (
	"slices"

	"leat/queries/source/store"
)

const partitionsCopied = "a partition has been attached, detached, dropped or truncated, so only its rows are copied"

func (t *table) hasQueuedCopy() bool { return len(t.detail.Partitions.Queued) > 0 }

// isChangingColumns reports whether t has a migration or a backfill. A partial copy has to wait for those, because it
// would leave the other rows with the old columns.
func (t *table) isChangingColumns() bool { return t.migration != nil || t.detail.Backfill != nil }

// isPartlyCopied reports whether a copy of only some partitions of t is in progress.
func (t *table) isPartlyCopied() bool { return len(t.detail.Partitions.Copying) > 0 }

// beginQueuedCopy begins the current copy for a table that is in the state Following. It copies only the queued
// partitions, unless the user has requested a full copy or their bounds are unusable.
func (cp *copier) beginQueuedCopy() {
	t := cp.tables.copying.table
	if !t.isRequested() && t.isChangingColumns() { // the last observation has started a migration
		cp.tables.endCopy()
		return
	}
	p := &t.detail.Partitions
	queued, usable := p.Queued, p.checkNames(t.detail.Shape) && len(p.Queued) <= maxBounds
	p.Queued = nil
	switch {
	case t.isRequested():
		cp.beginCopy(requested)
	case !usable:
		cp.beginCopy(partitionsChanged)
	default:
		p.Copying = queued
		cp.beginCopy(partitionsCopied)
		t.describe(func(d *store.Table) { d.Estimated = 0 })
	}
}

// deleteOldKeys deletes the keys whose newest record is older than the copy. ok is false if the table needs another
// copy.
func (cp *copier) deleteOldKeys(t *table) (ok bool, err error) {
	headers := copyHeaders()
	if !t.isPartlyCopied() {
		return true, t.writer.DeleteBefore(t.detail.Start, headers, cp.progress.position)
	}
	ok, err = cp.examiner.keysWithin(t, t.detail.Partitions.Copying, 0, t.detail.Start, func(key []byte) bool {
		t.writer.Put(headers, key, nil)
		return true
	})
	if !ok && err == nil {
		cp.tables.recopy(t, partitionsChanged)
	}
	return ok, err
}

// noteCopiedPartitions is called before the copy stores rows from the partitions oids. It records those partitions that
// are new. Otherwise a partition could be attached, copied and detached again between two reads of the catalogs without
// being noticed.
func (cp *copier) noteCopiedPartitions(t *table, oids []uint32) error {
	isNew := func(oid uint32) bool {
		_, changed := t.detail.Partitions.FirstChanges[oid]
		return !changed && t.detail.Shape.Versions.Files[oid].Node == 0
	}
	if !slices.ContainsFunc(oids, isNew) {
		return nil
	}
	if err := cp.reviewer.observeTable(t); err != nil || t.state != store.Copying {
		return err
	}
	for _, oid := range oids {
		if isNew(oid) && t.seen.Storage[oid].Creator == 0 { // if created as a partition, all its rows are streamed
			// Any transaction ID that the observation sees will do.
			t.detail.Partitions.note(oid, firstChange{Xid: uint32(t.seen.Horizon - 1), Offset: t.writer.Next()})
		}
	}
	t.describe(nil)
	cp.tables.reviewVersions(t)
	return nil
}
