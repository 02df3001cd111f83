package postgres

import (
	"maps"
	"slices"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// suspicion means that a table has other versions than its shape says, for a reason that may be harmless. The cut stays
// where it is until the stream has passed the observation, because the states in between may never have existed: the
// name may have been that of another table, or a partition may have had other rows. The suspicion is settled then.
//
// It is not stored. The shape keeps its versions until it is settled, so the next run finds it again.
type suspicion struct {
	seen       catalog.Observed
	until      lsn         // 0 until a message has been written for it
	comparison *comparison // nil unless the rows of some partitions have been read; it waits for the stream once more
}

func (r *run) suspect(t *table) {
	t.suspicion = &suspicion{seen: t.seen}
	r.suspects = append(r.suspects, t)
}

func (r *run) hasSuspects() bool { return len(r.suspects) > 0 }

func (r *run) clearSuspicion(t *table) {
	t.suspicion = nil
	r.suspects = slices.DeleteFunc(r.suspects, func(other *table) bool { return other == t })
}

// resolveSuspicions settles those that the stream has passed. It is called between two transactions. An error ends the
// run and leaves the suspicion in place.
func (r *run) resolveSuspicions() {
	if len(r.suspects) == 0 || r.needsRenewal() {
		return
	}
	var (
		until lsn
		err   error
	)
	for _, t := range slices.Clone(r.suspects) {
		if s := t.suspicion; err == nil && s.until != 0 && r.reached >= s.until {
			err = r.settle(t)
		}
	}
	for _, t := range r.suspects {
		if s := t.suspicion; err == nil && s.until == 0 {
			if until == 0 {
				until, err = r.control.Emit(r.ctx, r.slot, "")
			}
			s.until = until
		}
	}
	if err != nil {
		r.fail(err)
	}
}

// settle has a table copied, or else gives it the versions of its suspicion and has the partitions copied that need it.
func (r *run) settle(t *table) (err error) {
	s := t.suspicion
	var wrong region
	if s.comparison == nil {
		var reason string
		if wrong, reason, err = r.findSuspectPartitions(t, s.seen); err != nil {
			return err
		}
		if reason != "" {
			r.copyAgain(t, reason)
			return nil
		}
		if len(wrong.bounds) > 0 && t.state == store.Following && len(t.detail.Parts.Queued) == 0 {
			if s.comparison, err = r.beginComparison(t, wrong); s.comparison != nil || err != nil {
				s.until = 0
				return err
			}
		}
	} else if equal, err := r.finishComparison(t, s.comparison); err != nil {
		return err
	} else if !equal {
		wrong = s.comparison.region
	}
	t.adopt(s.seen)
	r.queueCopy(t, wrong.bounds)
	t.describe(nil)
	if err := r.loadBounds(t, s.seen); err != nil {
		return err
	}
	r.clearSuspicion(t)
	r.reviewVersions(t) // there may have been further observations
	return nil
}

// adopt gives a table the versions of an observation that the stream has passed. The caller describes the table.
func (t *table) adopt(o catalog.Observed) {
	d, now := &t.detail, o.Versions
	was := d.Shape.Versions
	now.Types = maps.Clone(now.Types)
	for oid, version := range was.Types { // checkLabels may have added some of a later observation
		if _, exists := t.seen.Versions.Types[oid]; exists {
			now.Types[oid] = version
		}
	}
	d.Parts.forgetBounds(*was, o)
	maps.DeleteFunc(d.Parts.FirstChanges, func(_ uint32, m firstChange) bool { return o.Snapshot.Sees(m.Xid) })
	if o.Snapshot.Sees(d.Truncated) {
		d.Truncated = 0
	}
	d.Shape.Versions, d.Horizon = &now, o.Horizon
	t.keepIdentity(o)
}

// queueCopy takes a table out of the cut until some bounds have been copied. The caller describes the table.
func (r *run) queueCopy(t *table, bounds []string) {
	if len(bounds) == 0 {
		return
	}
	r.Logger.Info("some partitions will be copied", "table", t.Name, "bounds", len(bounds))
	p := &t.detail.Parts
	p.Queued = slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Queued, bounds))))
	t.detail.Shape.Identity = introspect.Identity{} // see keepIdentity
	r.epoch++
	if t.state == store.Following {
		t.describe(func(d *store.Table) { d.Reason, d.Copied, d.Estimated = partitionsCopied, 0, 0 })
	}
}
