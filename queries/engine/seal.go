package engine

import (
	"cmp"
	"context"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/stored/checkpoint"
)

// prepareCommit is the first phase of an epoch commit. It returns the idle markers to commit with the epoch.
func (j *Job) prepareCommit(ctx context.Context) ([]*checkpoint.IdleMarker, error) {
	j.store.SetCrowded(j.flow.lease.IsCrowded())
	markers, err := j.eventTime.NewMarkers(ctx)
	if err == nil {
		j.recomputation.end()
	}
	return markers, err
}

// checkInputs returns an error if a source topic has been replaced, or a table no longer fits the plan.
func (j *Job) checkInputs() error { return cmp.Or(j.topicWatch.CheckReplaced(), j.checkTables()) }

// seal makes the operators flush their caches, and returns the checkpoint to commit with the epoch. The checkpoint is
// complete except for the offsets of the saved state.
func (j *Job) seal(markers []*checkpoint.IdleMarker, completed bool) (next checkpoint.Checkpoint, err error) {
	for i, marker := range markers {
		if marker != nil {
			j.flow.sources.Readers[i].Marker = marker
		}
	}
	if err := j.flow.graph.Flush(); err != nil {
		return next, err
	}
	if err := j.limits.CheckDisk(); err != nil {
		return next, err
	}
	if next, err = j.nextCheckpoint(); err != nil {
		return next, err
	}
	next.Completed = completed
	if completed {
		next.CatchUp = nil
	}
	j.rounds.Commit(&next)
	return next, nil
}

// nextCheckpoint returns the checkpoint of the next epoch, without the position in the state log.
func (j *Job) nextCheckpoint() (checkpoint.Checkpoint, error) {
	next := *j.commits.latest()
	next.Epoch++
	next.Rows, next.CatchUp = j.epoch.Rows, j.catchUp.Saved()
	next.StateBytes = j.limits.StateBytes()
	next.Draining = (j.drainer.active || j.watermarks.mustPair) && !j.changes.held()
	j.warnings.record(&next, j.store.Latest())
	next.Warnings = j.withLimitWarnings(next.Warnings)
	var err error
	if next.Now, err = j.time.Progress(); err != nil {
		return next, err
	}
	if next.LogTime, err = j.logTimeProgress(); err != nil {
		return next, err
	}
	next.Advanced = nil
	if j.watermarks.advanced != dataflow.MinTime {
		next.Advanced = new(int64(j.watermarks.advanced))
	}
	next.OldestSession = nil
	if j.flow.sessions != nil {
		if t := j.flow.sessions.OldestStart(); t != dataflow.MaxTime {
			next.OldestSession = new(int64(t))
		}
	}
	now := j.clock.Now()
	if !j.plan.IsOnce() { // nobody reads a one-time plan's step statistics, which would dominate the checkpoint
		j.epoch.RecordSteps(&next, j.flow.sources.Steps(j.flow.graph), now.Sub(j.measured), now)
	}
	j.measured = now
	if err := j.flow.sources.Record(&next, j.topics, j.holdsOutput()); err != nil {
		return next, err
	}
	waits, _ := j.plan.Waits()
	for i := range next.Sources {
		next.Sources[i].LogTime = waits && j.plan.Sources[i].FollowsLogTime()
	}
	j.rounds.Describe(&next)
	if r := next.Rows; r.In != r.Used+r.Filtered+r.Late+r.DeadLettered {
		return next, fault.New(fault.Internal, "internal", "query %q lost count of its rows: %+v", j.plan.Name, r)
	}
	return next, nil
}

// mustCommit reports whether the epoch has to be committed, however recent the last commit is.
func (j *Job) mustCommit() bool {
	return j.options.QuietInterval == 0 || j.epoch.Bytes() > 0 || j.needsRoundCommit() || j.deferral.isActive()
}

// longestExtension returns how long after a commit an epoch without output may stay open.
func (j *Job) longestExtension() time.Duration {
	if j.pace.isDue() {
		return 0
	}
	return j.options.EpochInterval
}

// quietInterval returns the average time between the commits of epochs without output or state changes. It is shorter
// if other queries may read the watermark from the checkpoint, and shortest if a SELECT on another node is likely to
// wait for that checkpoint.
func (j *Job) quietInterval() time.Duration {
	if j.plan.ReadAfterWrite {
		return j.options.QuietInterval / 20
	}
	if j.downstream.useCheckpoints() {
		return j.options.QuietInterval / 4
	}
	return j.options.QuietInterval
}

// changedBytes returns roughly how much state the next commit would write.
func (j *Job) changedBytes() int64 { return j.flow.graph.ChangedBytes() + j.keyed.ChangedBytes() }
