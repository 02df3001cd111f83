package change

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/log"
	"leat/queries/engine/monitor"
	"leat/queries/manage/status"
	"leat/queries/output"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// The queries that read a replaced query are computed again from its new results, including the backfill. They get
// handovers too, one after the other:
//
//  1. A halted query is replaced only when its readers have emitted all that follows from its results, and have halted
//     too. Their jobs cannot start afterwards, so they could not complete an output that a crash has interrupted.
//  2. The end of these results corresponds to the end of the backfill in the new ones. So the new version of a reader
//     takes over there, see engine.Predecessor.Backfills.
//
// A reader with a second input may find no cut that has the last results, because the halted query reaches no further
// moment. If none of its rows is final, it halts before these results, and its difference has what follows from them.
//
// A dependent that cannot take these steps gets a plain rebuild, and so do the queries that depend on it. If that would
// repeat rows in a sink, the change is refused, or waits if it has already begun.

// exceptedReaders returns Handover.Except for a replacement of q.
func (s *Service) exceptedReaders(ctx context.Context, q *catalogue.Query) (except []string, _ error) {
	dependents, err := s.catalogue.Dependents(q.Name)
	if err != nil {
		return nil, err
	}
	replaced := []string{q.Name}
	var unfit []string // their readers cannot be handed over
	for _, r := range dependents {
		// A reader stops when one of its writers is replaced, so it could not finish the results of a second one.
		writers := slices.DeleteFunc(r.WriterNames(), func(name string) bool { return !slices.Contains(replaced, name) })
		follows := len(writers) == 1 && !slices.Contains(unfit, writers[0])
		if follows {
			if follows, err = s.canFollowHandover(ctx, r); err != nil {
				return nil, err
			}
		}
		if !follows {
			except = append(except, r.Name)
		}
		if !follows || len(r.Parsed.Topics()) > 1 { // with another input, it may stop within a round
			unfit = append(unfit, r.Name)
		}
		replaced = append(replaced, r.Name)
	}
	return except, nil
}

// canFollowHandover reports whether the dependent r can be handed over after the query that it reads.
func (s *Service) canFollowHandover(ctx context.Context, r *catalogue.Query) (bool, error) {
	obstacle, err := s.handoverObstacle(r)
	if obstacle != "" || err != nil || r.Paused || r.Rebuild != nil || s.isSwitching(r) || s.statuses.HasFailed(r) {
		return false, err
	}
	skipsResults := func(from *spec.Source) bool { return from.Writer != nil && from.Start.Kind != spec.StartEarliest }
	if slices.ContainsFunc(r.Parsed.Topics(), skipsResults) {
		return false, nil
	}
	_, err = s.catalogue.Compile(ctx, r)
	return err == nil, retryableOnly(err)
}

// rebuiltDependents says which dependents of q write their rows again, because h does not include them. That needs no
// consent. Those with a sink without a key do need it, and are left to sweep.Losses.
func (s *Service) rebuiltDependents(q *catalogue.Query, h *catalogue.Handover) (losses sweep.LossList, _ error) {
	dependents, err := s.catalogue.Dependents(q.Name)
	for _, r := range dependents {
		if h.Includes(r.Name) || r.Unreadable != nil || appendsToSink(r) {
			continue
		}
		because, targets := "", "its results"
		if r.Paused {
			because = " while it is paused"
		} else if s.statuses.HasFailed(r) {
			because = " after it has failed"
		}
		if r.KeyedSink() != nil {
			targets += " and its sink"
		}
		losses = append(losses, sweep.Repetition(fmt.Sprintf("query %q depends on it, and cannot be replaced%s, so it is "+
			"rebuilt: %s would get all rows again", r.Name, because, targets)))
	}
	return losses, err
}

// repeatsAfterWriter reports whether a sink of built, a new version, or of a dependent would get its rows again after
// the handover, because a query that built depends on is being rebuilt without handing built over.
func (s *Service) repeatsAfterWriter(built *catalogue.Query) (bool, error) {
	if appends, err := s.feedsAppendingSink(built); err != nil || !appends {
		return false, err
	}
	chain := []string{built.Name}
	for _, name := range built.Reads.Names() {
		chain = append(chain, s.WithWriters(name)...)
	}
	for _, name := range chain[1:] {
		w, err := s.catalogue.Find(name)
		if err != nil {
			return false, err
		}
		outdated, err := s.catalogue.Outdated(newest(w))
		if err != nil {
			return false, err
		}
		if outdated != "" || newest(w).Truncated != nil {
			if s.rebuilder.replacedWriter(w) == nil {
				return true, nil
			}
		} else if w.Rebuild != nil && !s.statuses.HasFailed(w.Rebuild) {
			if slices.ContainsFunc(chain, func(name string) bool { return !w.Rebuild.Handover.Includes(name) }) {
				return true, nil
			}
		}
	}
	return false, nil
}

