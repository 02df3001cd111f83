package change

import (
	"context"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/results"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// A rebuild runs a new version of a query beside the current one, with its own logs and state. It uses the same shard,
// unless the caller requests another node with OnNode. A rebuild has three phases. Each is a transaction, and any
// amount of time may pass between them:
//
//	start     puts the new version into the catalogue, so that its job starts
//	replace   makes the new version current once it has caught up; the job of the old version is stopped
//	Retire    records the end offsets of the old logs; consumers then continue in the logs of the new version
//
// The request performs the first phase, and the rebuilder the other two. Afterwards, package sweep deletes the stale
// keys from the target of a keyed sink. A replacement adds a handover to these phases, see handover.go.

// prepareRebuild is the transaction of ByRebuild. The spec may be the one that the query already has. Deployment
// scripts resend unchanged specs, so the refusal of such a rebuild is only a warning.
//
// If a rebuild with the same spec is in progress, it continues, or is restarted if it has failed. Sending the spec of
// the current version cancels a rebuild in progress, unless source tables have changed since.
//
// It returns Conflict "query_has_readers" if the spec would break a downstream query, and the error of loss.Check if
// records are gone or a sink would get rows twice.
func (r *request) prepareRebuild(
	ctx context.Context, t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query,
) (done bool, err error) {
	building := r.rebuildOf(q)
	builds := building != nil && building.Handover == nil && r.isNext(ctx, building) &&
		r.placer.onRequestedNode(ctx, building)
	if builds && !r.statuses.HasFailed(building) {
		r.existing, r.rebuilds, r.lost = true, true, r.losses.WithReaders(q, building)
		return putText(t, q, r.body)
	}
	shard, err := r.placer.shardOfRebuild(ctx, q)
	if err != nil {
		return true, err
	}
	e := r.withoutRebuild(t, q)
	if q.Rebuild != nil && spec.Differences(q.Rebuild.Spec, r.text) != nil && r.isNext(ctx, q) && shard == q.Shard {
		e.Text, r.notes = originalText(r.body), spec.Warnings{rebuildCancelled}
		return false, catalogue.Put(t, e)
	}
	v, next, err := r.nextVersion(ctx, ids, shard)
	if err != nil {
		return true, err
	}
	built := q.WithVersion(v, catalogue.Building)
	if err := r.readerGuard.checkReadersFit(ctx, built); err != nil {
		return true, err
	}
	f := r.planRebuild(ctx, q, built, next)
	r.lost = f.losses
	switch err := f.check(ctx, rebuildRemedy(q, built, f)); {
	case err == nil, hasSpecOf(q.Rebuild, built) && q.Rebuild.Handover == nil && shard == q.Rebuild.Shard: // a retry
	case r.onlyResends(ctx, q, built) && f.losses.Err() == nil:
		r.existing, r.notes = true, notRebuiltWarning(err)
		if spec.Differences(q.Spec, r.text) == nil {
			e.Text = originalText(r.body)
		}
		return q.Rebuild == nil && e.Text == q.Text, catalogue.Put(t, e)
	default:
		return true, err
	}
	r.rebuilds, r.notes = true, f.warnings
	e.Rebuild = &v
	return false, catalogue.Put(t, e)
}

// rebuildRemedy returns the call that changes q without sending rows twice, or "" if it would not help.
func rebuildRemedy(q, built *catalogue.Query, f plannedLosses) string {
	if len(f.losses.Lost()) > 0 || built.Shard != q.Shard || hasSpecOf(q, built) {
		return ""
	}
	return howto.ChangeWithSpec.For(q.Name) + " sends no row twice"
}

// onlyResends reports whether a request for built, a new version of q, would change nothing.
func (s *Service) onlyResends(ctx context.Context, q, built *catalogue.Query) bool {
	return hasSpecOf(q, built) && built.Shard == q.Shard && !s.isStoppedByMigration(ctx, q)
}

// isStoppedByMigration is tablesHaveChanged for the stored plan of q. It is false if q does not compile.
func (s *Service) isStoppedByMigration(ctx context.Context, q *catalogue.Query) bool {
	p, err := s.catalogue.Compile(ctx, q)
	return err == nil && s.tablesHaveChanged(ctx, p)
}

// hasSpecOf reports whether v, which may be nil, has the spec of other.
func hasSpecOf(v, other *catalogue.Query) bool {
	return v != nil && spec.Differences(spec.Reworded(v.Spec, other.Spec), other.Spec) == nil
}

func notRebuiltWarning(refusal error) spec.Warnings {
	return spec.Warnings{notRebuilt + ", because the spec is unchanged and " + refusal.Error()}
}

const (
	notRebuilt       = "nothing is rebuilt"
	alreadyRuns      = notRebuilt + ": the query already runs with this spec"
	rebuildCancelled = alreadyRuns + ", so its rebuild with another is cancelled"
)

// isOutdated reports whether rebuilding version v with the same spec would change its keys, types or enum labels.
// newPlan is a freshly compiled plan for that spec.
func (s *Service) isOutdated(ctx context.Context, v *catalogue.Query, newPlan *plan.Plan) bool {
	if v.Tables == nil && v.SQL == nil && v.Reads == nil {
		return false
	}
	p, err := s.catalogue.Compile(ctx, v)
	return err == nil && (s.tablesHaveChanged(ctx, p) || p.TablesDiffer(newPlan))
}

// tablesHaveChanged reports whether a migration of a source table has changed keys, column types or enum labels that p
// relies on.
func (s *Service) tablesHaveChanged(ctx context.Context, p *plan.Plan) bool {
	// Ignore the error: a source table whose definition cannot be loaded counts as unchanged.
	present, _ := p.PresentTables(s.compiler.currentTables(ctx))
	return p.ChangeOfTables(present, false).Effect > tablechange.Reshaped
}

// rebuildOf returns the new version of q's unfinished rebuild, or nil if there is none. A rebuild is unfinished until
// the results continue with the new version. The result is q.Rebuild before q switches to it, and q afterwards.
func (s *Service) rebuildOf(q *catalogue.Query) *catalogue.Query {
	if q.Rebuild == nil && s.awaitsOwnPart(q, output.Results) {
		return q
	}
	return q.Rebuild
}

// isSwitching reports whether the current version of q has yet to follow the one before it. Its difference may take
// longer, and holds up no further change; so this looks at the late rows, which have none.
func (s *Service) isSwitching(q *catalogue.Query) bool { return s.awaitsOwnPart(q, output.Late) }

// awaitsOwnPart reports whether a log of q has yet to continue with that of its current version.
func (s *Service) awaitsOwnPart(q *catalogue.Query, of output.Log) bool {
	if s.runsNoJobs { // a switch that DryRun has simulated is complete at once, and leaves no checkpoint
		if _, version, err := checkpoint.Load(s.docs, q.Shard, q.ID); err == nil && version == 0 {
			return false
		}
	}
	parts, err := results.PartsOf(s.docs, q, of)
	return err == nil && parts.Last().ID != q.ID
}

// withoutRebuild returns the catalogue entry of q with any rebuild in progress cancelled, and without a refusal. It
// adds the cleanup of the cancelled version to transaction t.
func (s *Service) withoutRebuild(t *bus.Txn, q *catalogue.Query) catalogue.Entry {
	e := q.Entry
	e.Rebuild, e.Refusal = nil, nil
	if q.Rebuild != nil {
		s.catalogue.PutCleanup(t, q.Rebuild)
	}
	return e
}
