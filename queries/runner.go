package queries

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/feeds"
	"leat/queries/engine/supervisor"
	"leat/queries/monitor"
	"leat/queries/plan"
	"leat/queries/results/writers"
)

// runner runs queries on this node: a job for each query, and a pump for each of its sinks, which copies rows to it.
type runner struct {
	ManagerConfig
	budget    *engine.Budget // nil if there is no common limit
	feeds     *feeds.Cache
	guard     *crashGuard
	catalogue *catalogue.Catalogue
	writers   *writers.Index
	runs      *supervisor.Supervisor[*queryRun]
	saves     *supervisor.Supervisor[struct{}]                                            // see saveTask
	preview   func(ctx context.Context, body []byte, records, limit int) (Preview, error) // Manager.Preview
	viewGrows func(id string) bool                                                        // view.Views.Grows
	// tablesChanged signals that a job has found a change of its tables, see followTables.
	tablesChanged chan struct{}
}

// feedBytes bounds the decoded records that are kept for queries which are behind others.
const feedBytes = 64 << 20

func newRunner(c ManagerConfig, budget *engine.Budget, queries *catalogue.Catalogue) *runner {
	return &runner{
		ManagerConfig: c, budget: budget, feeds: feeds.New(feedBytes), guard: newCrashGuard(c, queries),
		catalogue: queries, writers: writers.New(c.Topics, c.Docs, c.Spaces, queries),
		runs: supervisor.New[*queryRun](c.node()), saves: supervisor.New[struct{}](c.node()),
		tablesChanged: make(chan struct{}, 1),
	}
}

// task describes the run of a version. A resume or an edit increments Resumes, so the run is then started again.
func (u *runner) task(q *catalogue.Query) supervisor.Task[*queryRun] {
	return supervisor.Task[*queryRun]{
		ID: q.ID, Shard: q.Shard, Revision: q.Resumes,
		Start: func(g *supervisor.Group) *queryRun {
			r := newQueryRun(g, q, u.Clock)
			u.update(r, q)
			r.Go(func(context.Context) { u.guard.watch(r) })
			r.Go(func(context.Context) { u.supervise(r) })
			r.Go(func(context.Context) { u.publish(r) })
			return r
		},
		Update:  func(r *queryRun) { u.update(r, q) },
		Stopped: u.guard.unlist,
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

// publish shares the report of a run with the other nodes until the run is stopped.
func (u *runner) publish(r *queryRun) {
	p := monitor.Publisher{Docs: u.Docs, Shard: r.query.Shard, ID: r.query.ID, Owner: u.ownerOf(r.query.ID)}
	node := u.node()
	node.Logger = node.Logger.With("query", r.query.Name)
	node.Repeat(r.Context(), publishEvery, slog.LevelDebug, "queries: a report could not be stored", func() error {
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
	err := u.node().Retry(r.Context(), supervisor.Attempts{
		Name: fmt.Sprintf("query %q", r.query.Name),
		Try: func() (progressed bool, err error) {
			began := u.Clock.Now()
			attempt++
			err = u.unlessOutdated(r, u.runJob(r, attempt))
			return u.Clock.Now().Sub(began) > time.Minute, err
		},
		Permanent: func(err error) bool { return !fault.Retryable(err) && !u.overtaken(err) },
		Failed: func(err error, backoff time.Duration) time.Duration {
			if errors.Is(err, engine.ErrTablesChanged) { // the job has waited until the change was undone
				return 0
			}
			if isTrouble(err, backoff) {
				u.Logger.Warn("queries: a query is tried again", "query", r.query.Name, "err", err)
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
		u.Logger.Error("queries: a query has failed", "query", r.query.Name, "err", err)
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
	return u.Leaders != nil && bus.IsFenced(err)
}

func (u *runner) runJob(r *queryRun, attempt int) error {
	saved, _, err := checkpoint.Load(u.Docs, r.query.Shard, r.query.ID)
	if err != nil || saved.Completed {
		return err // the run had already ended before this process started; its source topic may have been deleted
	}
	r.found.Store(saved.Generation)
	failure, err := failureOf(u.Docs, r.query, saved.Generation)
	if err != nil {
		return err
	}
	p, err := u.catalogue.Compile(r.Context(), r.query)
	if err != nil {
		return err
	}
	r.monitor.Warn(notice04(r.Context(), u.catalogue, p))
	topics, writers, err := u.openSources(r, p, saved.Generation == 0)
	if err != nil {
		return err
	}
	r.monitor.WatchRecords(u.Topics, p)
	config := u.jobConfig(r.query, p, attempt)
	config.Topics, config.Writers, config.Values = topics, writers, valuesUntil(r.Context(), u.Values)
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
		Tables: tablesOf(q), Origin: originOf(q), Plan: p, Topics: u.Topics, Docs: u.Docs, Clock: u.Clock,
		Options: u.Options, Upgraded: u.Upgraded, After04: u.After04, Budget: u.budget, Feeds: u.feeds,
	}
	if u.HoldCopy != nil {
		c.HoldCopy = func() engine.Copy { return u.HoldCopy(q.ID) }
	}
	return c
}
