package engine

import (
	"context"
	"time"

	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
)

// An epoch commit makes an epoch durable. The job continues with the next epochs while package epochstore writes it.
//
// Invariants:
//
//  1. The output of an epoch, its state changes and its checkpoint become durable together, or not at all.
//  2. The inputs are checked after the last record of the epoch has been read. If the check fails, nothing is written.
//  3. A commit that writes state begins only when all earlier commits are durable. During a backlog, a commit without
//     state need not wait for them.
//  4. Idle markers take effect only when they are durable. A bounded run ends only when its last epoch is durable.
//  5. An epoch whose commit is skipped (see quiet.go) gets no number. The next commit includes its progress.

// lastCommitTime limits how long a stopping job tries to write the checkpoint of epochs whose commits it has skipped.
const lastCommitTime = time.Second

// commitEnv is what a committer needs from its job.
type commitEnv struct {
	store    *epochstore.Store
	clock    bus.Clock
	epoch    *epochoutput.Output
	deferral *deferral
	pace     *pacer

	// The phases of an epoch commit, in order.
	prepare      func(context.Context) ([]*checkpoint.IdleMarker, error) // returns the new idle markers; nil for none
	checkInputs  func() error
	seal         func(markers []*checkpoint.IdleMarker, completed bool) (checkpoint.Checkpoint, error)
	snapshot     func(context.Context, *checkpoint.Checkpoint) (bus.Txn, error)
	applyMarkers func()

	isBehind func() bool                // reports whether more epochs will follow immediately
	help     func(done <-chan struct{}) // may do other work until done is closed
	report   func(activity.Phase)
}

// commitMode describes how a job's epochs are committed. It is set when the state is restored.
type commitMode struct {
	stateful  bool // an operator keeps state
	unordered bool // the results are a stream that is not ordered by event time
	overlap   int  // how many commits may still be pending when a commit without state begins
}

// committer ends the epochs of a job. Only the goroutine of the job uses it.
type committer struct {
	commitEnv
	mode commitMode
	// skipped is the in-memory checkpoint of the last epoch if that epoch's commit was skipped, and otherwise nil. The
	// checkpoint is never modified, because other goroutines read it.
	skipped *checkpoint.Checkpoint
}

// latest returns the checkpoint that the current epoch continues.
func (c *committer) latest() *checkpoint.Checkpoint {
	if c.skipped != nil {
		return c.skipped
	}
	return c.store.Latest()
}

// commit ends the epoch and starts writing it. It first waits until few enough earlier commits are pending. It waits
// for the new commit to become durable only if this is the last epoch, or if the epoch has idle markers.
func (c *committer) commit(ctx context.Context, completed bool) error {
	markers, err := c.prepare(ctx)
	if err != nil {
		return err
	}
	defers := !completed && markers == nil && c.deferral.applies()
	saves, pending := c.mode.stateful && !defers, 0
	if !saves && c.mode.overlap > 0 && c.isBehind() {
		pending = c.mode.overlap
	}
	if over := c.store.NumPending() - pending; over > 0 {
		c.help(c.store.Done(over - 1))
	}
	began := c.clock.Now()
	if err := c.finish(pending); err != nil {
		return err
	}
	if err := c.checkInputs(); err != nil {
		return err
	}
	next, err := c.seal(markers, completed)
	if err != nil {
		return err
	}
	var txn bus.Txn
	next.Deferred, c.deferral.mustSave = nil, false
	if defers {
		next.Deferred = c.deferral.next(c.pace.lastCommit)
	} else if saves {
		encoding := c.clock.Now()
		if txn, err = c.snapshot(ctx, &next); err != nil {
			return err
		}
		c.pace.noteSnapshot(c.clock.Now().Sub(encoding))
	}
	if c.mode.unordered {
		output.SetWatermark(c.epoch.Results, c.store.Latest().OutputWatermark())
	}
	txn.Appends = append(txn.Appends, c.epoch.Appends(c.store.ID)...)
	c.store.Begin(ctx, next, txn)
	c.skipped = nil
	if completed || markers != nil {
		if err := c.finish(0); err != nil {
			return err
		}
		c.applyMarkers()
	}
	c.epoch.Next(c.store.NumPending())
	c.pace.lastCommit = c.clock.Now()
	c.epoch.AddCommitTime(c.pace.lastCommit.Sub(began))
	return nil
}

// commitState commits the epoch and saves the operator state with it, even if saving could be deferred.
func (c *committer) commitState(ctx context.Context) error {
	c.deferral.mustSave = true
	return c.commit(ctx, false)
}

// finish waits until the number of pending epoch commits is <= most. It also finishes any others that are already
// durable.
func (c *committer) finish(most int) error {
	for s := c.store; s.NumPending() > most || s.CanFinishOldest(); {
		if err := s.FinishOldest(); err != nil {
			return err
		}
		c.deferral.noteSaves()
		c.report(activity.Committed)
	}
	return nil
}

// skip ends an epoch without committing it, and keeps its checkpoint in memory. The epoch must have no output and no
// state changes, and no commit may be pending. describe returns the checkpoint.
func (c *committer) skip(describe func() (checkpoint.Checkpoint, error)) error {
	if err := c.checkInputs(); err != nil {
		return err
	}
	next, err := describe()
	if err != nil {
		return err
	}
	next.Epoch = c.store.Saved.Epoch
	c.skipped, c.pace.lastCommit = &next, c.clock.Now()
	c.epoch.Next(0)
	c.report(activity.Working)
	return nil
}

// saveSkipped writes the checkpoint of the uncommitted (skipped) epochs when the job is stopped or has failed. The
// status has reported their records as read, so the user may delete those records, and a resumed or edited query must
// not need them again.
func (c *committer) saveSkipped(ctx context.Context) error {
	if c.skipped == nil {
		return nil
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), lastCommitTime)
	defer stop()
	next := *c.skipped
	next.Epoch++
	return c.store.Commit(ctx, next, bus.Txn{})
}
