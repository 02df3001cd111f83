package engine

import (
	"context"
	"time"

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
)

// quietEnv is what quietEpochs need from their job.
type quietEnv struct {
	commits    *committer
	epoch      *epochOutput
	saved      *checkpoint.Checkpoint // always the last one that is durable
	clock      Clock
	interval   func() time.Duration // the average time between the commits of quiet epochs
	mustCommit func() bool          // the epoch has something to write, or no epoch may be skipped
	stateBytes func() int64
	describe   func() (checkpoint.Checkpoint, error) // returns the checkpoint after the epoch
}

// quietEpochs decides which epochs are skipped.
//
// Invariant: an epoch is skipped only if no row has been used and the state has kept its size since the last commit,
// and fewer than maxQuietRows rows have been read.
type quietEpochs struct {
	quietEnv
	next time.Time // when the next quiet epoch may be committed
}

// endEpoch commits the epoch, unless it is quiet and that would be too soon.
func (q *quietEpochs) endEpoch(ctx context.Context) error {
	if q.mustCommit() {
		return q.commits.commit(ctx, false)
	}
	if err := q.commits.finish(0); err != nil {
		return err
	}
	saved, rows := q.saved, &q.epoch.rows
	if rows.Used != saved.Rows.Used || rows.In-saved.Rows.In >= maxQuietRows || q.stateBytes() != saved.StateBytes {
		return q.commits.commit(ctx, false)
	}
	now := q.clock.Now()
	if now.Before(q.next) {
		return q.commits.skip(q.describe)
	}
	if earliest := now.Add(-(quietBurst - 1) * q.interval()); q.next.Before(earliest) {
		q.next = earliest
	}
	q.next = q.next.Add(q.interval())
	return q.commits.commit(ctx, false)
}

// hurry allows the next quiet epoch to be committed at once, because a statement is waiting for its checkpoint.
func (q *quietEpochs) hurry() {
	if now := q.clock.Now(); q.next.After(now) {
		q.next = now
	}
}

// owesCommit reports whether it is time to commit the skipped epochs.
func (q *quietEpochs) owesCommit() bool {
	return q.commits.skipped != nil && !q.clock.Now().Before(q.next)
}

// timer fires when owesCommit becomes true; nil if it never does.
func (q *quietEpochs) timer() <-chan time.Time {
	if q.commits.skipped == nil {
		return nil
	}
	return q.clock.After(max(0, q.next.Sub(q.clock.Now())))
}
