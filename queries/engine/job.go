package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/feeds"
	"leat/queries/plan"
	"leat/queries/spec"
)

// Config has what a job needs. ID, Owner, Shard, Plan, Topics, Docs and Clock are required.
type Config struct {
	ID     string // of the query: names its logs and its checkpoint
	Owner  string // unique among all jobs ever created
	Shard  uint64 // shard of the logs and the checkpoint
	Plan   *plan.Plan
	Topics Topics
	Docs   Documents
	Values Values // namespaces for lookups; nil for a plan without lookups
	// Writers finds the queries whose sinks write the source topics; nil = there are none.
	Writers Writers
	// Read is closed once another query reads the results; nil = none will.
	Read <-chan struct{}
	// StateNumbers are the numbers of the operators in a state log that another plan has started, see
	// dataflow.Graph.NumberState; nil = the numbers of Plan.
	StateNumbers []int
	Clock        Clock
	// Tables identifies the keys and columns of the tables that Plan was made for, see Checkpoint.WholeTables.
	Tables string
	// SkipDeleted continues after source records that were deleted before they were read. Otherwise they are an error.
	SkipDeleted bool
	// Options may be zero.
	Options Options
	Budget  *Budget      // memory limit for state, shared with other jobs; nil = none
	Feeds   *feeds.Cache // decoded records that jobs share; nil = none
	// Yields reports whether the job gives up its part of the budget when others need it; nil = never.
	Yields func() bool
	// Report is called by the goroutine of the job at every change of its phase, and after each epoch. It must not block.
	Report func(activity.Activity)
	// ReadOnce is true if Topics may drop records once they have been read. Then other processors do not help the job,
	// because it could not read again what they have read in vain.
	ReadOnce bool
	// HoldCopy returns the local copy of the query's keyed log. If it is nil, all state has to fit in memory.
	HoldCopy func() Copy
	// Upgraded reports whether all nodes can read the keyed log; nil = they can.
	Upgraded func(context.Context) bool
	// After04 reports whether all nodes have a release after 0.4; nil = they have. Otherwise commits do not overlap, and
	// the state is not deferred. It is asked when the job begins.
	After04 func(context.Context) bool
	// Origin is a JSON value from which the caller can compile Plan again, see Job.SaveDeferred.
	Origin json.RawMessage
	// Transient is true if no job continues from the checkpoints of this one. Then keyed state is not written.
	Transient bool
	// NowMs is the value of now() for RunScratch; nil = the time of Clock at the start.
	NowMs *int64
}

// Job runs one query. It continues from the checkpoint of the query, or makes the first one.
type Job struct {
	plan    *plan.Plan
	numbers []int // Config.StateNumbers
	store   store
	topics  Topics
	writers Writers
	clock   Clock
	feeds   *feeds.Cache
	options Options
	// followsCuts is false for a run that stores nothing: it reads what it is given, and waits for nothing.
	followsCuts bool
	random      *rand.Rand // nil: partitions are read by watermark
	account     stateAccount

	transient bool // Config.Transient

	after04 func(context.Context) bool // Config.After04

	parallel int // maximum number of sources in a step
	schedule scheduler
	idle     idleDetector
	upstream upstream
	workers  []*worker // as many as the largest step so far had sources

	aheads *aheads

	// The parts of the job.
	following     following
	drainer       drainer
	status        status
	recomputation recomputation
	watermarks    watermarks
	commits       committer
	quiet         quietEpochs
	warnings      warnings
	pace          pacer
	deferral      deferral
	claimer       claimer
	limits        stateLimits
	stateLog      stateLog
	keyed         keyedState
	flow          flow
	readers       readers
	changes       changes
	catchUp       catchUp
	rounds        *rounds
	watch         tableWatch
	tables        string // Config.Tables
	time          timeKeeper
	growth        growth

	epoch    epochOutput
	measured time.Time // when the work of the steps was last added to a checkpoint
}

// Run returns nil when a bounded run has read everything and committed the last epoch; otherwise
// it runs until ctx ends or an error occurs. It may be called once.
//
// Errors are faults. Conflict "fenced" means that another owner has taken over, NotFound that a
// source topic is gone. The caller decides by the kind whether to start another job from the
// checkpoint.
func (j *Job) Run(ctx context.Context) error {
	if !j.transient {
		j.watch = newTableWatch(j.plan, j.topics, j.store.docs)
	}
	return j.awaitTables(ctx, j.runUntil(ctx, func() error { return context.Cause(ctx) }))
}

