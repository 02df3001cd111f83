package engine

import (
	"context"
	"fmt"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/input"
	"leat/queries/output"
)

// open claims the query, and restores the operators and the readers from its checkpoint.
func (j *Job) open(ctx context.Context) error {
	j.status.report(activity.Starting)
	if err := j.claimer.run(ctx); err != nil || j.store.Saved.Completed {
		return err
	}
	j.cuts.Close()
	j.catchUp, j.scope, j.cuts = j.claimer.catchUp, j.claimer.scope, nil
	if err := j.checkTables(); err != nil { // before the job takes its first cut
		return err
	}
	if err := j.restore(ctx); err != nil {
		return j.store.UnlessFenced(err)
	}
	return j.recomputation.run(ctx, j.store.Saved)
}

// restore makes the operators and readers, and restores the state of the operators.
func (j *Job) restore(ctx context.Context) error {
	if err := j.build(ctx); err != nil {
		return err
	}
	if err := j.store.FindStateEnd(ctx); err != nil {
		return err
	}
	if err := j.beginRounds(ctx); err != nil {
		return err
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
	built, err := j.plan.Build(input.PartitionsOf(saved), j.flow.values)
	if err != nil {
		return err
	}
	if j.numbers != nil {
		if err := built.Graph.NumberState(j.numbers); err != nil {
			return fault.New(fault.Corrupt, "corrupt_record", "restore query %q: %w", j.plan.Name, err)
		}
	}
	j.readAhead = newReadAhead(ctx, &j.flow, j.keyed)
	j.flow.setOperators(ctx, &built, j.readAhead)
	j.state.Open(&built, j.flow.crew, j.options.forState(j.plan))
	j.flow.setSources(&built, saved, j.claimer.deletions, j.feeds)
	j.parallel = min(j.options.Workers, len(j.flow.sources.Readers))
	if j.flow.graph.Shares() {
		j.parallel = 1
	}
	j.catchUp.SetReaders(j.flow.sources.Readers)
	j.schedule = input.NewScheduler(j.flow.sources, j.topics, j.random, j.options.BatchRows, j.options.SharedRows)
	j.eventTime.Open(j.flow.sources, j.flow.graph)
	j.epoch = epochoutput.NewOutput(saved.Rows, j.flow.graph.Steps(), j.plan.IsOnce())
	j.drainer.output = j.flow.newOutputBuffer(j.flow.graph)
	j.watermarks.reset()
	j.changes.pending = true
	return nil
}

// beginRounds sets up a job that follows cuts. It must be called after the transactions of earlier jobs have all been
// applied or refused.
func (j *Job) beginRounds(ctx context.Context) error {
	if !j.scope.Some {
		return nil
	}
	saved := &j.store.Saved
	p, err := j.topics.Partition(output.Results.Topic(j.store.ID), 0)
	if err != nil {
		return fmt.Errorf("look at the results: %w", err)
	}
	var pinned func() []int64
	if saved.Inputs != nil {
		pinned = func() []int64 { return j.finder.Log.Pinned(j.store.ID) }
	}
	j.rounds = cuts.NewRounds(cuts.RoundsEnv{
		Results:  func() int { return j.epoch.Results.Count },
		Draining: func() bool { return j.drainer.active },
		Held:     j.holdsOutput,
		Pinned:   pinned,
		Clock:    func() dataflow.Time { return min(j.time.Limit(), j.cuts.ClockOfAll(j.plan.Sources)) },
		Tables:   j.tables,
	}, saved, p.Next)
	if j.plan.StopOnError && !j.scope.Stream { // a partly read database transaction must not fail the query
		j.flow.gathers = 0
	}
	config := cuts.FollowerConfig{Topics: j.topics, Docs: j.docs, Finder: j.finder, Clock: j.clock, Pinned: pinned}
	j.cuts = cuts.NewFollower(config, j.scope, j.flow.sources.Readers, saved)
	return j.catchUp.Follow(ctx, j.cuts, saved.HasRound())
}

// resumeTime initializes now() in the operators, from the checkpoint if it has a value.
func (j *Job) resumeTime(ctx context.Context) error {
	if !j.flow.graph.Timed() {
		return nil
	}
	saved := &j.store.Saved
	j.time = j.eventTime.NewNowKeeper(j.flow.graph, saved.Now, func() { j.changes.pending, j.epoch.Counted = true, true })
	err := j.time.Follow(ctx)
	if saved.Rows.In == 0 {
		j.time.Settle()
	}
	return err
}
