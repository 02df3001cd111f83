package queries

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/results"
	"leat/queries/results/output"
	"leat/queries/sink"
	"leat/queries/sink/remote"
	"leat/queries/spec"
)

// A rebuild runs another version of a query beside the current one, with logs and state of its own, in the same shard.
// It has three steps, each of which is a transaction. There may be any amount of time between them:
//
//	Rebuild   puts the new version into the catalogue, so that its job starts
//	replace   makes it the current one once it has caught up; the job of the old one is stopped
//	Retire    records the ends of the old logs, after which the rows of the new version follow
//
// A keyed sink is swept after that, see package sweep.

// Rebuild changes the spec of a query and computes its results again from the start of the sources. The current version
// continues to run until the new one has caught up. The spec may be the one that the query already has.
//
// During a rebuild, the spec of that rebuild lets it continue, and existing is true. The spec of the current version
// cancels it, unless the tables of a source have changed since. If no rebuild is in progress after the call, one of the
// warnings says so, see SaysNotRebuilt. A rebuild that has failed begins again if it gets its spec once more.
//
// Errors are faults: those of the spec, NotFound "unknown_query", and Conflict "query_has_readers" if the spec would
// break a query that reads this one.
func (ed *editor) Rebuild(
	ctx context.Context, body []byte,
) (name string, warnings spec.Warnings, existing bool, err error) {
	next, text, warnings, err := ed.compiler.compileLatest(ctx, body)
	if err != nil {
		return ed.sentAgain(ctx, resendRebuild, body, err)
	}
	name = next.Name
	beside03 := ed.releases.beside03(ctx)
	pushes := next.PushesFilters() && !beside03
	var losses spec.Warnings
	err = ed.catalogue.Alter(ctx, "rebuild", name, func(t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query) (bool, error) {
		losses = nil
		isNext := func(v *catalogue.Query) bool {
			return spec.Differences(v.Spec, text) == nil && !ed.isOutdated(ctx, v, next)
		}
		building := ed.rebuildOf(q)
		builds := building != nil && isNext(building) && !corrects04(ctx, next, building)
		if existing = builds && !ed.hasFailed(building); existing {
			return putText(t, q, body)
		}
		e, err := ed.withoutRebuild(t, q)
		if err != nil {
			return true, err
		}
		if q.Rebuild != nil && spec.Differences(q.Rebuild.Spec, text) != nil && isNext(q) {
			e.Text, losses = writtenText(body), spec.Warnings{rebuildCancelled}
		} else {
			next, err := ed.compiler.compileAgain(ctx, next, body)
			if err != nil {
				return true, err
			}
			pins, err := next.Pins(ctx)
			if err != nil {
				return true, err
			}
			e.Rebuild = &catalogue.Version{ID: ids.Next(), Spec: text, Text: writtenText(body), Shard: q.Shard,
				Formats: pins, Zones: next.Zones(), Sessions: catalogue.CurrentSessions, Release: catalogue.CurrentRelease,
				SchemasOf: schemasOf(ctx), Reads: next.Reads(), Tables: next.SourceTables(), PushesFilters: pushes,
				Beside03: beside03, ExactKeys: next.ExactKeys, StatefulNodes: statefulNodes(next, beside03), SQL: next.SQLPins()}
			if e.Rebuild.LabelsSeen, err = ed.compiler.labelsSeen(ctx, next); err != nil {
				return true, err
			}
			built := q.WithVersion(*e.Rebuild, catalogue.Building)
			if err := ed.readerGuard.checkReadersFit(ctx, built); err != nil {
				return true, err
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

const (
	notRebuilt       = "nothing is rebuilt"
	rebuildCancelled = notRebuilt + ": the query already runs with this spec, so its rebuild with another is cancelled"
)

// SaysNotRebuilt reports whether a warning of Rebuild says that no rebuild is in progress after the call.
func SaysNotRebuilt(warning string) bool { return strings.HasPrefix(warning, notRebuilt) }

// isOutdated reports whether a rebuild would give a version other keys, types or labels, although its spec stays the
// same. next is a new plan for that spec.
func (ed *editor) isOutdated(ctx context.Context, v *catalogue.Query, next *plan.Plan) bool {
	if v.Tables == nil && v.SQL == nil && v.Reads == nil {
		return false
	}
	p, err := ed.catalogue.Compile(ctx, v)
	if err != nil {
		return false
	}
	present, _ := p.PresentTables(ed.compiler.presentTables(ctx)) // after an error there is nothing to compare with
	return p.ChangeOfTables(present, false).Effect > tablechange.Reshaped || p.TablesDiffer(next)
}

// rebuildOf returns the version that the status of a query shows as its rebuild, or nil. That is the current version
// from the moment at which it replaces the old one until the results continue with its rows.
func (ed *editor) rebuildOf(q *catalogue.Query) *catalogue.Query {
	parts, err := results.PartsOf(ed.docs, q, output.Results)
	if q.Rebuild == nil && err == nil && parts.Last().Topic != output.Results.Topic(q.ID) {
		return q
	}
	return q.Rebuild
}

// withoutRebuild returns the entry of a query without its rebuild, which ends when the query gets another spec.
func (ed *editor) withoutRebuild(t *bus.Txn, q *catalogue.Query) (catalogue.Entry, error) {
	if ed.sinks != nil && !ed.sinks.ContinuesSinks() {
		return catalogue.Entry{}, fault.New(fault.Unavailable, "not_ready",
			"a node of the cluster has not been reached since the start, or has a version that cannot edit queries")
	}
	e := q.Entry
	e.Rebuild = nil
	if q.Rebuild != nil {
		ed.catalogue.PutCleanup(t, q.Rebuild)
	}
	return e, nil
}

// rebuildEvery is the interval between two checks whether a rebuild has caught up.
const rebuildEvery = 250 * time.Millisecond

// runRebuilds follows all rebuilds until ctx ends.
func (m *Manager) runRebuilds(ctx context.Context) {
	for ctx.Err() == nil {
		changed, moved := m.catalogue.Changed(), m.config.node().LeadersChanged()
		var again <-chan time.Time
		list, _ := m.catalogue.All() // reconcile reports queries that cannot be read
		for _, q := range list {
			if !m.config.node().Leads(q.Shard) {
				continue
			}
			done, err := m.advanceRebuild(ctx, q)
			if err != nil && ctx.Err() == nil && fault.KindOf(err) != fault.Conflict {
				m.config.Logger.Warn("queries: a rebuild is tried again", "query", q.Name, "err", err)
			}
			if !done || err != nil {
				again = m.config.Clock.After(rebuildEvery)
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-moved:
		case <-m.runner.tablesChanged:
		case <-again:
		}
	}
}

// advanceRebuild performs the next step of a rebuild if its condition is met. done is true if there are no further
// steps.
func (m *Manager) advanceRebuild(ctx context.Context, q *catalogue.Query) (done bool, err error) {
	ctx, stop := context.WithTimeout(ctx, cleanupTime)
	defer stop()
	for i, v := range q.Earlier {
		saved, _, err := checkpoint.Load(m.config.Docs, v.Shard, v.ID)
		if err == nil && saved.Ends == nil {
			err = m.retire(ctx, v, q.Earlier[:i+1])
		}
		if err != nil {
			return false, err
		}
	}
	if started, err := m.followWriters(ctx, q); started || err != nil {
		return false, err
	}
	if changed, err := m.followTables(ctx, q); changed || err != nil {
		return false, err
	}
	if q.Rebuild == nil || q.Paused || m.heldBy(q.Rebuild) != nil {
		return true, nil
	}
	ready, err := m.rebuildHasCaughtUp(q)
	if err != nil || !ready {
		return false, err
	}
	return false, m.replace(ctx, q)
}

// retire ends the logs of a replaced version. Its dead-letter log may also have results of earlier versions that sinks
// have refused.
func (m *Manager) retire(ctx context.Context, v *catalogue.Query, sending []*catalogue.Query) error {
	for _, from := range sending {
		if !slices.ContainsFunc(from.Sinks, func(s sink.Sink) bool { return s.Refuses }) {
			continue
		}
		if err := remote.Retire(ctx, m.config.Docs, v.Shard, from.ID, v.ID); err != nil {
			return err
		}
	}
	return engine.Retire(ctx, m.config.Topics, m.config.Docs, v.Shard, v.ID)
}

// rebuildHasCaughtUp reports whether the new version is at most a second behind the topics that it reads, or at least
// as far as the current version. A query over tables also has to have written its rows.
//
// A transaction that was open at the edit may withhold any number of older records, so it counts as a backlog. Later
// ones do not, because a busy topic always has one.
func (m *Manager) rebuildHasCaughtUp(q *catalogue.Query) (bool, error) {
	next, err := m.statusReader.status(q.Rebuild, true)
	if err != nil || next.Error != "" || next.Checkpoint.Generation == 0 || next.CatchingUp != nil {
		return false, err
	}
	now, err := m.statusReader.status(q, false)
	if err != nil {
		return false, err
	}
	entry, err := m.config.Docs.Doc(bus.MetaShard, catalogue.EntryPrefix+q.Name)
	if err != nil {
		return false, err
	}
	for _, p := range next.Partitions {
		withheld := p.HeldBy != nil && p.HeldBy.StartedMs <= entry.UpdatedMs
		read := slices.ContainsFunc(now.Partitions, func(other PartitionStatus) bool {
			return other.Topic == p.Topic && other.Partition == p.Partition && other.Offset <= p.Offset
		})
		if !read && (withheld || p.Lag > 0 && p.LagMs > time.Second.Milliseconds()) {
			return false, nil
		}
	}
	return true, nil
}

// replace makes the new version the current one.
func (m *Manager) replace(ctx context.Context, q *catalogue.Query) error {
	err := m.catalogue.Change(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		now, err := m.catalogue.Find(q.Name)
		if fault.KindOf(err) == fault.NotFound {
			return true, nil
		}
		if err != nil || now.Paused || now.Rebuild == nil || now.Rebuild.ID != q.Rebuild.ID {
			return true, err
		}
		e := now.Entry
		e.Run = cmp.Or(e.Run, e.ID)
		old := e.Version
		old.Text = "" // only the text of the current spec is ever shown
		e.Earlier = append(slices.Clone(e.Earlier), old)
		for i := range e.Earlier {
			e.Earlier[i].Sweep = cmp.Or(e.Earlier[i].Sweep, catalogue.SweepDue)
		}
		e.Discarded = m.catalogue.KeepForSweep(t, now.Rebuild, now.Discarded)
		e.Version, e.Rebuild = *e.Rebuild, nil
		return false, catalogue.Put(t, e)
	})
	if err != nil {
		return fmt.Errorf("replace query %q by its new version: %w", q.Name, err)
	}
	return nil
}
