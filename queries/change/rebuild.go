package change

import (
	"context"
	"slices"
	"strings"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/results"
	"leat/queries/results/output"
	"leat/queries/spec"
)

// A rebuild runs a new version of a query beside the current one, with its own logs and state. It uses the same shard,
// unless the caller requests another node with OnNode. A rebuild has three steps. Each is a transaction, and any amount
// of time may pass between them:
//
//	Rebuild   puts the new version into the catalogue, so that its job starts
//	replace   makes it the current one once it has caught up; the job of the old one is stopped
//	Retire    records the ends of the old logs, after which the rows of the new version follow
//
// The editor performs the first step, and the rebuilder the others. A keyed sink is swept afterwards, see package
// sweep.

// Rebuild changes the spec of a query and computes its results again from the start of the sources. The current version
// continues to run until the new one has caught up. The spec may be the one that the query already has.
//
// The warnings say what the rebuild loses. Deployment scripts resend unchanged specs, so an unchanged spec does not
// start a rebuild that would lose rows, unless ctx comes from AllowingLoss.
//
// If a rebuild is in progress, sending its spec again lets it continue, and existing is true. If it has failed, that
// restarts it. Sending the spec of the current version cancels the rebuild, unless source tables have changed since. If
// no rebuild is in progress after the call, one of the warnings says so, see SaysNotRebuilt.
//
// Errors are faults: those of the spec, NotFound "unknown_query", and Conflict "query_has_readers" if the spec would
// break a query that reads this one.
func (ed *editor) Rebuild(
	ctx context.Context, body []byte,
) (name string, warnings spec.Warnings, existing bool, err error) {
	sequence := ed.catalogue.Sequence()
	next, text, warnings, err := ed.compiler.compileLatest(ctx, body)
	if err != nil {
		return ed.handleResend(ctx, resendRebuild, body, err)
	}
	name = next.Name
	var losses spec.Warnings
	err = ed.catalogue.Alter(ctx, "rebuild", name, func(t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query) (bool, error) {
		losses = nil
		isNext := func(v *catalogue.Query) bool {
			return spec.Differences(v.Spec, text) == nil && !ed.isOutdated(ctx, v, next)
		}
		building := ed.rebuildOf(q)
		builds := building != nil && isNext(building) && ed.placer.onRequestedNode(ctx, building) && !corrects04(ctx, next, building)
		if existing = builds && !ed.statuses.HasFailed(building); existing {
			return putText(t, q, body)
		}
		shard, err := ed.placer.shardOfRebuild(ctx, q)
		if err != nil {
			return true, err
		}
		e := ed.withoutRebuild(t, q)
		if q.Rebuild != nil && spec.Differences(q.Rebuild.Spec, text) != nil && isNext(q) && shard == q.Shard {
			e.Text, losses = originalText(body), spec.Warnings{rebuildCancelled}
		} else {
			v, next, err := ed.newVersion(ctx, next, text, body, sequence)
			if err != nil {
				return true, err
			}
			v.ID, v.Shard, e.Rebuild = ids.Next(), shard, &v
			built := q.WithVersion(*e.Rebuild, catalogue.Building)
			if err := ed.readerGuard.checkReadersFit(ctx, built); err != nil {
				return true, err
			}
			if warning := ed.reasonToKeep(ctx, q, built, next); warning != "" {
				e.Rebuild, losses, existing = nil, spec.Warnings{warning}, true
				if spec.Differences(q.Spec, text) == nil {
					e.Text = originalText(body)
				}
				return q.Rebuild == nil && e.Text == q.Text, catalogue.Put(t, e)
			}
			losses = slices.Concat(ed.losses.Warnings(q, built), retypedSince04(ctx, ed.catalogue, q, next),
				ed.compiler.formerLabels(ctx, q, next))
			if q.Paused {
				losses = append(losses, "the query is paused, so the rebuild waits until it is resumed")
			}
		}
		return false, catalogue.Put(t, e)
	})
	if err != nil {
		return "", nil, false, err
	}
	return name, append(warnings, losses...), existing, nil
}

type allowLossKey struct{}

// AllowingLoss returns a context in which Rebuild accepts a loss even for an unchanged spec.
func AllowingLoss(ctx context.Context) context.Context {
	return context.WithValue(ctx, allowLossKey{}, true)
}

// reasonToKeep returns a warning if the rebuild must not start, because the spec is unchanged and rows would be lost.
// Otherwise it returns "". built is the new version of q, and next is its plan.
func (ed *editor) reasonToKeep(ctx context.Context, q, built *catalogue.Query, next *plan.Plan) string {
	hasSpec := func(v *catalogue.Query) bool {
		return v != nil && spec.Differences(spec.Reworded(v.Spec, built.Spec), built.Spec) == nil
	}
	if ctx.Value(allowLossKey{}) != nil || !hasSpec(q) || hasSpec(q.Rebuild) {
		return ""
	}
	losses, lacksRecords := ed.losses.WithReaders(q, built)
	moves := built.Shard != q.Shard // a request for another node is not just a resent spec
	if len(losses) == 0 || moves && !lacksRecords || corrects04(ctx, next, q) {
		return ""
	}
	if p, err := ed.catalogue.Compile(ctx, q); err == nil && ed.tablesHaveChanged(ctx, p) { // it is stuck without a rebuild
		return ""
	}
	return notRebuilt + ", because the spec is unchanged and a rebuild may lose or repeat rows: " +
		strings.Join(losses, "; ") + "; to rebuild it anyway, add " + howto.AllowLoss
}

const (
	notRebuilt       = "nothing is rebuilt"
	rebuildCancelled = notRebuilt + ": the query already runs with this spec, so its rebuild with another is cancelled"
)

// SaysNotRebuilt reports whether a warning of Rebuild says that no rebuild is in progress after the call.
func SaysNotRebuilt(warning string) bool { return strings.HasPrefix(warning, notRebuilt) }

// isOutdated reports whether rebuilding version v with the same spec would change its keys, types or enum labels. next
// is a fresh plan for that spec.
func (ed *editor) isOutdated(ctx context.Context, v *catalogue.Query, next *plan.Plan) bool {
	if v.Tables == nil && v.SQL == nil && v.Reads == nil {
		return false
	}
	p, err := ed.catalogue.Compile(ctx, v)
	return err == nil && (ed.tablesHaveChanged(ctx, p) || p.TablesDiffer(next))
}

// tablesHaveChanged reports whether a migration has changed keys, types or labels that a plan relies on.
func (ed *editor) tablesHaveChanged(ctx context.Context, p *plan.Plan) bool {
	present, _ := p.PresentTables(ed.compiler.currentTables(ctx)) // after an error there is nothing to compare with
	return p.ChangeOfTables(present, false).Effect > tablechange.Reshaped
}

// rebuildOf returns the version that the status of q shows as its rebuild, or nil. Right after a switch, that is the
// current version, until the logs of the old version have been retired.
func (ed *editor) rebuildOf(q *catalogue.Query) *catalogue.Query {
	parts, err := results.PartsOf(ed.docs, q, output.Results)
	if q.Rebuild == nil && err == nil && parts.Last().Topic != output.Results.Topic(q.ID) {
		return q
	}
	return q.Rebuild
}

// withoutRebuild returns the entry of q without its rebuild, and adds the cleanup of that rebuild to t.
func (ed *editor) withoutRebuild(t *bus.Txn, q *catalogue.Query) catalogue.Entry {
	e := q.Entry
	e.Rebuild = nil
	if q.Rebuild != nil {
		ed.catalogue.PutCleanup(t, q.Rebuild)
	}
	return e
}
