package engine

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/headroom"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/schemawatch"
	"leat/queries/engine/internal/state"
	"leat/queries/node/admission"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
	"leat/queries/source/mirrors"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// Config has what a job needs. ID, Owner, Shard, Plan, Topics, Docs and Clock are required.
//
// Yields, Report, HoldCopy and Meter are callbacks, because their targets belong to the caller, which imports this
// package.
type Config struct {
	ID     string // the query's ID, which names its logs and its checkpoint
	Owner  string // identifies the job; unique among all jobs ever created
	Shard  uint64 // shard of the logs and the checkpoint
	Plan   *plan.Plan
	Topics bus.Topics
	Docs   bus.Documents
	Values Values // namespaces for lookups; nil for a plan without lookups
	// Writers finds the queries whose sinks write the source topics; nil = there are none.
	Writers Writers
	// Mirrors tells how far the topics copied from Kafka are known to be up to date. It may be nil.
	Mirrors *mirrors.Reader
	// Moments finds the cuts of the inputs. If it is nil or does not support moments, only the tables of database
	// sources have cuts.
	Moments *moments.Finder
	// Read is closed once another query reads the results. If it is nil, no query ever will.
	Read  <-chan struct{}
	Clock bus.Clock
	// Tables identifies the keys and columns of the tables that Plan was made for, see Checkpoint.WholeTables.
	Tables string
	// SkipDeleted makes the job skip source records that were deleted before it read them. Otherwise they cause an
	// error.
	SkipDeleted bool
	// Strictness is nil if only "on_error": "stop" makes the job stop at a dead letter.
	Strictness *Strictness
	// Version returns the version of the cluster, whose nodes all have to be able to continue the job. If it is nil, all
	// features may be used.
	Version func() feature.Version
	// Options may be zero.
	Options Options
	Budget  *statebudget.Budget // memory limit for state, shared with other jobs; nil = none
	Feeds   *Feeds              // decoded records that jobs share; nil = none
	// Admission limits the memory for buffers, shared with other jobs; nil = no limit. It must be nil if ReadOnce is set.
	Admission *admission.Controller
	// Turns limits how often the job commits once it has caught up. If it is nil, the job commits whenever records
	// arrive.
	Turns Turns
	// Yields reports whether other jobs may take this job's part of the budget; nil = never.
	Yields func() bool
	// Report is called on the job's goroutine whenever the job's phase changes, and after each epoch. It must not
	// block.
	Report func(activity.Activity)
	// ReadOnce is true if Topics may drop records once they have been read. The job then does not read the first
	// records of its topics to find out whether their beginning is missing.
	ReadOnce bool
	// HoldCopy returns the local copy of the query's keyed log. If it is nil, all state has to fit in memory.
	HoldCopy func() Copy
	// RewriteEdit identifies the last edit that has changed the rows of the view, see checkpoint.Rewrite.
	RewriteEdit uint64
	// Origin is a JSON value from which the caller can compile Plan again, see Job.SaveDeferred.
	Origin json.RawMessage
	// Transient is true if no job will resume from this job's checkpoints. Keyed state is then not written.
	Transient bool
	// NowMs is the value of now() for RunScratch; nil = the time of Clock at the start.
	NowMs *int64
	// Meter replaces Budget for a run that answers a single request. It may be nil.
	Meter Meter
	// Predecessor is set if the job takes over from another version of the query, see handover.go.
	Predecessor *Predecessor
	// Rebuilds is the checkpoint of the version that a new job will replace without a handover; nil if there is none.
	Rebuilds *checkpoint.Checkpoint
	// Halt is closed to make the job commit all that it can emit, and end with ErrHalted. A job with a Predecessor first
	// takes over. It may be nil.
	Halt <-chan struct{}
	// HasSuccessor reports whether another job on this node is preparing to take over. Unless this job has a backlog, its
	// keyed state then spills first. It may be nil.
	HasSuccessor func() bool
	// Hurry is for a job that has to emit all its changes before a query that it reads can be replaced.
	Hurry Hurry
	// AtCut is called on the job's goroutine with each cut at which the job has emitted its changes. It must not block,
	// and may be nil.
	AtCut func(*moments.Cut)
}

