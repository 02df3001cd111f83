package engine

import (
	"cmp"
	"context"
	"math/rand/v2"

	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/state"
	"leat/queries/node/statebudget"
	"leat/queries/stored/moments"
)

// NewJob returns a job, which does nothing until Run is called.
func NewJob(c Config) *Job {
	c.Moments = cmp.Or(c.Moments, &moments.Finder{Topics: c.Topics, Docs: c.Docs})
	j := &Job{
		plan: c.Plan, clock: c.Clock, feeds: c.Feeds, admission: c.Admission,
		options: c.Options, transient: c.Transient, halts: c.Halt, version: c.Version,
	}
	j.connectData(&c)
	j.connectProgress(&c)
	j.connectCommits(&c)
	j.connectProcessing(&c)
	return j
}

// connectData connects the operators with what they read and write.
func (j *Job) connectData(c *Config) {
	// The account calls the meter back, because operators charge it in the middle of a batch, on any worker.
	var meter func(int64) error
	if c.Meter != nil {
		meter = j.meter.set
	}
	account := statebudget.NewAccount(c.Plan.Name, c.Budget, c.Yields, meter)
	j.flow = flow{
		plan: c.Plan, options: &j.options, topics: c.Topics, values: c.Values, clock: c.Clock, account: account,
		transient: c.Transient, strictness: c.Strictness, writers: c.Writers,
	}
	j.outage = outage{flow: &j.flow}
	j.store = epochstore.New(epochstore.Config{
		ID: c.ID, Query: c.Plan.Name, Shard: c.Shard, Topics: c.Topics, Docs: c.Docs, Clock: c.Clock,
		Owner: c.Owner, Logger: c.Options.Logger,
	})
	hasSuccessor := c.HasSuccessor
	j.state = state.New(state.Config{
		Plan: c.Plan, Topics: c.Topics, Logs: j.store, Account: account, HoldCopy: c.HoldCopy,
		Transient: c.Transient,
		GivesWay:  func() bool { return hasSuccessor != nil && hasSuccessor() && !j.flow.hasBacklog() },
	})
	j.topicWatch = input.TopicWatch{Plan: c.Plan, Topics: c.Topics, Saved: &j.store.Saved}
	j.workers = workers{flow: &j.flow}
	j.buffers = buffers{flow: &j.flow, epoch: &j.epoch, store: j.store, state: j.state, workers: &j.workers}
	j.meter = jobMeter{report: c.Meter, flow: &j.flow, epoch: &j.epoch, workers: &j.workers}
}

// connectProgress connects the parts that track how far the job has got.
func (j *Job) connectProgress(c *Config) {
	j.handover = handover{flow: &j.flow, store: j.store, from: c.Predecessor}
	j.downstream = eventtime.Downstream{First: c.Read, Topic: c.Plan.WritesTopic(), Changes: c.Plan.Changes}
	j.eventTime = eventtime.NewTracker(eventtime.Config{
		Plan: c.Plan, Topics: c.Topics, Clock: c.Clock, Finder: c.Moments, Writers: c.Writers, Mirrors: c.Mirrors,
		Transient: c.Transient, Downstream: &j.downstream,
	})
	j.progress = progress{flow: &j.flow}
	j.changes = changes{
		plan: c.Plan, clock: c.Clock, epoch: &j.epoch, catchUp: &j.catchUp, handover: &j.handover, hurry: c.Hurry,
	}
	j.alignment = alignment{
		flow: &j.flow, epoch: &j.epoch, store: j.store, catchUp: &j.catchUp, progress: &j.progress, changes: &j.changes,
		finder: c.Moments, tables: c.Tables, report: c.AtCut,
	}
	j.warnings = warnings{flow: &j.flow, limits: &j.state.Limits, once: c.ReadOnce}
	j.status = status{
		send: c.Report, flow: &j.flow, epoch: &j.epoch, store: j.store, eventTime: j.eventTime, changes: &j.changes,
		alignment: &j.alignment, outage: &j.outage,
	}
	j.deferral = deferral{
		flow: &j.flow, epoch: &j.epoch, store: j.store, state: j.state, origin: c.Origin, transient: c.Transient,
		stop: context.Background(),
	}
	j.beginning = beginning{flow: &j.flow, warnings: &j.warnings, once: c.ReadOnce}
	j.pace = pacer{flow: &j.flow, epoch: &j.epoch, keyed: &j.state.Keyed, deferral: &j.deferral}
	j.turn = turn{turns: c.Turns, clock: c.Clock, flow: &j.flow, pace: &j.pace}
	j.recomputation = recomputation{epoch: &j.epoch, deferral: &j.deferral, warnings: &j.warnings, status: &j.status}
}

