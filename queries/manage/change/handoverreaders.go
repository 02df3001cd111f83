package change

import (
	"context"
	"slices"

	"leat/queries/output"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// The queries that read a replaced query are rebuilt from its new results, including the backfill. If that would repeat
// rows in one of their sinks, they all get handovers too, one after the other:
//
//  1. A halted query is replaced only when its readers have emitted all that follows from its results.
//  2. The end of these results corresponds to the end of the backfill in the new ones. So the new version of a reader
//     takes over there, see engine.Predecessor.Backfills.

// handsOverReaders returns Handover.Readers for the version built of q. It is false if no dependent needs a handover,
// or one of them cannot have one.
func (s *Service) handsOverReaders(ctx context.Context, q, built *catalogue.Query) (bool, error) {
	dependents, err := s.catalogue.Dependents(q.Name)
	repeats := func(r *catalogue.Query) bool { return r.Unreadable == nil && r.AppendingSink() != nil }
	if err != nil || !slices.ContainsFunc(dependents, repeats) || !haveSameEventTimes(q, built) {
		return false, err
	}
	replaced := []string{q.Name}
	for _, r := range dependents {
		// A reader stops when one of its writers is replaced, so it could not finish the results of a second one.
		writers := slices.DeleteFunc(r.WriterNames(), func(name string) bool { return !slices.Contains(replaced, name) })
		if len(writers) != 1 || r.Unreadable != nil || r.Paused || s.rebuildOf(r) != nil || s.statuses.HasFailed(r) {
			return false, nil
		}
		p, err := s.catalogue.Compile(ctx, r)
		if err != nil {
			return false, err
		}
		skipsResults := func(from *spec.Source) bool { return from.Writer != nil && from.Start.Kind != spec.StartEarliest }
		obstacle, err := s.handoverObstacle(r, r, p)
		if obstacle != "" || err != nil || p.ChangesEveryMs > 0 || slices.ContainsFunc(r.Parsed.Topics(), skipsResults) {
			return false, err
		}
		// With another input, it could stop within a round, which its own readers would never finish.
		if readers, err := s.catalogue.Readers(r.Name); err != nil || readers != nil && len(p.Sources) > 1 {
			return false, err
		}
		replaced = append(replaced, r.Name)
	}
	return true, nil
}

// awaitedReaders returns the queries that have to finish the results of q before it is replaced.
func (rb *rebuilder) awaitedReaders(q *catalogue.Query) ([]*catalogue.Query, error) {
	if !q.Rebuild.Handover.Readers {
		return nil, nil
	}
	return rb.catalogue.Readers(q.Name)
}

// readersCanFinish reports whether the awaited readers would read all results of q if it stayed halted. They would not
// if one is paused or has failed, or if q has halted within a round, because readers may stop at the end of the last.
func (rb *rebuilder) readersCanFinish(q *catalogue.Query) bool {
	readers, _ := rb.awaitedReaders(q) // readersHaveFinished reports the errors of this function
	if readers == nil {
		return true
	}
	if slices.ContainsFunc(readers, func(r *catalogue.Query) bool { return r.Paused || rb.statuses.HasFailed(r) }) {
		return false
	}
	if q.IsHalting() && !rb.hasStopped(q) {
		return true
	}
	saved, _, _ := checkpoint.Load(rb.docs, q.Shard, q.ID)
	return saved.Whole == nil || int64(*saved.Whole) >= saved.Rows.Out
}

// readersHaveFinished reports whether the awaited readers have emitted all that follows from the results of q, which
// has halted.
func (rb *rebuilder) readersHaveFinished(ctx context.Context, q *catalogue.Query) (bool, error) {
	readers, err := rb.awaitedReaders(q)
	if err != nil || readers == nil {
		return err == nil, err
	}
	if err := rb.topics.Barrier(ctx, q.Shard); err != nil {
		return false, err
	}
	topic := output.Results.Topic(q.ID)
	results, err := rb.topics.Partition(topic, 0)
	if err != nil {
		return false, err
	}
	for _, r := range readers {
		saved, _, err := checkpoint.Load(rb.docs, r.Shard, r.ID)
		if err != nil || r.Unreadable != nil || len(saved.Sources) != len(r.Parsed.Topics()) || saved.Draining {
			return false, err
		}
		for i, source := range r.Parsed.Topics() {
			at := saved.Frontier().Read[i][0]
			if source.Topic == topic && at.Next < results.Next && !saved.Completed {
				return false, nil
			}
		}
	}
	return true, nil
}

// replacedWriter returns the query whose handover has made q outdated, if that is the only reason to rebuild q and the
// handover includes the readers. Otherwise it returns nil.
func (rb *rebuilder) replacedWriter(q *catalogue.Query) (found *catalogue.Query) {
	if q.Rebuild != nil || q.Truncated != nil || q.Unreadable != nil {
		return nil
	}
	for i := range q.Reads {
		w, err := rb.catalogue.Find(q.Reads[i].Name)
		switch {
		case err != nil:
			return nil
		case w.ID == q.Reads[i].ID:
		case w.Handover == nil || !w.Handover.Readers || len(w.Earlier) == 0:
			return nil
		case w.Earlier[len(w.Earlier)-1].ID != q.Reads[i].ID:
			return nil
		default:
			found = w
		}
	}
	return found
}

// awaitsTakeoverOfWriter reports whether the handover of q cannot begin yet, because that of its writer is incomplete.
func (rb *rebuilder) awaitsTakeoverOfWriter(q *catalogue.Query) bool {
	w := rb.replacedWriter(q)
	if w == nil {
		return false
	}
	saved, _, err := checkpoint.Load(rb.docs, w.Shard, w.ID)
	return err != nil || w.AwaitsTakeover(&saved)
}

// handoverOfReader returns the handover for the rebuild of q after a change of its inputs, or nil if it gets none.
func (rb *rebuilder) handoverOfReader(ctx context.Context, q *catalogue.Query) (*catalogue.Handover, error) {
	if rb.replacedWriter(q) == nil {
		return nil, nil
	}
	p, err := rb.catalogue.Compile(ctx, q)
	if err != nil {
		return nil, err
	}
	waits, _ := p.Waits()
	return &catalogue.Handover{SameTime: waits, Readers: true, Halt: true}, nil
}
