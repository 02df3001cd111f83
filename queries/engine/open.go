package engine

import (
	"context"

	"leat/internal/feature"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/input"
)

// open claims the query, and restores the operators and the readers from its checkpoint.
func (j *Job) open(ctx context.Context) error {
	j.status.report(activity.Starting)
	if err := j.claimer.run(ctx); err != nil || j.store.Saved.Completed {
		return err
	}
	j.alignment.follower.Close()
	j.catchUp, j.alignment.scope, j.alignment.follower = j.claimer.catchUp, j.claimer.scope, nil
	if err := checkTables(&j.tableWatch); err != nil { // before the job takes its first cut
		return err
	}
	if err := j.restore(ctx); err != nil {
		return j.store.UnlessFenced(err)
	}
	if !j.store.Saved.Seeding {
		return j.recompute(ctx)
	}
	if err := j.seed(ctx); err != nil {
		return err
	}
	return j.handover.resume()
}

// restore makes the operators and readers, and restores the state of the operators.
func (j *Job) restore(ctx context.Context) error {
	if err := j.build(ctx); err != nil {
		return err
	}
	if err := j.store.FindStateEnd(ctx); err != nil {
		return err
	}
	if !j.store.Saved.Seeding {
		if err := j.handover.resume(); err != nil {
			return err
		}
	}
	if err := j.alignment.begin(ctx); err != nil {
		return err
	}
	if scope := j.claimer.ownScope(); scope.Some && j.plan.StopOnError && !scope.Stream {
		j.flow.gathers = 0 // a partly read database transaction must not fail the query
	}
	overlaps := !j.transient
	j.commits.mode = commitMode{stateful: j.flow.stateful, unordered: j.plan.HasUnorderedResults()}
	if overlaps {
		j.commits.mode.overlap = j.options.Commits - 1
	}
	j.status.report(activity.Restoring)
	if err := j.lease.beforeRestore(ctx); err != nil {
		return err
	}
	if err := j.state.Restore(ctx); err != nil {
		return err
	}
	j.deferral.enable(overlaps)
	if j.store.Saved.Deferred == nil {
		j.status.report(activity.Working)
	}
	return j.resumeTime(ctx)
}

// build makes the operators and readers as the checkpoint describes them.
func (j *Job) build(ctx context.Context) error {
	saved := j.store.Saved.SavedEpoch()
	built, err := j.plan.Build(input.PartitionsOf(saved), j.flow.values, j.lacks)
	if err != nil {
		return err
	}
	j.repeatLateDrops(built.TemporalJoins)
	built.Hashes.Job = j.store.Saved.Generation
	j.workers.readAhead = newReadAhead(ctx, &j.flow, &j.state.Keyed)
	j.flow.setOperators(ctx, &built, j.workers.readAhead)
	if err := j.flow.findSilentTopics(ctx); err != nil {
		return err
	}
	for i, seen := range built.KeySchemas {
		seen.Add(saved.Sources[i].KeySchemas)
	}
	j.state.Open(&built, j.flow.crew, j.options.forState(j.plan))
	j.flow.setSources(&built, saved, j.claimer.deletions, j.feeds)
	j.catchUp.SetReaders(j.flow.sources.Readers)
	j.beginning.unread = j.store.Saved.HasReadNothing() && !j.handover.isActive()
	j.processor.reset()
	j.eventTime.Open(j.flow.sources, &built)
	j.epoch = epochoutput.NewOutput(saved.Rows, j.flow.graph.Steps(), j.plan.IsOnce())
	j.buffers.drained = j.flow.newOutputBuffer(j.flow.graph)
	j.watermarks.reset()
	j.changes.pending, j.changes.restored, j.changes.partial = true, true, j.store.Saved.PartlyEmitted
	return nil
}

// lacks reports whether a node that may have to continue the job does not have a feature.
func (j *Job) lacks(f feature.Feature) bool { return j.version != nil && !j.version().Has(f) }

// resumeTime initializes now() in the operators, from the checkpoint if it has a value.
func (j *Job) resumeTime(ctx context.Context) error {
	if !j.flow.graph.Timed() {
		return nil
	}
	saved := &j.store.Saved
	j.changes.now = j.eventTime.NewNowKeeper(j.flow.graph, saved.Now, j.alignment.follower)
	err := j.changes.followNow(ctx)
	if saved.Rows.In == 0 {
		j.changes.now.Settle()
	}
	return err
}
