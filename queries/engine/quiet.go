package engine

import (
	"context"
	"time"

	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/engine/internal/state"
)

// The only benefit of committing an epoch without output is that its records are not read again after a crash. A job
// that has caught up therefore limits the rate of such commits.
//
// An epoch is quiet if it has neither output nor state changes, as when no record matches the filter of an alarm. The
// commits of most quiet epochs are skipped: the checkpoint stays in memory, where the status of the query finds it.
//
// An epoch that has changed the state, as in an open window, is extended by the next records instead. The status does
// not show its records as read, because they must not be deleted before the state is durable.

const (
	// quietBurst is how many quiet epochs may be committed without a pause between them.
	quietBurst = 3
	// maxQuietRows is how many rows may be read without a commit.
	maxQuietRows = 64 << 10
)

// quietEpochs limits the commits of epochs without output, by skipping the commit or by keeping the epoch open.
//
// Invariant: a commit is skipped only if, since the last commit, no operator has used a row, the size of the state is
// unchanged, and fewer than maxQuietRows rows have been read.
type quietEpochs struct {
	flow       *flow
	epoch      *epochoutput.Output
	store      *epochstore.Store
	state      *state.State
	downstream *eventtime.Downstream
	alignment  *alignment
	deferral   *deferral
	pace       *pacer
	commits    *committer

	next      time.Time // when the next quiet epoch may be committed
	committed time.Time // when endEpoch last began a commit; zero if the next one must not wait
}

// endEpoch commits the epoch, unless it has no output and the previous commit is too recent.
func (q *quietEpochs) endEpoch(ctx context.Context) error {
	switch {
	case q.mustCommit():
		return q.commit(ctx)
	case q.state.ChangedBytes() > 0:
		return q.extend(ctx)
	}
	if err := q.commits.finish(0); err != nil {
		return err
	}
	saved, rows := &q.store.Saved, &q.epoch.Rows
	switch {
	case rows.In-saved.Rows.In >= maxQuietRows:
		return q.commit(ctx)
	case rows.Used != saved.Rows.Used || q.state.Limits.StateBytes() != saved.StateBytes:
		return q.extend(ctx)
	}
	now := q.flow.clock.Now()
	if now.Before(q.next) {
		return q.commits.skip()
	}
	if earliest := now.Add(-(quietBurst - 1) * q.interval()); q.next.Before(earliest) {
		q.next = earliest
	}
	q.next = q.next.Add(q.interval())
	return q.commit(ctx)
}

// mustCommit reports whether the epoch has to be committed, however recent the last commit is.
func (q *quietEpochs) mustCommit() bool {
	return q.flow.options.QuietInterval == 0 || q.epoch.Bytes() > 0 || q.alignment.needsCommit() || q.deferral.isActive()
}

// longestExtension returns how long after a commit an epoch without output may stay open.
func (q *quietEpochs) longestExtension() time.Duration {
	if q.pace.isDue() {
		return 0
	}
	return q.flow.options.EpochInterval
}

// interval returns the average time between the commits of epochs without output or state changes. It is shorter
// if other queries may read the watermark from the checkpoint, and shortest if a SELECT on another node is likely to
// wait for that checkpoint.
func (q *quietEpochs) interval() time.Duration {
	if q.flow.plan.ReadAfterWrite {
		return q.flow.options.QuietInterval / 20
	}
	if q.downstream.UseCheckpoints() {
		return q.flow.options.QuietInterval / 4
	}
	return q.flow.options.QuietInterval
}

// extend keeps the current epoch open for more records, or commits it if it has lasted long enough.
func (q *quietEpochs) extend(ctx context.Context) error {
	if q.left() <= 0 {
		return q.commit(ctx)
	}
	q.epoch.Counted, q.epoch.Extended = false, true
	return nil
}

// left returns how much longer the epoch may be extended.
func (q *quietEpochs) left() time.Duration {
	return q.committed.Add(q.longestExtension()).Sub(q.flow.clock.Now())
}

func (q *quietEpochs) commit(ctx context.Context) error {
	q.committed = q.flow.clock.Now()
	return q.commits.commit(ctx, false)
}

// hurry allows the next epoch to be committed at once, because a SQL statement is waiting for its checkpoint.
func (q *quietEpochs) hurry() {
	q.committed = time.Time{}
	if now := q.flow.clock.Now(); q.next.After(now) {
		q.next = now
	}
}

// untilCommit returns the time left until an extended or skipped epoch must be committed, and false if there is none.
func (q *quietEpochs) untilCommit() (time.Duration, bool) {
	if q.epoch.Extended {
		return q.left(), true
	}
	return q.next.Sub(q.flow.clock.Now()), q.store.Skipped != nil
}

// needsCommit reports whether it is time to commit the extended epoch or the skipped ones.
func (q *quietEpochs) needsCommit() bool {
	left, owed := q.untilCommit()
	return owed && left <= 0
}

// timer returns a channel that fires when needsCommit becomes true, or nil if it never will.
func (q *quietEpochs) timer() <-chan time.Time {
	left, owed := q.untilCommit()
	if !owed {
		return nil
	}
	return q.flow.clock.After(max(0, left))
}