// connectCommits connects the parts that write checkpoints.
func (j *Job) connectCommits(c *Config) {
	j.claimer = claimer{
		flow: &j.flow, store: j.store, topicWatch: &j.topicWatch, eventTime: j.eventTime, finder: c.Moments,
		origin: c.Origin, skips: c.SkipDeleted, once: c.ReadOnce, transient: c.Transient, handover: &j.handover,
		rebuilds: c.Rebuilds, edit: c.RewriteEdit,
	}
	j.sealer = sealer{
		flow: &j.flow, epoch: &j.epoch, store: j.store, limits: &j.state.Limits, catchUp: &j.catchUp,
		downstream: &j.downstream, eventTime: j.eventTime, progress: &j.progress, changes: &j.changes,
		alignment: &j.alignment, warnings: &j.warnings,
	}
	j.commits = committer{
		flow: &j.flow, epoch: &j.epoch, store: j.store, state: j.state, topicWatch: &j.topicWatch,
		tableWatch: &j.tableWatch, eventTime: j.eventTime, progress: &j.progress, workers: &j.workers, status: &j.status,
		deferral: &j.deferral, pace: &j.pace, recomputation: &j.recomputation, sealer: &j.sealer,
	}
	j.quiet = quietEpochs{
		flow: &j.flow, epoch: &j.epoch, store: j.store, state: j.state, downstream: &j.downstream,
		alignment: &j.alignment, deferral: &j.deferral, pace: &j.pace, commits: &j.commits,
	}
}

// connectProcessing connects the parts that run the operators and keep them within the memory limits.
func (j *Job) connectProcessing(c *Config) {
	keyed, limits := &j.state.Keyed, &j.state.Limits
	j.lease = leaseHolder{
		flow: &j.flow, epoch: &j.epoch, store: j.store, keyed: keyed, buffers: &j.buffers, status: &j.status,
		deferral: &j.deferral, recomputation: &j.recomputation, commits: &j.commits,
	}
	j.safepoint = safepoint{
		flow: &j.flow, state: j.state, meter: &j.meter, deferral: &j.deferral, recomputation: &j.recomputation,
		commits: &j.commits, lease: &j.lease,
	}
	j.processor = processor{
		flow: &j.flow, epoch: &j.epoch, store: j.store, keyed: keyed, limits: limits, catchUp: &j.catchUp,
		changes: &j.changes, workers: &j.workers, meter: &j.meter, turn: &j.turn, recomputation: &j.recomputation,
		commits: &j.commits, transient: c.Transient, handover: &j.handover, outage: &j.outage,
		beginning: &j.beginning,
	}
	if seed := c.Options.ReadSeed; seed != 0 {
		j.processor.random = rand.New(rand.NewPCG(seed, seed))
	}
	j.drainer = drainer{
		flow: &j.flow, epoch: &j.epoch, keyed: keyed, limits: limits, progress: &j.progress, buffers: &j.buffers,
		deferral: &j.deferral, pace: &j.pace, recomputation: &j.recomputation, commits: &j.commits, lease: &j.lease,
		safepoint: &j.safepoint,
	}
	j.watermarks = watermarks{
		flow: &j.flow, epoch: &j.epoch, limits: limits, progress: &j.progress, changes: &j.changes,
		deferral: &j.deferral, recomputation: &j.recomputation, drainer: &j.drainer, handover: &j.handover,
	}
}
