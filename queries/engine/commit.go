package engine

import (
	"cmp"
	"context"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

// commit ends the epoch: its output, the changes of state and the checkpoint become durable together, while the job
// processes the next epochs. It first waits until few enough commits are pending. It waits for its own commit only if
// this is the last epoch, or if the epoch has idle markers, which take effect when they are durable.
func (j *Job) commit(ctx context.Context, completed bool) error {
	markers, err := j.newMarkers(ctx)
	if err != nil {
		return err
	}
	j.endRecomputation()
	defers := !completed && markers == nil && j.deferral.applies()
	saves, pending := j.flow.stateful && !defers, 0
	if !saves && j.overlaps && (j.draining || j.flow.hasBacklog()) {
		pending = j.options.Commits - 1
	}
	if over := len(j.store.pending) - pending; over > 0 {
		j.aheads.help(j.store.pending[over-1].done)
	}
	began := j.clock.Now()
	if err := j.finishCommits(pending); err != nil {
		return err
	}
	if err := cmp.Or(j.store.checkReplaced(j.plan), j.watch.check()); err != nil {
		return err
	}
	for i, marker := range markers {
		if marker != nil {
			j.flow.sources.readers[i].marker = marker
		}
	}
	if err := j.flow.graph.Flush(); err != nil {
		return err
	}
	if err := j.limits.checkDisk(); err != nil {
		return err
	}
	next, err := j.nextCheckpoint()
	if err != nil {
		return err
	}
	next.Completed = completed
	if completed {
		next.CatchUp = nil
	}
	j.rounds.commit(&next)
	var txn bus.Txn
	next.Deferred, j.deferral.owed = nil, false
	if defers {
		next.Deferred = j.deferral.next(j.pace.lastCommit)
	} else if saves {
		encoding := j.clock.Now()
		if txn, err = j.stateLog.snapshot(ctx, &next); err != nil {
			return err
		}
		j.pace.noteSnapshot(j.clock.Now().Sub(encoding))
	}
	if j.plan.Partitioned() {
		output.SetWatermark(j.epoch.results, j.store.latest().OutputWatermark())
	}
	txn.Appends = append(txn.Appends, j.epoch.appends(j.store.id)...)
	j.store.begin(ctx, next, txn)
	j.quiet.unsaved = nil
	if completed || markers != nil {
		if err := j.finishCommits(0); err != nil {
			return err
		}
		j.flow.sources.applyIdleMarkers()
	}
	j.epoch.next(len(j.store.pending))
	j.pace.lastCommit = j.clock.Now()
	j.epoch.steps.busy[len(j.epoch.steps.busy)-1] += j.pace.lastCommit.Sub(began) // time of the results step
	return nil
}

// finishCommits waits until at most so many commits are pending. It also takes note of the others that are durable.
func (j *Job) finishCommits(most int) error {
	for s := &j.store; len(s.pending) > most || len(s.pending) > 0 && isClosed(s.pending[0].done); {
		if err := s.finishOldest(); err != nil {
			return err
		}
		j.deferral.noteSaves()
		j.report(activity.Committed)
	}
	return nil
}

// nextCheckpoint returns the checkpoint of the next epoch, without the position in the state log.
func (j *Job) nextCheckpoint() (checkpoint.Checkpoint, error) {
	next := *j.latest()
	next.Epoch++
	next.Rows, next.CatchUp = j.epoch.rows, j.catchUp.saved()
	next.StateBytes = j.limits.stateBytes()
	next.Draining = j.draining && !j.changes.held()
	j.warnings.record(&next, j.store.latest())
	next.Warnings = j.limits.withWarnings(next.Warnings)
	var err error
	if next.Now, err = j.time.progress(); err != nil {
		return next, err
	}
	next.Advanced = nil
	if j.advanced != dataflow.MinTime {
		next.Advanced = new(int64(j.advanced))
	}
	next.OldestSession = nil
	if j.flow.sessions != nil {
		if t := j.flow.sessions.OldestStart(); t != dataflow.MaxTime {
			next.OldestSession = new(int64(t))
		}
	}
	now := j.clock.Now()
	if !j.plan.IsOnce() { // nobody sees its steps, and they would be most of the checkpoint
		addSteps(&next, j.flow.sources.steps(j.flow.graph), &j.epoch.steps, now.Sub(j.measured), now)
	}
	j.measured = now
	if err := j.flow.sources.record(&next, j.topics, j.changes.held()); err != nil {
		return next, err
	}
	if r := next.Rows; r.In != r.Used+r.Filtered+r.Late+r.DeadLettered {
		return next, fault.New(fault.Internal, "internal", "query %q lost count of its rows: %+v", j.plan.Name, r)
	}
	return next, nil
}
