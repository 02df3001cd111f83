package retention

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"leat/internal/feature"
	"leat/log/bus"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// settleAfter is how long a replaced version stays whole after its last use. A statement that has looked up the query
// before the switch may still be reading its logs.
const settleAfter = time.Second

// settleEarlier sets Version.Settled in the replaced versions of q that are due. That releases their state, their
// views and their backfills, whatever the retention is.
func (t *Trimmer) settleEarlier(ctx context.Context, q *catalogue.Query) error {
	if t.Version != nil && !t.Version().Has(feature.Changes) { // an older node expects all logs of a version
		return nil
	}
	for i, v := range q.Earlier {
		if v.Settled != nil || !t.leadsVersion(v) {
			continue
		}
		settled, err := t.ifUnused(v, q.WithEarlier()[i+1])
		if err == nil && settled != nil && t.unused.hasLasted(v.ID, t.Clock.Now()) {
			err = t.settle(ctx, v, settled)
		}
		if err != nil {
			return fmt.Errorf("release a replaced version of query %q: %w", q.Name, err)
		}
	}
	return nil
}

// ifUnused returns Version.Settled for the replaced version v, or nil if it is still in use. next is its successor.
func (t *Trimmer) ifUnused(v, next *catalogue.Query) (*catalogue.Settled, error) {
	saved, _, err := checkpoint.Load(t.Docs, v.Shard, v.ID)
	if err != nil || saved.Ends == nil || t.Pins != nil && len(t.Pins.Pinned(v.ID)) > 0 {
		return nil, err
	}
	if own, err := next.Bounds(t.Docs); err != nil || next.AwaitsTakeover(&own) {
		return nil, err
	}
	if inUse, err := t.isUsedByDifference(v, next); inUse || err != nil {
		return nil, err
	}
	if staged, err := sink.HasStaged(t.Topics, v.ID); staged || err != nil {
		return nil, err
	}
	for i := range v.Sinks {
		to := &v.Sinks[i]
		if done, err := t.Catalogue.SinkPosition(v, to); err != nil || done < saved.Ends[to.Log] {
			return nil, err
		}
	}
	return &catalogue.Settled{TookOver: saved.TookOver, Ends: saved.Ends}, nil
}

func (t *Trimmer) settle(ctx context.Context, v *catalogue.Query, settled *catalogue.Settled) error {
	return t.Catalogue.Change(ctx, func(txn *bus.Txn, _ *catalogue.IDs) (bool, error) {
		now, err := t.Catalogue.Find(v.Name)
		if err != nil {
			return true, unlessDeleted(err)
		}
		e := now.Entry
		at := slices.IndexFunc(e.Earlier, func(other catalogue.Version) bool { return other.ID == v.ID })
		if at < 0 || e.Earlier[at].Settled != nil {
			return true, nil
		}
		e.Earlier = slices.Clone(e.Earlier)
		e.Earlier[at].Settled, txn.Frees = settled, true
		return false, catalogue.Put(txn, e)
	})
}

// unusedSince has the time at which each version was first found to be unused, by its ID.
type unusedSince map[string]time.Time

// hasLasted notes that a version is unused, and reports whether that has been so for settleAfter.
func (u unusedSince) hasLasted(id string, now time.Time) bool {
	maps.DeleteFunc(u, func(_ string, since time.Time) bool { return now.Sub(since) > time.Hour })
	if _, known := u[id]; !known {
		u[id] = now
	}
	return now.Sub(u[id]) >= settleAfter
}
