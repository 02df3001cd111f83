package engine

import (
	"cmp"
	"math/rand/v2"

	"leat/queries/engine/activity"
	"leat/queries/engine/eventtime"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/state"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// The components of a job are fields of Job, so pointers to them stay valid when Job.build reinitializes them. Objects
// that Job.build replaces, such as the graph and the readers, must be reached through Job.flow or through a function.

// NewJob returns a job, which does nothing until Run is called.
func NewJob(c Config) *Job {
	j := &Job{
		plan: c.Plan, numbers: c.StateNumbers, topics: c.Topics, clock: c.Clock, feeds: c.Feeds,
		options: c.Options, docs: c.Docs, tables: c.Tables, transient: c.Transient, admission: c.Admission,
		finder: cmp.Or(c.Moments, &moments.Finder{Topics: c.Topics, Docs: c.Docs}),
		store: epochstore.New(epochstore.Config{
			ID: c.ID, Query: c.Plan.Name, Shard: c.Shard, Topics: c.Topics, Docs: c.Docs, Clock: c.Clock,
			Owner: c.Owner, Logger: c.Options.Logger,
		}),
		deferral: deferral{stopped: func() error { return nil }},
	}
	j.downstream = downstream{first: c.Read, topic: c.Plan.WritesTopic(), changes: c.Plan.Changes}
	j.changes = changes{plan: c.Plan, clock: c.Clock, consistent: j.catchUp.IsConsistent}
	j.topicWatch = input.TopicWatch{Plan: c.Plan, Topics: c.Topics, Saved: &j.store.Saved}
	if seed := c.Options.ReadSeed; seed != 0 {
		j.random = rand.New(rand.NewPCG(seed, seed))
	}
	var meter func(int64) error
	if c.Meter != nil {
		j.meter.report, meter = c.Meter, j.meter.set
	}
	j.account = statebudget.NewAccount(c.Plan.Name, c.Budget, c.Yields, meter)
	j.makeState(&c)
	j.connectProcessing(&c)
	j.connectState(&c)
	j.connectEpochs(&c)
	return j
}

// makeState creates j.state, on which most other components depend.
func (j *Job) makeState(c *Config) {
	hold := c.HoldCopy
	j.state = state.New(state.Config{
		Plan: c.Plan, Topics: c.Topics, Logs: j.store, Account: j.account, Transient: c.Transient,
		IsBehind: func() bool { return j.drainer.active || j.flow.sources.HasUnread() },
		HoldCopy: func() state.Copy {
			if hold == nil {
				return nil
			}
			return hold()
		},
	})
	j.keyed, j.limits = &j.state.Keyed, &j.state.Limits
}

// connectProcessing connects the parts that read the sources and drive the operators.
func (j *Job) connectProcessing(c *Config) {
	j.flow = flow{
		plan: c.Plan, options: &j.options, topics: c.Topics, values: c.Values, clock: c.Clock, account: j.account,
	}
	j.eventTime = eventtime.NewTracker(eventtime.Config{
		Plan: c.Plan, Topics: c.Topics, Clock: c.Clock, Finder: j.finder, Writers: c.Writers, Mirrors: c.Mirrors,
		Transient: c.Transient, HasReader: func() bool { return j.downstream.exist },
		ReaderWaits:     j.downstream.waitForWatermark,
		ReleasableBytes: j.flow.releasableBytes, CutClock: func(s *plan.Source) int64 { return j.cuts.ClockOf(s) },
	})
	j.watermarks.watermarksEnv = watermarksEnv{
		flow: &j.flow, epoch: &j.epoch, changes: &j.changes, limits: j.limits, deferral: &j.deferral,
		ceiling: j.recomputation.watermarkCeiling, drainer: &j.drainer,
	}
	j.drainer.drainEnv = drainEnv{
		flow: &j.flow, epoch: &j.epoch, keyed: j.keyed, limits: j.limits, deferral: &j.deferral, pace: &j.pace,
		commits: &j.commits, recomputation: &j.recomputation, lease: &j.lease, pause: j.pause,
	}
	j.lease.leaseEnv = leaseEnv{
		flow: &j.flow, epoch: &j.epoch, keyed: j.keyed, commits: &j.commits, deferral: &j.deferral,
		recomputation: &j.recomputation, freeBuffers: j.freeBuffers, report: j.status.report,
	}
}

// connectState connects the parts that save, limit and restore the state.
func (j *Job) connectState(c *Config) {
	j.deferral.deferralEnv = deferralEnv{
		flow: &j.flow, epoch: &j.epoch, saved: &j.store.Saved, latest: j.commits.latest, changedBytes: j.changedBytes,
		origin: c.Origin, transient: c.Transient,
	}
	j.claimer.claimEnv = claimEnv{
		plan: c.Plan, topics: c.Topics, store: j.store, topicWatch: &j.topicWatch, eventTime: j.eventTime,
		origin: c.Origin, skips: c.SkipDeleted, once: c.ReadOnce, transient: c.Transient, cutScope: j.currentScope,
	}
	j.recomputation.recomputeEnv = recomputeEnv{
		flow: &j.flow, epoch: &j.epoch, deferral: &j.deferral, commits: &j.commits, warnings: &j.warnings,
		advance: j.watermarks.advanceAll, readNext: j.readNext, report: j.status.report,
	}
}

// connectEpochs connects the parts that end epochs and report them.
func (j *Job) connectEpochs(c *Config) {
	j.pace.pacerEnv = pacerEnv{flow: &j.flow, epoch: &j.epoch, keyed: j.keyed, deferral: &j.deferral}
	j.turn = turn{turns: c.Turns, clock: c.Clock, flow: &j.flow, pace: &j.pace}
	j.warnings.flow = &j.flow
	j.commits.commitEnv = commitEnv{
		store: j.store, clock: c.Clock, epoch: &j.epoch, deferral: &j.deferral, pace: &j.pace,
		prepare: j.prepareCommit, checkInputs: j.checkInputs, seal: j.seal, snapshot: j.state.Snapshot,
		applyMarkers: func() { j.flow.sources.ApplyIdleMarkers() },
		isBehind:     func() bool { return j.drainer.active || j.flow.hasBacklog() },
		help:         func(done <-chan struct{}) { j.readAhead.help(done) },
		report:       j.status.report,
	}
	j.quiet.quietEnv = quietEnv{
		commits: &j.commits, epoch: &j.epoch, saved: &j.store.Saved, clock: j.clock, interval: j.quietInterval,
		mustCommit: j.mustCommit, stateBytes: j.limits.StateBytes, describe: j.nextCheckpoint,
		longest: j.longestExtension, changed: j.changedBytes,
	}
	j.status.statusEnv = statusEnv{
		send: c.Report, plan: c.Plan, flow: &j.flow, eventTime: j.eventTime, rows: &j.epoch.Rows, saved: &j.store.Saved,
		held: j.changes.held, emitsEarly: j.emitsEarly, releasableBytes: j.flow.releasableBytes,
		skipped: func() *checkpoint.Checkpoint { return j.commits.skipped },
		cutWait: func() activity.CutWait { return j.cuts.Wait() },
	}
}
