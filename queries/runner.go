package queries

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/supervisor"
	"leat/queries/engine/turns"
	"leat/queries/mirrors"
	"leat/queries/moments"
	"leat/queries/monitor"
	"leat/queries/plan"
	"leat/queries/results/writers"
	"leat/queries/sink"
)

// runnerEnv is what a runner needs from the rest of the manager.
type runnerEnv struct {
	driver    func(to *sink.Target) sink.Driver
	preview   func(ctx context.Context, body []byte, records, limit int) (Preview, error)
	watch     func(ctx context.Context, v *catalogue.Query) // waker.watch
	viewGrows func(id string) bool                          // view.Views.Grows
	moments   *moments.Finder
	mirrors   *mirrors.Reader // may be nil
}

// runner runs queries on this node: a job for each query, and a pump for each of its sinks, which copies rows to it. It
// alone starts and stops runs. Others may look one up with runs.Find.
type runner struct {
	env       runnerEnv
	node      supervisor.Node
	topics    Topics
	docs      Documents
	catalogue *catalogue.Catalogue
	version   feature.Source

	// These are the fields of ManagerConfig with the same names.
	spaces        sink.Namespaces
	values        Values
	owner         string
	results       bus.Retention
	options       engine.Options
	holdCopy      func(id string) engine.Copy
	mirrorSources MirrorSources

	budget  *engine.Budget // nil if there is no common limit
	buffers buffers
	turns   *turns.Allowance
	guard   *crashGuard
	writers *writers.Index
	runs    *supervisor.Supervisor[*queryRun]
	saves   *supervisor.Supervisor[struct{}] // see saveTask
	// tablesChanged signals that a job has found a change of its tables, see followTables.
	tablesChanged chan struct{}
}

func newRunner(c *ManagerConfig, env runnerEnv, budget *engine.Budget, queries *catalogue.Catalogue) *runner {
	return &runner{
		env: env, node: c.node(), topics: c.Topics, docs: c.Docs, catalogue: queries, version: c.Version,
		spaces: c.Spaces, values: c.Values, owner: c.Owner, results: c.Results, options: c.Options, holdCopy: c.HoldCopy,
		budget: budget, buffers: newBuffers(c), guard: newCrashGuard(c, queries),
		writers: writers.New(c.Topics, c.Docs, c.Spaces, queries, env.mirrors), mirrorSources: c.MirrorSources,
		runs: supervisor.New[*queryRun](c.node()), saves: supervisor.New[struct{}](c.node()),
		tablesChanged: make(chan struct{}, 1), turns: turns.NewAllowance(c.CommitRate),
	}
}

// apply starts and stops jobs so that each query in a list has one, if this node leads its shard.
func (u *runner) apply(ctx context.Context, list []*catalogue.Query) {
	var tasks []supervisor.Task[*queryRun]
	var saves []supervisor.Task[struct{}]
	for _, q := range list {
		for _, v := range q.Jobs() {
			if q.Paused {
				saves = append(saves, u.saveTask(v))
			} else {
				tasks = append(tasks, u.task(v))
			}
		}
	}
	// A version has a run or a save, never both. So saves end before runs start, and start after runs have ended.
	hasRun := func(t supervisor.Task[struct{}]) bool { return u.runs.Find(t.ID) != nil }
	u.saves.Apply(ctx, slices.DeleteFunc(slices.Clone(saves), hasRun))
	u.runs.Apply(ctx, tasks)
	u.saves.Apply(ctx, saves)
}

// task describes the run of a version. A resume or an edit increments Resumes, so the run is then started again.
func (u *runner) task(q *catalogue.Query) supervisor.Task[*queryRun] {
	return supervisor.Task[*queryRun]{
		ID: q.ID, Shard: q.Shard, Revision: q.Resumes,
		Start: func(g *supervisor.Group) *queryRun {
			r := newQueryRun(g, q, u.node.Clock)
			r.ticket = u.turns.NewTicket()
			u.update(r, q)
			r.Go(func(context.Context) { u.guard.watch(r) })
			r.Go(func(context.Context) { u.supervise(r) })
			r.Go(func(context.Context) { u.publish(r) })
			return r
		},
		Outdated: func(r *queryRun) bool { return r.hasMoved(q.Earlier) || r.hasOldNames(q) },
		Update:   func(r *queryRun) { u.update(r, q) },
		Stopped:  u.guard.unlist,
	}
}

// update tells a run what the catalogue says about its version now. The sinks start once it is the current version.
func (u *runner) update(r *queryRun, q *catalogue.Query) {
	if q.Role == catalogue.Current && r.current.CompareAndSwap(false, true) {
		u.startSinks(r, q)
	}
	if readers, _ := u.catalogue.Readers(q.Name); readers != nil { // after an error, the next change tries again
		r.markRead()
	}
	if q.Crashes != nil && q.Crashes.ID == q.ID {
		select {
		case r.blamed <- struct{}{}:
		default:
		}
	}
}

// publishEvery is how often the report of a run is compared with its document.
const publishEvery = 2 * time.Second

