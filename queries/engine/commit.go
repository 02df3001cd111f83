package engine

import (
	"cmp"
	"context"
	"time"

	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/schemawatch"
	"leat/queries/engine/internal/state"
	"leat/queries/output"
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

// commitMode describes how a job's epochs are committed. It is set when the state is restored.
type commitMode struct {
	stateful  bool // an operator keeps state
	unordered bool // the results are a stream that is not ordered by event time
	overlap   int  // how many commits may still be pending when a commit without state begins
}

// committer ends the epochs of a job. Only the goroutine of the job uses it.
type committer struct {
	flow          *flow
	epoch         *epochoutput.Output
	store         *epochstore.Store
	state         *state.State
	topicWatch    *input.TopicWatch
	tableWatch    *schemawatch.Watch
	eventTime     *eventtime.Tracker
	progress      *progress
	workers       *workers
	status        *status
	deferral      *deferral
	pace          *pacer
	recomputation *recomputation
	sealer        *sealer

	mode commitMode
}

// commit ends the epoch and starts writing it. It first waits until few enough earlier commits are pending. It waits
// for the new commit to become durable only if this is the last epoch, or if the epoch has idle markers.
func (c *committer) commit(ctx context.Context, completed bool) error {
	c.store.SetCrowded(c.flow.lease.IsCrowded())
	markers, err := c.eventTime.NewMarkers(ctx)
	if err != nil {
		return err
	}
	c.recomputation.end()
	defers := !completed && markers == nil && c.deferral.applies()
	saves, pending := c.mode.stateful && !defers, 0
	if !saves && c.mode.overlap > 0 && c.progress.isFarBehind() {
		pending = c.mode.overlap
	}
	if over := c.store.NumPending() - pending; over > 0 {
		c.workers.readAhead.help(c.store.Done(over - 1))
	}
	began := c.flow.clock.Now()
	if err := c.finish(pending); err != nil {
		return err
	}
	if err := c.checkInputs(); err != nil {
		return err
	}
	next, err := c.sealer.seal(markers, completed)
	if err != nil {
		return err
	}
	var txn bus.Txn
	next.Deferred, c.deferral.mustSave = nil, false
	if defers {
		next.Deferred = c.deferral.next(c.pace.lastCommit)
	} else if saves {
		encoding := c.flow.clock.Now()
		if txn, err = c.state.Snapshot(ctx, &next, c.progress.isBehind()); err != nil {
			return err
		}
		c.pace.noteSnapshot(c.flow.clock.Now().Sub(encoding))
	}
	if c.mode.unordered {
		output.SetWatermark(c.epoch.Results, c.store.Latest().OutputWatermark())
	}
	txn.Appends = append(txn.Appends, c.epoch.Appends(c.store.ID)...)
	c.store.Begin(ctx, next, txn)
	if completed || markers != nil {
		if err := c.finish(0); err != nil {
			return err
		}
		c.flow.sources.ApplyIdleMarkers()
	}
	c.epoch.Next(c.store.NumPending())
	c.pace.lastCommit = c.flow.clock.Now()
	c.epoch.AddCommitTime(c.pace.lastCommit.Sub(began))
	return nil
}

// checkInputs returns an error if a source topic has been replaced, or a table no longer fits the plan.
func (c *committer) checkInputs() error {
	return cmp.Or(c.topicWatch.CheckReplaced(), checkTables(c.tableWatch))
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
		c.status.report(activity.Committed)
	}
	return nil
}

// skip ends an epoch without committing it, and keeps its checkpoint in memory. The epoch must have no output and no
// state changes, and no commit may be pending.
func (c *committer) skip() error {
	if err := c.checkInputs(); err != nil {
		return err
	}
	next, err := c.sealer.nextCheckpoint()
	if err != nil {
		return err
	}
	next.Epoch = c.store.Saved.Epoch
	c.store.Skipped, c.pace.lastCommit = &next, c.flow.clock.Now()
	c.epoch.Next(0)
	c.status.report(activity.Working)
	return nil
}

// saveSkipped writes the checkpoint of the uncommitted (skipped) epochs when the job is stopped or has failed. The
// status has reported their records as read, so the user may delete those records, and a resumed or edited query must
// not need them again.
func (c *committer) saveSkipped(ctx context.Context) error {
	if c.store.Skipped == nil {
		return nil
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), lastCommitTime)
	defer stop()
	next := *c.store.Skipped
	next.Epoch++
	return c.store.Commit(ctx, next, bus.Txn{})
}