// runUntil is Run for a job that also ends with the error of stopped, once its state has been saved.
func (j *Job) runUntil(ctx context.Context, stopped func() error) error {
	work := ctx
	j.deferral.stopped = stopped
	if j.deferral.isPossible() {
		var release func()
		work, release = j.deferral.outlast(ctx)
		defer release()
	}
	defer j.account.budget.release()
	defer j.keyed.close()
	defer func() { j.flow.sources.leave() }()
	defer j.stopWorkers()
	defer func() { _ = j.store.finish() }() // the run has an error already, or nothing is pending
	partitions := 0
	for i := range j.plan.Sources {
		if topic, ok := j.topics.Topic(j.plan.Sources[i].Topic); ok {
			partitions += int(topic.Partitions)
		}
	}
	j.options = j.options.withDefaults(partitions)
	if j.plan.Unnests {
		j.options.BatchRows = min(j.options.BatchRows, unnestedBatchRows)
	}
	j.pace.lastCommit = j.clock.Now()
	j.measured = j.pace.lastCommit
	err := j.run(work)
	if ctx.Err() != nil || err != nil && !fault.Retryable(err) && !bus.IsFenced(err) {
		if err := j.commits.saveSkipped(ctx); err != nil {
			j.options.Logger.Debug("queries: the next job reads the last records again", "query", j.plan.Name, "err", err)
		}
	}
	return j.explainLoss(err)
}

