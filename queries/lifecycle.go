package queries

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/spec"
)

// Pause stops the job of a query until Resume, also across restarts. Nothing is lost: the query
// continues from its last epoch. When Pause returns without an error, the job on this node has
// ended. Pausing a paused query has no effect.
//
// Errors are faults: NotFound "unknown_query" and those of the log.
func (m *Manager) Pause(ctx context.Context, name string) error {
	paused, err := m.setPaused(ctx, "pause", name, true)
	if err != nil {
		return err
	}
	for _, q := range paused.Jobs() {
		if r := m.runner.runs.Find(q.ID); r != nil && err == nil {
			err = m.waitPaused(ctx, name, r)
		}
	}
	return err
}

// waitPaused waits until a run of a paused query has ended.
func (m *Manager) waitPaused(ctx context.Context, name string, r *queryRun) error {
	for {
		changed := m.catalogue.Changed()
		if q, err := m.catalogue.Find(name); err != nil || !q.Paused || !q.Has(r.query.ID) {
			return nil // somebody else has changed it since
		}
		select {
		case <-r.Gone():
			return nil
		case <-changed:
		case <-ctx.Done():
			return fault.New(fault.Timeout, "unknown_outcome", "query %q is paused, and its job has not ended yet",
				name)
		}
	}
}

// Resume continues a paused query, or retries a failed one from its last epoch. It has no effect on others.
//
// A query that has failed because records were deleted would continue without them. So it has to be paused first, and a
// repeated request cannot lose rows.
func (m *Manager) Resume(ctx context.Context, name string) error {
	_, err := m.setPaused(ctx, "resume", name, false)
	return err
}

// ResumeWarnings returns a warning if Resume would leave a failed query as it is.
func (m *Manager) ResumeWarnings(name string) spec.Warnings {
	q, err := m.catalogue.Find(name)
	if err != nil || q.Paused || !slices.ContainsFunc(q.Jobs(), m.lacksRecords) {
		return nil
	}
	return spec.Warnings{fmt.Sprintf(`nothing is resumed, because records were deleted before the query or its rebuild `+
		`read them; to continue without them, run "leat query pause %s" and "leat query resume %[1]s"`, name)}
}

// mayRetry reports whether a job of a query has failed, and none would skip records if it ran again.
func (m *Manager) mayRetry(q *catalogue.Query) bool {
	return slices.ContainsFunc(q.Jobs(), m.hasFailed) && !slices.ContainsFunc(q.Jobs(), m.lacksRecords)
}

// setPaused pauses or resumes a query, and returns the query as it was before.
func (m *Manager) setPaused(ctx context.Context, verb, name string, paused bool) (before *catalogue.Query, err error) {
	err = m.catalogue.Alter(ctx, verb, name, func(t *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
		before = q
		if q.Paused == paused && (paused || !m.mayRetry(q)) {
			return true, nil
		}
		e := q.Entry
		t.Frees = paused // a query can be paused even if the disk is full
		e.Paused = paused
		if !paused {
			e.Resumes, e.Crashes = e.Resumes+1, e.Crashes.Resumed()
		}
		return false, catalogue.Put(t, e)
	})
	return before, err
}

// Restart runs a query again from the start that its spec names, with empty state and results
// that count from 0. Its previous logs are deleted as by Delete, after the sweep of its sink
// if there is one. A rebuild begins again, too.
func (m *Manager) Restart(ctx context.Context, name string) error {
	return m.catalogue.Alter(ctx, "restart", name, func(t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query) (bool, error) {
		e := q.Entry
		e.Discarded = m.catalogue.KeepForSweep(t, q, slices.Concat(q.Discarded, q.WithEarlier()))
		e.Earlier, e.Before, e.Run, e.Crashes, e.Restarted = nil, nil, "", nil, true
		if err := m.compiler.pinAgain(ctx, q, &e.Version); err != nil {
			return true, err
		}
		e.Release = q.Meaning()
		e.ID, e.StateNumbers, e.Columns, e.Paused, e.Sessions = ids.Next(), nil, nil, false, catalogue.CurrentSessions
		if e.Rebuild == nil {
			e.Shard = m.config.Docs.NewShard(e.ID)
			return false, catalogue.Put(t, e)
		}
		// All versions stay in one shard, and the later ones have the larger IDs.
		next := *e.Rebuild
		next.ID, e.Rebuild = ids.Next(), &next
		m.catalogue.PutCleanup(t, q.Rebuild)
		return false, catalogue.Put(t, e)
	})
}
