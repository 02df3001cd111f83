package change

import (
	"context"
	"time"

	"leat/log/bus"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// A handover is a rebuild whose new version continues exactly where the old one ends. Both are in the same shard, so
// one node runs both jobs and takes these steps:
//
//	follow     the new job reads up to the old job's committed offsets, again and again (engine/handover.go)
//	halt       when such a pass is short, Handover.Halt is set; the old job emits what it can, commits and ends
//	replace    when the new job has reached that checkpoint, its version becomes the current one
//	retire     the old checkpoint becomes final, as in any rebuild
//	take over  the new job, which is at that checkpoint, records the ends of its own logs and reads on
//
// The rows that the new job has written before it takes over are its backfill. Its view, the queries that read it and
// sinks with a key need them. The results, the late rows, the dead letters and all other sinks begin after them.
//
// Invariants:
//
//  1. The new job never passes a committed checkpoint of the old one, and takes over only at the final one. So each
//     record leads to visible output in exactly one version. This relies on the two checkpoints alone: a stale job or
//     rebuilder on a former leader can only make the new job take another pass.
//  2. Every step before "replace" can be undone. If the new job fails or the rebuild is cancelled, the old job
//     continues from its checkpoint.
//  3. No row of the new version is visible in its results or its sinks before it has taken over.
//  4. The old version is kept until then, see package retention.

// maxHaltingPass is the longest pass after which the old job is halted. The query emits nothing during the next pass,
// which is about as long.
const maxHaltingPass = time.Second

// advanceHandover takes the step "halt" or "replace" for q if it is due.
func (rb *rebuilder) advanceHandover(ctx context.Context, q *catalogue.Query) error {
	next := rb.runner.Find(q.Rebuild.ID)
	if next == nil {
		return nil
	}
	pass := next.LastPass()
	switch {
	case next.HasEnded() || !rb.readersCanFinish(q): // the handover cannot be completed now
		return rb.setHalt(ctx, q, false)
	case pass == nil:
		return nil
	case !q.IsHalting():
		return rb.setHalt(ctx, q, pass.Took <= maxHaltingPass || rb.hasStopped(q))
	case !pass.Halting || !rb.hasStopped(q):
		return nil
	}
	saved, version, err := checkpoint.Load(rb.docs, q.Shard, q.ID)
	if err != nil || version != pass.Version || saved.Draining && !q.Rebuild.Handover.AllowLoss {
		return err
	}
	if done, err := rb.readersHaveFinished(ctx, q); err != nil || !done {
		return err
	}
	return rb.replace(ctx, q)
}

// hasStopped reports whether the current version of q commits no more epochs.
func (rb *rebuilder) hasStopped(q *catalogue.Query) bool {
	if r := rb.runner.Find(q.ID); r != nil {
		return r.HasEnded()
	}
	return q.Paused
}

// setHalt stores Handover.Halt for the new version of q, unless q has been changed meanwhile.
func (rb *rebuilder) setHalt(ctx context.Context, q *catalogue.Query, halt bool) error {
	if q.IsHalting() == halt {
		return nil
	}
	return rb.catalogue.Change(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		now, err := rb.catalogue.Find(q.Name)
		if err != nil || now.Revision != q.Revision {
			return true, nil // the rebuilder notices the change, and examines the query again
		}
		h := *now.Rebuild.Handover
		h.Halt = halt
		return false, catalogue.Put(t, withHandover(now, &h))
	})
}

// withHandover returns the entry of q with another handover for the version that is being built.
func withHandover(q *catalogue.Query, h *catalogue.Handover) catalogue.Entry {
	e := q.Entry
	e.Rebuild = new(*e.Rebuild)
	e.Rebuild.Handover = h
	return e
}