// awaitedReaders returns the queries that have to finish the results of q before it is replaced.
func (rb *rebuilder) awaitedReaders(q *catalogue.Query) (awaited []*catalogue.Query, _ error) {
	readers, err := rb.catalogue.Readers(q.Name)
	for _, r := range readers {
		if q.Rebuild.Handover.Includes(r.Name) {
			awaited = append(awaited, r)
		}
	}
	return awaited, err
}

// stuckReaders returns the awaited readers that would not read all results of q if it stayed halted. That is so if a
// reader does not run or is being rebuilt, and if q has halted within a round, because a reader may stop before it.
func (rb *rebuilder) stuckReaders(q *catalogue.Query) ([]*catalogue.Query, error) {
	readers, err := rb.awaitedReaders(q)
	if err != nil || readers == nil {
		return nil, err
	}
	if q.IsHalting() && rb.hasStopped(q) {
		saved, _, err := checkpoint.Load(rb.docs, q.Shard, q.ID)
		if err != nil || saved.Whole != nil && int64(*saved.Whole) < saved.Rows.Out && saved.HoldsChanges() {
			return readers, err
		}
	}
	var stuck []*catalogue.Query
	for _, r := range readers {
		writer, err := rb.catalogue.Outdated(r)
		if err != nil {
			return nil, err
		}
		_, version, err := checkpoint.Load(rb.docs, r.Shard, r.ID)
		if err != nil {
			return nil, err
		}
		if writer != "" || version == 0 || r.Unreadable != nil || r.Paused || r.Rebuild != nil ||
			rb.statuses.HasFailed(r) {
			stuck = append(stuck, r)
		}
	}
	return stuck, nil
}

// giveUpOn leaves stuck readers of q to plain rebuilds. If that would repeat rows in a sink without the caller's
// consent, it lets q continue instead, until the readers can finish.
func (rb *rebuilder) giveUpOn(ctx context.Context, q *catalogue.Query, stuck []*catalogue.Query) error {
	var names []string
	for _, r := range stuck {
		names = append(names, r.Name)
	}
	affected, err := rb.catalogue.WithDependents(names)
	if err != nil {
		return err
	}
	h := *q.Rebuild.Handover
	for _, r := range affected {
		if !h.Includes(r.Name) {
			continue
		}
		if slices.ContainsFunc(r.Jobs(), appendsToSink) && !h.AllowLoss {
			// An outdated query cannot continue. It stays halted, so that the new versions of readers do not wait for it.
			if writer, err := rb.catalogue.Outdated(q); err != nil || writer != "" {
				return err
			}
			return rb.setHalt(ctx, q, false)
		}
		h.Except = append(slices.Clip(h.Except), r.Name)
	}
	return rb.putHandover(ctx, q, &h)
}

// feedsAppendingSink reports whether v or a query that depends on it has a sink without a key.
func (s *Service) feedsAppendingSink(v *catalogue.Query) (bool, error) {
	dependents, err := s.catalogue.Dependents(v.Name)
	return appendsToSink(v) || slices.ContainsFunc(dependents, appendsToSink), err
}

func appendsToSink(v *catalogue.Query) bool { return v.Unreadable == nil && v.AppendingSink() != nil }

// readersKeepUp reports whether q may halt as far as the awaited readers are concerned. q emits nothing until they have
// read all its results, so they should be close to the end of them. But a reader that is slower than q gets there only
// after q has halted, so q waits for maxReaderWait at most.
func (rb *rebuilder) readersKeepUp(q *catalogue.Query) bool {
	if rb.node.Clock.Now().Sub(time.UnixMilli(q.ChangedMs)) >= maxReaderWait {
		return true
	}
	readers, err := rb.awaitedReaders(q)
	isBehind := func(p status.PartitionStatus) bool { return !p.LagsAtMost(maxReaderLag) }
	return err == nil && !slices.ContainsFunc(readers, func(r *catalogue.Query) bool {
		if r.Unreadable != nil || len(r.Parsed.Topics()) != 1 {
			return false
		}
		s, err := rb.statuses.StatusOf(r, true)
		return err != nil || slices.ContainsFunc(s.Partitions, isBehind)
	})
}

