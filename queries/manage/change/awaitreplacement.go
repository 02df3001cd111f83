package change

import (
	"context"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// AwaitReplacement waits until the replacement of the named query has taken over. If it has been refused or has failed,
// err has the kind Conflict. If ctx ends first, rebuilding is true. It returns at once if the query has no replacement,
// and does not wait for a rebuild without a handover.
func (s *Service) AwaitReplacement(ctx context.Context, name string) (rebuilding bool, err error) {
	// A failure is stored in the shard of the query, but a job on this node shows it earlier.
	const failureCheck = 50 * time.Millisecond
	if s.topics.Barrier(ctx, bus.MetaShard) != nil {
		return true, nil // the change has been stored, so the caller must not report an error
	}
	var awaited *catalogue.Query
	for {
		changed := s.catalogue.Changed()
		q, err := s.catalogue.Find(name)
		if err != nil {
			return false, err
		}
		committed := s.docs.DocsChanged(q.Shard)
		next := s.rebuildOf(q)
		if awaited != nil && isCancelled(awaited, q) {
			return false, fault.New(fault.Conflict, "not_replaceable", "another change of query %q has cancelled this one", name)
		}
		awaited = next
		if next == nil || next.Handover == nil || s.runsNoJobs || q.Rebuild != nil && !runsRebuild(q) {
			return next != nil, q.RefusalError()
		}
		if cause := s.failureOf(q.Rebuild); cause != "" {
			return false, fault.New(fault.Conflict, "not_replaceable", "query %q keeps its old spec, because the new one "+
				"has failed: %s", name, cause)
		}
		select {
		case <-changed:
		case <-committed:
		case <-s.clock.After(failureCheck):
		case <-ctx.Done():
			return true, nil
		}
	}
}

// isCancelled reports whether q has given up the new version v for another spec.
func isCancelled(v, q *catalogue.Query) bool {
	isRefused := q.Refusal != nil && spec.Differences(q.Refusal.Spec, v.Spec) == nil
	return !q.Has(v.ID) && !hasSpecOf(newest(q), v) && !isRefused
}

// ReplacementWarnings returns what the replacement that has made the current version of the named query has found out
// about late rows and dead letters. It is for a caller that has waited for that replacement.
func (s *Service) ReplacementWarnings(name string) spec.Warnings {
	q, err := s.catalogue.Find(name)
	if err != nil || q.Handover == nil || q.Rebuild != nil {
		return nil
	}
	return q.Handover.Warnings
}
