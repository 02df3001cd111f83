package change

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/manage/internal/runner"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// Pause stops the job of a query until Resume is called, even if the node restarts. Nothing is lost: the query
// continues from its last committed epoch. When Pause returns without an error, the job on this node has ended. Pausing
// a paused query has no effect.
//
// Errors have a fault.Kind: NotFound "unknown_query", or an error from writing the catalogue.
func (s *Service) Pause(ctx context.Context, name string) error {
	s.awaitStartOffsets(ctx, name)
	paused, err := s.setPaused(ctx, "pause", name, true)
	if err != nil {
		return err
	}
	for _, q := range paused.Jobs() {
		if r := s.runner.Find(q.ID); r != nil && err == nil && !q.RunsWhilePaused() {
			err = s.waitPaused(ctx, name, r)
		}
	}
	return err
}

// waitPaused waits until r, a running job of the paused query, has ended.
func (s *Service) waitPaused(ctx context.Context, name string, r *runner.Run) error {
	for {
		changed := s.catalogue.Changed()
		if q, err := s.catalogue.Find(name); err != nil || !q.Paused || !q.Has(r.Query().ID) {
			return nil // another caller has resumed, replaced or deleted the query
		}
		select {
		case <-r.Gone():
			return nil
		case <-changed:
		case <-ctx.Done():
			return fault.New(fault.Timeout, "unknown_outcome", "query %q is paused, but has not stopped yet",
				name)
		}
	}
}

// Resume continues a paused query, or retries a failed query from its last committed epoch. It has no effect on a query
// in any other state.
//
// If a query failed because unread records were deleted, continuing would skip those records. Resume continues such a
// query only after an explicit Pause. A retried Resume request therefore never loses rows.
func (s *Service) Resume(ctx context.Context, name string) error {
	_, err := s.setPaused(ctx, "resume", name, false)
	return err
}

// ResumeWarnings returns a warning if Resume would not retry the failed query, because records were deleted before the
// query read them.
func (s *Service) ResumeWarnings(name string) spec.Warnings {
	q, err := s.catalogue.Find(name)
	if err != nil || q.Paused || !slices.ContainsFunc(q.Jobs(), s.lacksRecords) {
		return nil
	}
	return spec.Warnings{fmt.Sprintf(`the query was not resumed, because records were deleted before the query or its `+
		`rebuild read them; to continue without them, run %s and %s`,
		howto.PauseQuery.For(name), howto.ResumeQuery.For(name))}
}

// mayRetry reports whether q has a failed job that is safe to retry. A retry is unsafe if a job of q failed because
// unread records were deleted.
func (s *Service) mayRetry(q *catalogue.Query) bool {
	return slices.ContainsFunc(q.Jobs(), s.statuses.HasFailed) && !slices.ContainsFunc(q.Jobs(), s.lacksRecords)
}

// lacksRecords reports whether the job of v has failed because unread records were deleted, and has not been resumed
// since.
func (s *Service) lacksRecords(v *catalogue.Query) bool {
	if r := s.runner.Find(v.ID); r != nil { // ask the local job, which may not have stored its failure yet
		_, err := r.State()
		return err != nil && fault.KindOf(err) == fault.OutOfRange && r.Query().Resumes == v.Resumes
	}
	saved, _, err := checkpoint.Load(s.docs, v.Shard, v.ID)
	if err != nil {
		return false
	}
	// The error is safe to ignore. A query whose failure status cannot be loaded does not count as failed, so Resume does
	// not retry it.
	failed, _ := storedfailure.Load(s.docs, v, saved.Generation)
	return failed.Deleted && failed.Resumes == v.Resumes
}

// setPaused pauses or resumes a query, and returns the query as it was before.
func (s *Service) setPaused(
	ctx context.Context, verb, name string, paused bool,
) (before *catalogue.Query, err error) {
	err = s.catalogue.Alter(ctx, verb, name, func(t *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
		before = q
		if q.Paused == paused && (paused || !s.mayRetry(q)) {
			return true, nil
		}
		e := q.Entry
		e.Paused = paused
		if !paused {
			if err := authz.CheckStart(ctx, q); err != nil {
				return true, err
			}
			e.Resumes, e.Crashes = e.Resumes+1, e.Crashes.Resumed()
		}
		return false, catalogue.Put(t, e)
	})
	return before, err
}

// Restart runs a query again from the start position in its spec, with empty state. The offsets of its results start
// again at 0. A rebuild in progress restarts too. The node is chosen as for a new query: by load, or with OnNode.
//
// The old logs are deleted asynchronously. If the query has a sink, the old results are kept until the sweep has
// deleted the stale keys from the sink's target.
//
// It returns the error of loss.Check if records are gone, or if a sink would get rows twice.
func (s *Service) Restart(ctx context.Context, name string) error {
	restart := func(t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query) (bool, error) {
		if err := authz.CheckStart(ctx, q); err != nil {
			return true, err
		}
		if err := s.planRestart(q).check(ctx, ""); err != nil {
			return true, err
		}
		e := q.Entry
		e.Handover, t.Frees = nil, true // the new version begins without state
		e.Discarded = s.catalogue.KeepForSweep(t, q.WithEntry(e), slices.Concat(q.Discarded, q.WithEarlier()))
		e.Earlier, e.Before, e.Run, e.Crashes, e.Restarted, e.Truncated = nil, nil, "", nil, true, nil
		e.RebuiltAt, e.RetryBefore = 0, 0
		e.ForgetEdits()
		if err := s.compiler.refreshDependencies(authz.Unrestricted(ctx), q, &e.Version); err != nil {
			return true, err
		}
		e.ID, e.Paused = ids.Next(), false
		var err error
		if e.Shard, err = s.placer.shardFor(ctx, name); err != nil {
			return true, err
		}
		if e.Rebuild == nil {
			return false, catalogue.Put(t, e)
		}
		next := *e.Rebuild
		// The rebuild needs a new ID too, because its ID must be greater than that of the current version.
		next.ID, next.Shard, e.Rebuild = ids.Next(), e.Shard, &next
		s.catalogue.PutCleanup(t, q.Rebuild)
		return false, catalogue.Put(t, e)
	}
	return s.catalogue.Alter(ctx, "restart", name, restart)
}

// RestartWarnings says which rows would be lost if the query were restarted now. It returns nil if it cannot find the
// query, because Restart reports that error.
func (s *Service) RestartWarnings(ctx context.Context, name string) spec.Warnings {
	if s.topics.Barrier(ctx, bus.MetaShard) != nil {
		return nil
	}
	q, err := s.catalogue.Find(name)
	if err != nil {
		return nil
	}
	return s.losses.Warnings(q, q)
}