// maxReaderWait counts from the last change of the query's entry, which is usually the start of the handover.
const maxReaderWait = time.Minute

// maxReaderLag is longer than the interval at which a query commits records that change nothing.
const maxReaderLag = 10 * time.Second

// haltReaders lets the awaited readers of q, which has halted, halt once they have emitted all that follows from its
// results. It reports whether they have done so.
func (rb *rebuilder) haltReaders(ctx context.Context, q *catalogue.Query) (bool, error) {
	readers, err := rb.awaitedReaders(q)
	if err != nil || readers == nil {
		return err == nil, err
	}
	if err := rb.topics.Barrier(ctx, q.Shard); err != nil {
		return false, err
	}
	results, err := rb.topics.Partition(output.Results.Topic(q.ID), 0)
	if err != nil {
		return false, err
	}
	finished, halted := true, true
	for _, r := range readers {
		saved, _, err := checkpoint.Load(rb.docs, r.Shard, r.ID)
		if err != nil {
			return false, err
		}
		if finished && !hasFinishedResults(r, &saved, q, results.Next) {
			if finished, err = rb.haltsEarly(ctx, r, &saved, q.Rebuild.Handover); err != nil {
				return false, err
			}
		}
		halted = halted && (saved.Halted || saved.Completed)
	}
	if h := *q.Rebuild.Handover; h.HaltReaders != finished {
		h.HaltReaders = finished
		return false, rb.putHandover(ctx, q, &h)
	}
	return finished && halted, nil
}

// haltsEarly reports whether the reader r, whose checkpoint is saved, halts without the last results of its writer.
func (rb *rebuilder) haltsEarly(
	ctx context.Context, r *catalogue.Query, saved *checkpoint.Checkpoint, h *catalogue.Handover,
) (bool, error) {
	if r.Unreadable != nil || len(r.Parsed.Topics()) == 1 || r.AwaitsTakeover(saved) || saved.IsWithinOutput() {
		return false, nil
	}
	if !h.HaltReaders { // a halted job reports no wait
		s, err := rb.statuses.StatusOf(r, true)
		if err != nil || !slices.ContainsFunc(s.Waiting, monitor.Wait.IsForSource) {
			return false, err
		}
	}
	p, err := rb.catalogue.Compile(ctx, r)
	if err != nil {
		return false, retryableOnly(err)
	}
	waits, _ := p.Waits()
	return p.Changes && !waits, nil
}

// hasFinishedResults reports whether r, whose checkpoint is saved, has emitted the changes that follow from the results
// of w before end. A halt then emits the rows that wait for nothing but the watermark.
func hasFinishedResults(r *catalogue.Query, saved *checkpoint.Checkpoint, w *catalogue.Query, end log.Offset) bool {
	if r.Unreadable != nil || len(saved.Sources) != len(r.Parsed.Topics()) || r.AwaitsTakeover(saved) {
		return false
	}
	for i, source := range r.Parsed.Topics() {
		if source.Topic == output.Results.Topic(w.ID) && saved.Frontier().Read[i][0].Next < end && !saved.Completed {
			return false
		}
	}
	return true
}

// replacedWriter returns the query whose handover has made q outdated, if that is the only reason to rebuild q and the
// handover includes q. Otherwise it returns nil.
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
		case !w.Handover.Includes(q.Name):
			return nil
		case len(w.Earlier) > 0 && w.Earlier[len(w.Earlier)-1].ID != q.Reads[i].ID: // retention may have removed all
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
	w := rb.replacedWriter(q)
	if w == nil {
		return nil, nil
	}
	p, err := rb.catalogue.Compile(ctx, q)
	if err != nil {
		return nil, err
	}
	waits, _ := p.Waits()
	h := &catalogue.Handover{SameTime: waits, Readers: true, Except: w.Handover.Except, Halt: true}
	h.Upgrades = w.IsUpgrade()
	if h.SeedsReaders = w.Handover.SeedsReaders; h.SeedsReaders {
		h.Seeds = rb.losses.SeedsOfReader(ctx, q, p)
	}
	h.Alarms, _ = continuedAlarms(q, p, p)
	h.Difference, err = rb.compiler.differenceBetween(ctx, q, q)
	return h, err
}
