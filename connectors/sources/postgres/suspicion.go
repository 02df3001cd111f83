package postgres

import (
	"maps"
	"slices"

	"leat/connectors/sources/postgres/catalog"
	"leat/queries/source/store"
)

// suspicion records that a table's catalog row versions differ from the stored ones, for a reason that may be harmless.
// The cut does not advance until the replication stream has caught up with that read of the catalogs. A cut in between
// could show a state that never existed: the name may have belonged to another table, or a partition may have had other
// rows. Then suspicions.settle decides whether the table needs a copy.
//
// A suspicion is not stored. The shape keeps its old versions until it is settled, so the next run raises it again.
type suspicion struct {
	seen       catalog.Observed
	until      lsn         // the position of a logical message to wait for; 0 until one is written
	comparison *comparison // rows to compare once the stream has passed a second message; may be nil
}

// reviewVersions checks whether the catalog row versions of t differ from the stored ones. Such a difference may be
// harmless, so it only records a suspicion, which is examined later.
func (ts *tableSet) reviewVersions(t *table) {
	if t.suspicion != nil {
		return
	}
	d := &t.detail
	changed := !d.Shape.Versions.Equal(t.seen.Versions)
	for _, m := range d.Partitions.FirstChanges {
		changed = changed || t.seen.Snapshot.Sees(m.Xid)
	}
	if changed {
		t.suspicion = &suspicion{seen: t.seen}
		ts.suspects = append(ts.suspects, t)
		return
	}
	// An older Horizon stays valid. To save writes, store the new one only when the topic has doubled in length.
	d.Horizon = t.seen.Horizon
	if t.writer.Next() > 2*t.horizonEnd {
		t.horizonEnd = t.writer.Next()
		t.describe(nil)
	}
}

func (ts *tableSet) hasSuspects() bool { return len(ts.suspects) > 0 }

func (ts *tableSet) clearSuspicion(t *table) {
	t.suspicion = nil
	ts.suspects = slices.DeleteFunc(ts.suspects, func(other *table) bool { return other == t })
}

// suspicions decides for each table in tableSet.suspects whether it needs a copy, once the replication stream has
// caught up with its catalog change.
type suspicions struct {
	*session
	progress       *progress
	tables         *tableSet
	examiner       *examiner
	partitionCache *partitionCache
}

// resolveSuspicions settles each suspicion whose logical message has arrived, and writes a message for the suspicions
// that have none yet. It is called between two transactions. An error ends the run and leaves the suspicion in place.
func (su *suspicions) resolveSuspicions() {
	if !su.tables.hasSuspects() || su.partitionCache.needsReconnect() {
		return
	}
	var (
		until lsn
		err   error
	)
	for _, t := range slices.Clone(su.tables.suspects) {
		if s := t.suspicion; err == nil && s.until != 0 && su.progress.reached >= s.until {
			err = su.settle(t)
		}
	}
	for _, t := range su.tables.suspects {
		if s := t.suspicion; err == nil && s.until == 0 {
			if until == 0 {
				until, err = su.emit("")
			}
			s.until = until
		}
	}
	if err != nil {
		su.fail(err)
	}
}

// settle decides what the suspicious catalog change of t requires. Either it queues a full copy, or it stores the new
// catalog row versions and queues a partial copy of the partitions that may differ from the topic.
func (su *suspicions) settle(t *table) (err error) {
	s := t.suspicion
	var wrong region
	if s.comparison == nil {
		var reason string
		if wrong, reason, err = su.examiner.findSuspectPartitions(t, s.seen); err != nil {
			return err
		}
		if reason != "" {
			su.tables.recopy(t, reason)
			return nil
		}
		if len(wrong.bounds) > 0 && t.state == store.Following && len(t.detail.Partitions.Queued) == 0 {
			if s.comparison, err = su.examiner.beginComparison(t, wrong); s.comparison != nil || err != nil {
				s.until = 0
				return err
			}
		}
	} else if equal, err := su.examiner.finishComparison(t, s.comparison); err != nil {
		return err
	} else if !equal {
		wrong = s.comparison.region
	}
	t.adopt(s.seen)
	su.queueCopy(t, wrong.bounds)
	t.describe(nil)
	if err := su.examiner.loadBounds(t, s.seen); err != nil {
		return err
	}
	su.tables.clearSuspicion(t)
	su.tables.reviewVersions(t) // the catalogs may have changed again meanwhile
	return nil
}

// adopt makes the catalog row versions in o the stored versions of t. All transactions that o sees must have arrived in
// the replication stream. The caller must call t.describe.
func (t *table) adopt(o catalog.Observed) {
	d, now := &t.detail, o.Versions
	was := d.Shape.Versions
	now.Types = maps.Clone(now.Types)
	for oid, version := range was.Types { // checkLabels may have added labels from a later observation
		if _, exists := t.seen.Versions.Types[oid]; exists {
			now.Types[oid] = version
		}
	}
	d.Partitions.forgetBounds(*was, o)
	maps.DeleteFunc(d.Partitions.FirstChanges, func(_ uint32, m firstChange) bool { return o.Snapshot.Sees(m.Xid) })
	if o.Snapshot.Sees(d.Truncated) {
		d.Truncated = 0
	}
	d.Shape.Versions, d.Horizon = &now, o.Horizon
}

// queueCopy takes t out of the cut until the rows within bounds have been copied. The caller must call t.describe.
func (su *suspicions) queueCopy(t *table, bounds []string) {
	if len(bounds) == 0 {
		return
	}
	su.Logger.Info("some partitions will be copied", "table", t.Name, "bounds", len(bounds))
	p := &t.detail.Partitions
	p.Queued = slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Queued, bounds))))
	su.tables.epoch++
	if t.state == store.Following {
		t.describe(func(d *store.Table) { d.Reason, d.Copied, d.Estimated = partitionsCopied, 0, 0 })
	}
}