// publish shares the report of a run with the other nodes until the run is stopped. Meanwhile, a query with an urgent
// sink counts as watched.
func (u *runner) publish(r *queryRun) {
	p := monitor.Publisher{Docs: u.docs, Shard: r.query.Shard, ID: r.query.ID, Owner: u.ownerOf(r.query.ID)}
	node := u.node
	node.Logger = node.Logger.With("query", r.query.Name)
	node.Repeat(r.Context(), publishEvery, slog.LevelDebug, "queries: a report could not be stored", func() error {
		if slices.ContainsFunc(r.query.Sinks, func(s sink.Sink) bool { return s.Urgent }) {
			u.env.watch(r.Context(), r.query)
		}
		r.monitor.CheckRecords(r.Context())
		r.monitor.WarnOfView(u.viewWarning(r.query))
		return p.Publish(r.Context(), r.monitor.Report(), r.found.Load())
	})
}

// supervise runs jobs of a query until it is completed, has failed permanently or is stopped.
func (u *runner) supervise(r *queryRun) {
	if !r.awaitAdmission() {
		return
	}
	attempt := 0
	err := u.node.Retry(r.Context(), supervisor.Attempts{
		Name: fmt.Sprintf("query %q", r.query.Name),
		Try: func() (progressed bool, err error) {
			began := u.node.Clock.Now()
			attempt++
			err = u.unlessOutdated(r, u.runJob(r, attempt))
			return u.node.Clock.Now().Sub(began) > time.Minute, err
		},
		Permanent: func(err error) bool { return !fault.Retryable(err) && !u.overtaken(err) },
		Failed: func(err error, backoff time.Duration) time.Duration {
			if errors.Is(err, engine.ErrTablesChanged) { // the job has waited until the change was undone
				return 0
			}
			if isTrouble(err, backoff) {
				u.node.Logger.Warn("queries: a query is tried again", "query", r.query.Name, "err", err)
				r.monitor.JobFailed(err)
			}
			return backoff
		},
	})
	if err != nil && r.Context().Err() == nil {
		// This comes first, so that a query that is seen to have failed has saved its state.
		u.saveAfterFailure(r.Context(), r.query, attempt)
	}
	switch {
	case r.Context().Err() != nil:
	case err == nil:
		r.end(stateCompleted, nil)
	default:
		u.node.Logger.Error("queries: a query has failed", "query", r.query.Name, "err", err)
		r.end(stateFailed, err)
		u.recordFailure(r, err)
	}
}

// isTrouble reports whether a retried error is logged and shown in the status. Errors are expected while the
// query moves to another shard, so those are only reported once the backoff has reached its maximum.
func isTrouble(err error, delay time.Duration) bool {
	return !bus.IsMoving(err) || delay >= supervisor.MaxBackoff
}

// overtaken reports whether another node has claimed a query that should run here. This node claims it again, unless
// the other node is now responsible; then the query is stopped here.
func (u *runner) overtaken(err error) bool {
	return u.node.Leaders != nil && bus.IsFenced(err)
}

func (u *runner) runJob(r *queryRun, attempt int) error {
	saved, _, err := checkpoint.Load(u.docs, r.query.Shard, r.query.ID)
	if err != nil || saved.Completed {
		return err // the run had already ended before this process started; its source topic may have been deleted
	}
	r.found.Store(saved.Generation)
	failure, err := failureOf(u.docs, r.query, saved.Generation)
	if err != nil {
		return err
	}
	p, err := u.catalogue.Compile(r.Context(), r.query)
	if err != nil {
		return err
	}
	r.monitor.Warn(notice04(r.Context(), u.catalogue, p))
	if saved.Generation == 0 {
		if err := u.awaitMirrors(r, p); err != nil {
			return err
		}
	}
	topics, writers, err := u.openSources(r, p, saved.Generation == 0)
	if err != nil {
		return err
	}
	r.monitor.WatchRecords(u.topics, p)
	config := u.jobConfig(r.query, p, attempt)
	config.Topics, config.Writers, config.Values = topics, writers, valuesUntil(r.Context(), u.values)
	config.Turns = r.ticket
	config.SkipDeleted = failure.Deleted && failure.Resumes < r.query.Resumes
	config.Report, config.Read, config.Yields = u.reporter(r), r.read, func() bool { return !r.current.Load() }
	if saved.Deferred != nil && !bytes.Equal(saved.Deferred.Origin, config.Origin) { // the query has been edited
		if err := u.saveDeferred(r.Context(), r.query, config, saved.Deferred.Origin); err != nil {
			return err
		}
	}
	return engine.NewJob(config).Run(r.Context())
}

// jobConfig returns the part of the configuration of a job that does not depend on a run.
func (u *runner) jobConfig(q *catalogue.Query, p *plan.Plan, attempt int) engine.Config {
	c := engine.Config{
		ID: q.ID, Owner: u.ownerOf(q.ID) + strconv.Itoa(attempt), Shard: q.Shard, StateNumbers: q.StateNumbers,
		Tables: tablesOf(q), Origin: originOf(q), Plan: p, Topics: u.topics, Docs: u.docs, Clock: u.node.Clock,
		Options: u.options, Version: u.version, Mirrors: u.env.mirrors,
		Budget: u.budget, Admission: u.buffers.jobs, Feeds: u.buffers.feeds, Moments: u.env.moments,
	}
	if u.holdCopy != nil {
		c.HoldCopy = func() engine.Copy { return u.holdCopy(q.ID) }
	}
	return c
}

// reporter returns engine.Config.Report for a job of a run.
func (u *runner) reporter(r *queryRun) func(activity.Activity) {
	change := ""
	return func(a activity.Activity) {
		r.monitor.JobIs(a)
		if a.Cut.Change == change {
			return
		}
		change = a.Cut.Change
		select {
		case u.tablesChanged <- struct{}{}:
		default:
		}
	}
}
