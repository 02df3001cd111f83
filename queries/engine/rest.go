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
		j.shrinkBuffers()
	}
	if due, err := j.time.Await(ctx); err == nil && due && j.changes.due() {
		return j.flush(ctx)
	} else if err != nil {
		return err
	}
	logTime, err := j.logTimeProgress()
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
		!j.options.FixedEpochs && !j.epoch.Extended && j.limits.StateBytes() != j.store.Saved.StateBytes,
		!j.options.FixedEpochs && j.downstream.lackWatermark(j.watermarks.advanced, j.commits.latest()),
		j.state.NeedsCommit(), j.hasStaleLimitWarnings(), j.needsEmittedCommit(), j.needsRoundCommit(),
		j.catchUp.EndedAfter(&j.store.Saved), logTime.Follows && logTime != j.store.Saved.LogTime:
		return j.commits.commit(ctx, false)
	case j.quiet.needsCommit():
		return j.quiet.endEpoch(ctx)
	case j.keyed.CanFill():
		j.status.report(activity.Resting)
		return j.keyed.Fill()
	}
	return j.wait(ctx)
}

// needsEmittedCommit reports whether an epoch commit is needed to record that the job has emitted all output.
// Downstream queries rely on that record, as does a SELECT that waits for the view. It also determines the reported age
// of a result that follows cuts.
func (j *Job) needsEmittedCommit() bool {
	needed := j.downstream.exist || j.cuts != nil || !j.options.FixedEpochs
	return needed && (j.store.Saved.Draining || !j.holdsOutput() && j.store.Saved.HoldsChanges())
}

// holdsOutput reports whether the job has read records whose effect may be missing from the results of the last
// complete round.
func (j *Job) holdsOutput() bool {
	return j.changes.held() || j.scope.Stream && j.catchUp.IsBetweenCuts()
}

// needsRoundCommit reports whether a round has ended since the last epoch commit.
func (j *Job) needsRoundCommit() bool { return j.rounds.EndedAfter(j.store.Latest()) }

// maxAwaited is how many partitions a job waits for, because one select has at most 65,536 cases. It polls the others.
const maxAwaited = 65_000

// wait blocks until the job may have work: a record or a cut has arrived, the pause between epochs is over, a partition
// may have become idle, or changes are due. It also returns if a source topic is gone or ctx ends.
func (j *Job) wait(ctx context.Context) error {
	if err := j.limits.Check(); err != nil { // windows may have closed since the last step
		return err
	}
	if err := j.topicWatch.CheckTopics(); err != nil {
		return err
	}
	if err := j.checkTables(); err != nil { // an enum's labels can be reordered without any row changing
		return err
	}
	news, check, arrived, err := j.wakeups(ctx)
	if err != nil || arrived {
		return err
	}
	if len(news) > maxAwaited {
		news, check = news[:maxAwaited], j.clock.After(j.options.EpochInterval)
	}
	j.shrinkBuffers()
	j.status.report(activity.Resting)
	defer j.status.report(activity.Working)
	const woken = 0
	idle, logTime, writers := j.eventTime.Timers()
	events := slices.Grow([]any{
		woken: j.turn.woken(), ctx.Done(), check, idle, logTime, writers, j.downstream.first,
		j.changes.timer(), j.time.Timer(), j.quiet.timer(), j.account.Pressure(),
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
		if r.Finished() || r.HeldBack || j.catchUp.HoldsBack(i) {
			continue
		}
		grown, err := j.topics.Wait(r.Topic, r.Partition, r.Next)
		if err != nil {
			return nil, fmt.Errorf("wait for %s: %w", r, err)
		}
		list = append(list, grown)
	}
	return list, nil
}
