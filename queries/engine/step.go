package engine

import (
	"context"

	"leat/dataflow"
)

// step processes some batches of each source, and then the watermark that all sources have reached.
func (j *Job) step(ctx context.Context, sources []int) error {
	if interrupted, err := j.lease.beforeStep(ctx); interrupted {
		return err
	}
	// A topic may have gained partitions while the job waited. The job must pick them up before the watermark moves.
	if j.topicWatch.HasNewPartitions() {
		return nil
	}
	before := j.epoch.Rows.In
	if err := j.processor.process(ctx, sources); err != nil {
		return err
	}
	j.watermarks.coalesced.add(j.epoch.Rows.In - before)
	j.watermarks.noteRows()
	if err := j.watermarks.advanceIfDue(ctx); err != nil {
		return err
	}
	if err := j.passEager(ctx); err != nil {
		return err
	}
	if err := j.state.Limits.Check(); err != nil {
		return err
	}
	caughtUp, err := j.catchUp.Update(ctx)
	if err != nil {
		return err
	}
	if caughtUp {
		err = j.flushCaughtUp(ctx)
	} else if j.pace.isDue() {
		err = j.flush(ctx)
	}
	if err != nil {
		return err
	}
	return j.state.Keyed.Fill()
}

// passEager makes the operators that read streams as tables emit their changes now, unless the next flush will do so.
func (j *Job) passEager(ctx context.Context) error {
	if j.flow.built.Eager == nil || j.changes.due() {
		return nil
	}
	return j.drainer.drain(ctx, func(sink dataflow.Sink) (done, moved bool, err error) {
		return j.flow.graph.Relieve(sink, j.flow.built.Eager...)
	})
}

// flushCaughtUp ends the epoch of a job that has read all available records, or has reached a cut. It then starts the
// pause before the next epoch, unless the cut belongs to a pinned moment and another pinned moment is waiting.
func (j *Job) flushCaughtUp(ctx context.Context) error {
	err := j.flush(ctx)
	if !j.alignment.follower.HasNextMoment() {
		j.turn.reserve()
	}
	return err
}

// flush commits the epoch, together with the changes if they are due.
func (j *Job) flush(ctx context.Context) error {
	if j.watermarks.hasPostponed() {
		if err := j.watermarks.advanceAll(ctx); err != nil {
			return err
		}
	}
	if err := j.changes.followNow(ctx); err != nil {
		return err
	}
	if j.changes.due() {
		began := j.clock.Now()
		err := j.drainer.drain(ctx, func(sink dataflow.Sink) (done, moved bool, err error) {
			if j.flow.skipsFailedChanges() {
				sink = withoutDead{sink}
			}
			return j.flow.graph.Changes(sink)
		})
		if err != nil {
			return err
		}
		j.changes.noteEmitted(began, j.flow.takeRescanned())
		j.catchUp.NoteEmitted()
		j.changes.now.Settle()
		j.alignment.endRound()
	} else if j.isGathering() || j.changes.now.Fixed {
		// No results may be emitted yet, but joins and filters can already consume the pending rows.
		if err := j.drainer.drain(ctx, j.flow.passEarly); err != nil {
			return err
		}
	}
	j.alignment.noteMoment()
	if j.epoch.Empty() && !j.alignment.needsCommit() {
		return nil
	}
	j.turn.mustReserve = true
	err := j.quiet.endEpoch(ctx)
	// If no commit is pending, the epoch may have had idle markers, which can close more windows. It is then not
	// settled.
	if j.store.NumPending() > 0 && !j.changes.held() {
		j.status.settled.expect(j.store.Latest().Epoch)
	}
	return err
}

// isGathering reports whether the result is a table whose changes have to wait until the inputs are consistent.
func (j *Job) isGathering() bool {
	if j.handover.holdsChanges() {
		return j.plan.Changes && (j.plan.Tables || j.plan.FollowsCuts())
	}
	return !j.catchUp.IsConsistent() && !j.alignment.scope.Stream
}
