package engine

import (
	"cmp"
	"context"
	"time"

	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
)

// An epoch is quiet if it has no output and has not changed the state, as when no record matches the filter of an
// alarm. Committing it only saves reading those records again after a crash. So quiet epochs are committed at a limited
// rate. In between, their checkpoint stays in memory, where the status of the query finds it.

const (
	// quietBurst is how many quiet epochs may be committed without a pause between them.
	quietBurst = 3
	// maxQuietRows is how many rows may be read without a commit.
	maxQuietRows = 64 << 10
	// lastCommitTime limits how long a job that is being stopped tries to commit its quiet epochs.
	lastCommitTime = time.Second
)

// quietEpochs has the progress that a job has not committed.
type quietEpochs struct {
	// unsaved is the checkpoint after the last quiet epoch, nil if that has been committed. It has the number of the last
	// committed epoch, and never changes.
	unsaved *checkpoint.Checkpoint
	next    time.Time // when the next quiet epoch may be committed
}

// latest returns the checkpoint that the next epoch continues.
func (j *Job) latest() *checkpoint.Checkpoint {
	if j.quiet.unsaved != nil {
		return j.quiet.unsaved
	}
	return j.store.latest()
}

// quietInterval returns the average time between the commits of quiet epochs. It is shorter if other queries may learn
// the watermark from the checkpoint, and shortest for SQL, because a SELECT on another node waits for that checkpoint.
func (j *Job) quietInterval() time.Duration {
	if j.plan.HasSQL() {
		return j.options.QuietInterval / 20
	}
	if j.readers.useCheckpoints() {
		return j.options.QuietInterval / 4
	}
	return j.options.QuietInterval
}

// endEpoch commits the epoch, unless it is quiet and that would be too soon.
func (j *Job) endEpoch(ctx context.Context) error {
	if j.options.QuietInterval == 0 || j.epoch.bytes() > 0 || j.changedBytes() > 0 ||
		j.owesWhole() || j.deferral.isActive() {
		return j.commit(ctx, false)
	}
	if err := j.finishCommits(0); err != nil {
		return err
	}
	saved, rows := &j.store.saved, &j.epoch.rows
	if rows.Used != saved.Rows.Used || rows.In-saved.Rows.In >= maxQuietRows || j.limits.stateBytes() != saved.StateBytes {
		return j.commit(ctx, false)
	}
	if now := j.clock.Now(); !now.Before(j.quiet.next) {
		if earliest := now.Add(-(quietBurst - 1) * j.quietInterval()); j.quiet.next.Before(earliest) {
			j.quiet.next = earliest
		}
		j.quiet.next = j.quiet.next.Add(j.quietInterval())
		return j.commit(ctx, false)
	}
	if err := cmp.Or(j.store.checkReplaced(j.plan), j.watch.check()); err != nil {
		return err
	}
	next, err := j.nextCheckpoint()
	if err != nil {
		return err
	}
	next.Epoch = saved.Epoch
	j.quiet.unsaved, j.pace.lastCommit = &next, j.clock.Now()
	j.epoch.next(0)
	j.report(activity.Working)
	return nil
}

// owesQuietCommit reports whether it is time to commit the quiet epochs.
func (j *Job) owesQuietCommit() bool {
	return j.quiet.unsaved != nil && !j.clock.Now().Before(j.quiet.next)
}

// quietTimer fires when owesQuietCommit becomes true; nil if it never does.
func (j *Job) quietTimer() <-chan time.Time {
	if j.quiet.unsaved == nil {
		return nil
	}
	return j.clock.After(max(0, j.quiet.next.Sub(j.clock.Now())))
}

// saveQuietEpochs is called when the job is stopped or has failed. The status has shown those records as read, so they
// may be deleted, and a query that is resumed or edited must not read them again.
func (j *Job) saveQuietEpochs(ctx context.Context) {
	if j.quiet.unsaved == nil {
		return
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), lastCommitTime)
	defer stop()
	next := *j.quiet.unsaved
	next.Epoch++
	if err := j.store.commit(ctx, next, bus.Txn{}); err != nil {
		j.options.Logger.Debug("queries: the next job reads the last records again", "query", j.plan.Name, "err", err)
	}
}