// Job runs one query. It resumes from the query's checkpoint, or creates the first checkpoint.
//
// The methods of Job are the main loop, and its parts do the work. All parts belong to the goroutine that has called
// Run, unless their comments say otherwise.
type Job struct {
	// These are from the Config.
	plan      *plan.Plan
	version   func() feature.Version
	clock     bus.Clock
	feeds     *Feeds
	admission *admission.Controller
	options   Options
	transient bool
	halts     <-chan struct{} // Config.Halt

	halting bool // the job has noticed Config.Halt, and reads on until it can halt

	// The parts follow from the bottom up: each points only to parts that are declared before it. They keep their
	// addresses when Job.build reinitializes them.

	// The operators, and what they read and write.
	flow       flow
	epoch      epochoutput.Output
	store      *epochstore.Store
	state      *state.State
	topicWatch input.TopicWatch
	tableWatch schemawatch.Watch
	workers    workers
	buffers    buffers
	meter      jobMeter
	outage     outage

	// How far the job has got. These parts neither commit an epoch nor pass rows to the operators.
	handover      handover
	catchUp       cuts.CatchUp
	downstream    eventtime.Downstream
	eventTime     *eventtime.Tracker
	progress      progress
	changes       changes
	alignment     alignment
	warnings      warnings
	beginning     beginning
	status        status
	deferral      deferral
	pace          pacer
	turn          turn
	recomputation recomputation

	// Writing checkpoints.
	claimer claimer
	sealer  sealer
	commits committer
	quiet   quietEpochs

	// Keeping within the memory limits, which may take a commit.
	lease     leaseHolder
	safepoint safepoint

	// Running the operators, which may take all of the above.
	processor  processor
	drainer    drainer
	watermarks watermarks
}

// Run returns nil when a bounded run has read everything and committed the last epoch; otherwise
// it runs until ctx ends or an error occurs. It may be called once.
//
// Errors have a fault.Kind, from which the caller decides whether to start another job from the checkpoint. Conflict
// with the code "fenced" means that another job has taken over the query. NotFound means that a source topic is gone.
func (j *Job) Run(ctx context.Context) error {
	if !j.transient {
		j.tableWatch = schemawatch.New(j.plan, j.flow.topics, j.store.Docs)
	}
	return j.awaitTables(ctx, j.runUntil(ctx, ctx))
}

// errSaved ends the run of Job.SaveDeferred.
var errSaved = errors.New("the deferred state has been saved")

// SaveDeferred is like Run, but returns as soon as any deferred state has been recomputed and saved. Call it on a job
// with the old plan, which Deferred.Origin describes, before a job with an edited plan takes over.
func (j *Job) SaveDeferred(ctx context.Context) error {
	stop, cancel := context.WithCancelCause(context.Background())
	cancel(errSaved)
	if err := j.runUntil(ctx, stop); !errors.Is(err, errSaved) {
		return err
	}
	return nil
}

// runUntil is like Run, but also ends with the cause of stop once that has ended. It saves any deferred state first.
func (j *Job) runUntil(ctx, stop context.Context) error {
	work := ctx
	j.deferral.stop = stop
	if j.deferral.isPossible() {
		var release func()
		work, release = j.deferral.withTimeToSave(ctx)
		defer release()
	}
	j.flow.lease = j.admission.NewLease()
	defer j.flow.lease.Close()
	defer j.flow.account.Release()
	defer j.state.Keyed.Close()
	defer func() { j.flow.sources.LeaveFeeds() }()
	defer func() { j.alignment.follower.Close() }()
	defer j.workers.stop()
	defer func() { _ = j.store.Finish() }() // safe to ignore: the run has failed already, or nothing is pending
	partitions := 0
	for i := range j.plan.Sources {
		if topic, ok := j.flow.topics.Topic(j.plan.Sources[i].Topic); ok {
			partitions += int(topic.Partitions)
		}
	}
	j.options = j.options.withDefaults(partitions)
	if j.plan.Unnests {
		j.options.BatchRows = min(j.options.BatchRows, unnestedBatchRows)
	}
	if waits, _ := j.plan.Waits(); waits && len(j.plan.Sources) > 1 {
		j.options.BatchRows = min(j.options.BatchRows, max(minJoinedBatchRows, waitingRows/max(1, partitions)))
	}
	j.pace.lastCommit = j.clock.Now()
	j.sealer.measured = j.pace.lastCommit
	err := j.run(work)
	if ctx.Err() != nil || err != nil && !fault.Retryable(err) && !bus.IsFenced(err) {
		if err := j.commits.saveSkipped(ctx); err != nil {
			j.options.Logger.Debug("queries: the next job reads the last records again", "query", j.plan.Name, "err", err)
		}
	}
	return j.explainLoss(err)
}

