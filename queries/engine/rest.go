package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/internal/tick"
	"leat/queries/engine/activity"
)

// rest is called when there is nothing to read. It commits an epoch if something has changed without any output, such
// as an idle marker, the watermark, or the size of the state after keys have expired. Otherwise it waits.
func (j *Job) rest(ctx context.Context) error {
	j.turn.reserve()
	j.flow.crew.SetHurry(false)
	if err := j.store.Finish(); err != nil {
		return err
	}
	j.deferral.noteSaves()
	if j.flow.lease.IsHeld() && j.flow.lease.ShouldYield() { // rewriting or loading the state may take long
		j.buffers.shrink()
	}
	if due, err := j.changes.awaitNow(ctx); due {
		return j.flush(ctx)
	} else if err != nil {
		return err
	}
	logTime, err := j.sealer.logTimeProgress()
	if err != nil {
		return err
	}
	markers, err := j.eventTime.NewMarkers(ctx)
	if err == nil && markers == nil && j.eventTime.IsLogTimeBlocked() { // the blocking input may now be idle
		if moved, err := j.followLogTime(ctx); moved || err != nil {
			return err
		}
	}
	switch {
	case err != nil:
		return err
	case markers != nil,
		!j.options.FixedEpochs && !j.epoch.Extended && j.state.Limits.StateBytes() != j.store.Saved.StateBytes,
		!j.options.FixedEpochs && j.downstream.LackWatermark(j.progress.advanced, j.store.LastEpoch()),
		j.state.NeedsCommit(j.progress.isBehind()), j.warnings.areStale(j.store.Saved.Warnings),
		j.needsEmittedCommit(), j.alignment.needsCommit(), j.store.Saved.Rewrite.Pending && j.changes.hasRewritten(),
		j.catchUp.EndedAfter(&j.store.Saved), logTime.Follows && logTime != j.store.Saved.LogTime:
		return j.commits.commit(ctx, false)
	case j.quiet.needsCommit():
		return j.quiet.endEpoch(ctx)
	case j.state.Keyed.CanFill():
		j.status.report(activity.Resting)
		return j.state.Keyed.Fill()
	}
	return j.wait(ctx)
}

// needsEmittedCommit reports whether an epoch commit is needed to record that the job has emitted all output.
// Downstream queries rely on that record, as does a SELECT that waits for the view. It also determines the reported age
// of a result that follows cuts.
func (j *Job) needsEmittedCommit() bool {
	needed := j.downstream.Exist || j.alignment.follower != nil || !j.options.FixedEpochs
	return needed && (j.store.Saved.Draining || !j.alignment.holdsOutput() && j.store.Saved.HoldsChanges())
}

// maxAwaited is how many partitions a job waits for, because one select has at most 65,536 cases. It polls the others.
const maxAwaited = 65_000

// wait blocks until the job may have work: a record or a cut has arrived, the pause between epochs is over, a partition
// may have become idle, or changes are due. It also returns if a source topic is gone or ctx ends.
func (j *Job) wait(ctx context.Context) error {
	if err := j.state.Limits.Check(); err != nil { // windows may have closed since the last step
		return err
	}
	if err := j.topicWatch.CheckTopics(); err != nil {
		return err
	}
	if err := checkTables(&j.tableWatch); err != nil { // an enum's labels can be reordered without any row changing
		return err
	}
	news, check, arrived, err := j.wakeups(ctx)
	if err != nil || arrived {
		return err
	}
	if len(news) > maxAwaited {
		news, check = news[:maxAwaited], j.clock.After(j.options.EpochInterval)
	}
	j.buffers.shrink()
	j.status.report(activity.Resting)
	defer j.status.report(activity.Working)
	const woken = 0
	idle, logTime, writers := j.eventTime.Timers()
	events := slices.Grow([]any{
		woken: j.turn.woken(), ctx.Done(), check, idle, logTime, writers, j.downstream.First,
		j.changes.timer(), j.changes.now.Timer(), j.quiet.timer(), j.flow.account.Pressure(),
		j.handover.timer(), j.haltSignal(), j.changes.hurry.Changed,
	}, len(news))
	for _, changed := range news {
		events = append(events, changed)
	}
	if tick.Receive(events...) == woken {
		j.quiet.hurry()
		j.turn.end()
	}
	return ctx.Err()
}

// wakeups returns the channels that are closed when a record or a cut arrives, and a timer after which the job has to
// check its sources anyway. arrived is true if there is a new cut already. A job that is pausing between epochs (see
// turn) gets only the timer.
func (j *Job) wakeups(ctx context.Context) (list []<-chan struct{}, check <-chan time.Time, arrived bool, err error) {
	if j.turn.isAwaited() {
		return nil, j.turn.timer(), false, nil
	}
	list, interval, arrived, err := j.catchUp.CutChanges(ctx)
	if err != nil || arrived {
		return nil, nil, arrived, err
	}
	if growth := j.options.GrowthCheck; growth > 0 && (interval == 0 || growth < interval) {
		interval = growth
	}
	if interval > 0 {
		check = j.clock.After(interval)
	}
	list, err = j.appendGrown(list)
	return list, check, false, err
}

// appendGrown appends to list a channel for each partition that the job is ready to read. The channel is closed when
// the partition gets a new record.
func (j *Job) appendGrown(list []<-chan struct{}) ([]<-chan struct{}, error) {
	list = slices.Grow(list, len(j.flow.sources.Readers))
	for i, r := range j.flow.sources.Readers {
		if r.Finished() || r.HeldBack || r.AwaitsHandover() || j.catchUp.HoldsBack(i) {
			continue
		}
		grown, err := j.flow.topics.Wait(r.Topic, r.Partition, r.Next)
		if err != nil {
			return nil, fmt.Errorf("wait for %s: %w", r, err)
		}
		list = append(list, grown)
	}
	return list, nil
}