func (j *Job) run(ctx context.Context) (err error) {
	defer headroom.Recover(&err, j.account.explainShortage)
	if err := j.open(ctx); err != nil {
		return err
	}
	if j.store.saved.Completed {
		return nil
	}
	if err := j.limits.check(); err != nil {
		return err
	}
	for {
		if err := j.stopIfAsked(ctx); err != nil {
			return err
		}
		if j.growth.found() {
			if err := j.grow(ctx); err != nil || j.store.saved.Completed { // see Retire
				return err
			}
		}
		if err := j.fitState(ctx); err != nil {
			return err
		}
		j.noticeReaders()
		j.upstream.check(ctx, j.flow.isLarge)
		if err := j.watermarks.advanceIfDue(ctx); err != nil {
			return err
		}
		if err := j.followCuts(ctx); err != nil {
			return err
		}
		sources, err := j.pick()
		switch {
		case err != nil:
			return err
		case len(sources) > 0:
			err = j.step(ctx, sources)
		case j.watermarks.hasPostponed():
			err = j.watermarks.advanceAll(ctx)
		case j.flow.sources.finished():
			return j.finish(ctx)
		case j.deferral.isActive():
			err = j.commits.commitState(ctx)
		case !j.options.FixedEpochs && (!j.epoch.empty() || j.changes.due()):
			err = j.flush(ctx)
		default:
			err = j.rest(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// stopWorkers returns when no other goroutine works with the operators or the readers.
func (j *Job) stopWorkers() {
	if j.aheads != nil {
		j.aheads.stop()
	}
}

// explainLoss replaces an error by the loss of a source topic that caused it. If all topics
// exist, a partition that its shard does not know has yet to be opened.
func (j *Job) explainLoss(err error) error {
	f := fault.As(err)
	if f == nil || f.Kind != fault.NotFound {
		return err
	}
	if gone := j.store.checkTopics(j.plan); gone != nil {
		return gone
	}
	if f.Code == spec.CodeUnknownTopic {
		return fault.New(fault.Unavailable, "not_ready", "a partition is in the table of topics and not open yet: %v",
			err)
	}
	return err
}

// pick chooses the sources of the next step. Above a soft limit on the state that watermarks
// release, only sources at the watermark of the query are read.
//
// A query that has results without a watermark does not wait for a partition that has nothing to read, as long as its
// state is far enough from its limits.
func (j *Job) pick() ([]int, error) {
	large, most := j.flow.isLarge(), j.parallel
	if len(j.aheads.active) > 0 {
		most = 1
	}
	sources, err := j.schedule.pick(most, large)
	if err == nil && len(sources) == 0 && large && j.emitsEarly() && j.limits.hasRoom() {
		return j.schedule.pick(most, false)
	}
	return sources, err
}

// emitsEarly reports whether rows lead to results before the watermark has passed them: the query emits changes, and
// its rows do not wait in a join or another step.
func (j *Job) emitsEarly() bool {
	return j.plan.EmitsEarly() && j.epoch.rows.Waiting == 0
}

// step processes some batches of each source, and then the watermark that all sources have reached.
func (j *Job) step(ctx context.Context, sources []int) error {
	before := j.epoch.rows.In
	if err := j.process(ctx, sources); err != nil {
		return err
	}
	j.watermarks.gathered.add(j.epoch.rows.In - before)
	if err := j.watermarks.advanceIfDue(ctx); err != nil {
		return err
	}
	if err := j.passEager(ctx); err != nil {
		return err
	}
	if err := j.limits.check(); err != nil {
		return err
	}
	caughtUp, err := j.catchUp.update()
	if err != nil {
		return err
	}
	if caughtUp || j.pace.isDue() {
		if err := j.flush(ctx); err != nil {
			return err
		}
	}
	return j.keyed.fill()
}

// process passes some batches of each source to the operators, and adds their output to the epoch.
func (j *Job) process(ctx context.Context, sources []int) error {
	j.aheads.start()
	if len(j.aheads.active) > 0 {
		sources = sources[:1]
	}
	if err := j.runWorkers(ctx, sources); err != nil {
		return cmp.Or(j.saveBeforeLoss(ctx, sources), err)
	}
	return j.takeAll(ctx, sources)
}

// readNext processes some batches of one source, and leaves the watermark and the end of the epoch to the caller. It
// returns false if there is nothing to read.
func (j *Job) readNext(ctx context.Context) (more bool, err error) {
	sources, err := j.schedule.pick(1, false)
	if more = len(sources) > 0; more && err == nil {
		err = j.process(ctx, sources)
	}
	if err != nil {
		return more, err
	}
	return more, j.limits.check()
}

// takeAll adds the output of the workers of a step to the epoch.
func (j *Job) takeAll(ctx context.Context, sources []int) error {
	for i, source := range sources {
		if err := j.take(ctx, source, &j.workers[i].output); err != nil {
			return err
		}
	}
	return nil
}

// take adds the output of a source to the epoch. Without state, sources may end up in different
// epochs; with state, all sources of a step are in the same epoch, which has room for them.
func (j *Job) take(ctx context.Context, source int, o *outputBuffer) error {
	if !j.flow.stateful && !j.epoch.empty() && j.epoch.bytes()+o.bytes() > maxEpochBytes {
		if err := j.commits.commit(ctx, false); err != nil {
			return err
		}
	}
	j.changes.pending = j.changes.pending || o.rows.Used > 0
	j.recomputation.takeOutput(o)
	if r := j.flow.sources.readers[source]; r.next > r.covered { // perhaps past hidden records only
		j.epoch.counted = true
	}
	j.flow.sources.cover(source)
	ended, err := j.flow.sources.endReadAgain(source)
	j.changes.pending = ended || j.changes.pending
	return err
}

func (j *Job) finish(ctx context.Context) error {
	if err := j.time.follow(ctx); err != nil { // it may have read a query that has completed
		return err
	}
	if err := j.watermarks.advance(ctx); err != nil {
		return err
	}
	return j.commits.commit(ctx, true)
}

// rest is called when there is nothing to read. It commits new idle markers, or a watermark or the size of a state that
// has changed without any output, as when keys expire. Otherwise it waits.
func (j *Job) rest(ctx context.Context) error {
	j.flow.crew.SetHurry(false)
	if err := j.store.finish(); err != nil {
		return err
	}
	j.deferral.noteSaves()
	if due, err := j.time.await(ctx); err == nil && due && j.changes.due() {
		return j.flush(ctx)
	} else if err != nil {
		return err
	}
	markers, err := j.newMarkers(ctx)
	switch {
	case err != nil:
		return err
	case markers != nil, !j.options.FixedEpochs && j.limits.stateBytes() != j.store.saved.StateBytes,
		!j.options.FixedEpochs && j.readers.lackWatermark(j.watermarks.advanced, j.commits.latest()),
		j.stateLog.rewriting, j.keyed.owesCommit(ctx), j.limits.owesWarning(), j.owesEmitted(), j.owesWhole(),
		j.catchUp.endedAfter(&j.store.saved):
		return j.commits.commit(ctx, false)
	case j.quiet.owesCommit():
		return j.quiet.endEpoch(ctx)
	case j.keyed.canFill():
		j.status.report(activity.Resting)
		return j.keyed.fill()
	}
	return j.wait(ctx)
}

// wait blocks until there is something new to read, a partition may have become idle, changes are
// due, a source topic is gone or ctx ends.
func (j *Job) wait(ctx context.Context) error {
	if err := j.limits.check(); err != nil { // windows may have closed since the last step
		return err
	}
	if err := j.store.checkTopics(j.plan); err != nil {
		return err
	}
	news, outdated, err := j.catchUp.cutChanges()
	if err != nil || outdated {
		return err
	}
	var cutTimer <-chan time.Time
	if news != nil {
		cutTimer = j.clock.After(cutCheck)
	}
	if news, err = j.appendGrown(news); err != nil {
		return err
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	var all sync.WaitGroup
	for _, changed := range news {
		all.Go(func() {
			select {
			case <-changed:
				stop()
			case <-waiting.Done():
			}
		})
	}
	j.aheads.shrink()
	j.store.chunks.spare = nil
	j.epoch.shrink()
	j.status.report(activity.Resting)
	defer j.status.report(activity.Working)
	select {
	case <-waiting.Done():
	case <-cutTimer:
		stop()
	case <-j.idle.timer():
		stop()
	case <-j.upstream.timer():
		stop()
	case <-j.readers.first:
		stop()
	case <-j.changes.timer():
		stop()
	case <-j.time.timer():
		stop()
	case <-j.quiet.timer():
		stop()
	case <-j.growthTimer():
		stop()
	case <-j.account.budget.pressed():
		stop()
	}
	all.Wait()
	return ctx.Err()
}

// appendGrown appends a channel for each partition whose next record the job would read. It is closed when that record
// is there.
func (j *Job) appendGrown(list []<-chan struct{}) ([]<-chan struct{}, error) {
	list = slices.Grow(list, len(j.flow.sources.readers))
	for _, r := range j.flow.sources.readers {
		if r.finished() || r.heldBack || j.catchUp.holdsBack(r) {
			continue
		}
		grown, err := j.topics.Wait(r.topic, r.partition, r.next)
		if err != nil {
			return nil, fmt.Errorf("wait for %s: %w", r, err)
		}
		list = append(list, grown)
	}
	return list, nil
}

// saveBeforeLoss is called when a step has failed. If that is only because its next records have been deleted, the
// operators are intact, and the records that a recomputation would need are gone too. So it commits what the workers
// have done, together with the state.
func (j *Job) saveBeforeLoss(ctx context.Context, sources []int) error {
	isBroken := func(w *worker) bool { return w.err != nil && fault.KindOf(w.err) != fault.OutOfRange }
	if !j.deferral.isActive() || j.recomputation.active || slices.ContainsFunc(j.workers[:len(sources)], isBroken) {
		return nil
	}
	if err := j.takeAll(ctx, sources); err != nil {
		return err
	}
	if err := j.commits.commitState(ctx); err != nil {
		return err
	}
	return j.commits.finish(0)
}

// stopIfAsked ends a job that has been stopped, and first saves its state if that is behind.
func (j *Job) stopIfAsked(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	reason := j.deferral.stopped()
	if reason == nil || j.recomputation.active {
		return nil
	}
	if j.deferral.isActive() {
		if err := j.commits.commitState(ctx); err != nil {
			return err
		}
	}
	if j.deferral.unsaved.Load() {
		if err := j.commits.finish(0); err != nil {
			return err
		}
	}
	return reason
}

// errSaved ends the run of Job.SaveDeferred.
var errSaved = errors.New("the deferred state has been saved")

// SaveDeferred is like Run, but returns as soon as the checkpoint of the query has no Deferred. It is for a job with
// the plan that Deferred.Origin describes, before one with an edited plan continues.
func (j *Job) SaveDeferred(ctx context.Context) error {
	if err := j.runUntil(ctx, func() error { return errSaved }); !errors.Is(err, errSaved) {
		return err
	}
	return nil
}

// pause is called while the operators are in the middle of their output. It ends the job if that has been stopped, and
// keeps the state within its limits.
func (j *Job) pause(ctx context.Context) error {
	if err := j.stopIfAsked(ctx); err != nil {
		return err
	}
	if err := j.account.correct(j.limits.residentBytes()); err != nil { // an operator may keep the output of another
		return err
	}
	return j.fitState(ctx)
}