func (j *Job) run(ctx context.Context) (err error) {
	defer headroom.Recover(&err, j.flow.account.ExplainShortage)
	if err := j.open(ctx); err != nil {
		return err
	}
	if j.store.Saved.Completed {
		return nil
	}
	if err := j.state.Limits.Check(); err != nil {
		return err
	}
	for {
		if err := j.safepoint.stopIfAsked(ctx); err != nil {
			return err
		}
		if j.isAskedToHalt() && j.prepareHalt() {
			return j.halt(ctx)
		}
		if j.topicWatch.HasNewPartitions() {
			if err := j.grow(ctx); err != nil || j.store.Saved.Completed { // Retire may have ended the query
				return err
			}
		}
		if err := j.safepoint.evictIfNeeded(ctx); err != nil {
			return err
		}
		j.turn.update()
		j.eventTime.CheckDownstream()
		j.eventTime.CheckWriters(ctx, j.flow.isLarge)
		if err := j.watermarks.advanceIfDue(ctx); err != nil {
			return err
		}
		if err := j.followCuts(ctx); err != nil {
			return err
		}
		sources, err := j.processor.pick()
		if err != nil {
			return err
		}
		moved, err := j.followLogTime(ctx)
		switch {
		case err != nil:
			return err
		case moved && len(sources) == 0:
			err = j.watermarks.advanceAll(ctx)
		case len(sources) > 0:
			err = j.step(ctx, sources)
		case j.watermarks.hasPostponed():
			err = j.watermarks.advanceAll(ctx)
		case j.outage.isAwaited():
			err = j.awaitStore(ctx)
		case j.handover.isDue():
			err = j.followPredecessor(ctx)
			if j.store.Saved.Completed { // Retire may have ended the query
				return err
			}
		case j.flow.sources.Finished() && !j.handover.isActive():
			return j.finish(ctx)
		case j.deferral.isActive():
			err = j.commits.commitState(ctx)
		case !j.options.FixedEpochs && (j.epoch.HasGrown() || j.changes.due()):
			err = j.flushCaughtUp(ctx)
		default:
			err = j.rest(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// grow commits the epoch and restarts the job from that checkpoint. The restarted job picks up new partitions.
func (j *Job) grow(ctx context.Context) error {
	if err := j.commitDurably(ctx); err != nil {
		return err
	}
	j.workers.stop()
	j.workers.list = nil
	return j.open(ctx)
}

// A job whose result is a stream does not stop at cuts while it has more than largeBacklogs times Options.Backlog
// unread records.
const largeBacklogs = 4

// followCuts begins the next round if there is a newer cut. It also ends a round that needs no more records, as when
// the initial copy of a table has completed.
func (j *Job) followCuts(ctx context.Context) error {
	if j.alignment.rounds == nil || j.turn.isAwaited() {
		return nil
	}
	if began, err := j.catchUp.TakeNewerCuts(ctx, largeBacklogs*j.options.Backlog); err != nil {
		return err
	} else if began && j.epoch.Empty() {
		j.pace.lastCommit = j.clock.Now() // otherwise the idle time would count, and end the epoch too early
	}
	reached, err := j.catchUp.Update(ctx)
	if err != nil || !reached {
		return err
	}
	return j.flushCaughtUp(ctx)
}

func (j *Job) finish(ctx context.Context) error {
	if err := j.changes.followNow(ctx); err != nil { // an upstream query may have completed, which advances now()
		return err
	}
	if err := j.watermarks.advance(ctx); err != nil {
		return err
	}
	return j.commits.commit(ctx, true)
}

// explainLoss replaces a NotFound error by a clearer one if a source topic has been deleted. If all topics exist, an
// unknown partition has just not been opened yet, and the error becomes retryable.
func (j *Job) explainLoss(err error) error {
	f := fault.As(err)
	if f == nil || f.Kind != fault.NotFound {
		return err
	}
	if gone := j.topicWatch.CheckTopics(); gone != nil {
		return gone
	}
	if f.Code == spec.CodeUnknownTopic {
		return fault.New(fault.Unavailable, "not_ready", "a partition of the topic is not open yet: %v",
			err)
	}
	return err
}

// ErrTablesChanged ends a job that has aborted its epoch because a table changed. The next job can start immediately.
var ErrTablesChanged error = fault.New(fault.Unavailable, "not_ready", "a table of the query has changed")

// tableCheck is the interval at which a job that waits after a schema change compares its tables with the plan.
const tableCheck = 250 * time.Millisecond

// checkTables returns ErrTablesChanged if a schema change of a source table keeps the job from continuing.
func checkTables(w *schemawatch.Watch) error {
	changed, err := w.Check()
	if changed {
		return ErrTablesChanged
	}
	return err
}

// awaitTables returns the error for Run to report after the run has ended with the error cause and released its state.
// If a table has changed, it first waits until the tables fit the plan again, or ctx ends.
func (j *Job) awaitTables(ctx context.Context, cause error) error {
	// A schema change may also surface as a failed row, which is an Unprocessable error.
	if !errors.Is(cause, ErrTablesChanged) && fault.KindOf(cause) != fault.Unprocessable {
		return cause
	}
	for ctx.Err() == nil && errors.Is(checkTables(&j.tableWatch), ErrTablesChanged) && j.tableWatch.Change != "" {
		cause = ErrTablesChanged
		j.status.reportChange(j.tableWatch.Change)
		select {
		case <-ctx.Done():
		case <-j.clock.After(tableCheck):
		}
	}
	return cause
}
