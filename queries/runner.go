package queries

import (
	"context"
	"strconv"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/feeds"
)

// runner runs queries on this node: a job for each, and a pump for each of its sinks.
type runner struct {
	ManagerConfig
	budget    *engine.Budget // nil = none
	feeds     *feeds.Cache
	guard     *crashGuard
	catalogue *catalogue
	writers   *writerIndex

	mu   sync.Mutex
	runs map[string]*queryRun // by id
}

// feedBytes bounds the decoded records that are kept for queries which are behind others.
const feedBytes = 64 << 20

func newRunner(c ManagerConfig, budget *engine.Budget, queries *catalogue) *runner {
	return &runner{
		ManagerConfig: c, budget: budget, feeds: feeds.New(feedBytes), guard: newCrashGuard(c, queries),
		catalogue: queries, runs: map[string]*queryRun{}, writers: &writerIndex{config: &c, catalogue: queries},
	}
}

// find returns the run of a query by its id; nil if it does not run here.
func (u *runner) find(id string) *queryRun {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.runs[id]
}

// start starts the job of a version, unless it is running already, and its sinks once it is the current one.
func (u *runner) start(ctx context.Context, q *storedQuery) {
	u.mu.Lock()
	defer u.mu.Unlock()
	r, runs := u.runs[q.ID]
	if !runs {
		r = newQueryRun(ctx, q, u.Clock)
		u.runs[q.ID] = r
	}
	if q.role == current && r.current.CompareAndSwap(false, true) {
		u.startSinks(r, q)
	}
	if q.Crashes != nil && q.Crashes.ID == q.ID {
		select {
		case r.blamed <- struct{}{}:
		default:
		}
	}
	if !runs {
		r.goroutines.Go(func() { u.guard.watch(r) })
		r.goroutines.Go(func() { u.supervise(r) })
		r.goroutines.Go(func() { u.publish(r) })
	}
}

// stopOthers stops all queries except the given ones, and returns their ids. A query that has been paused and resumed
// since then, or has moved to another shard, does not count as given, so it is stopped and started again.
func (u *runner) stopOthers(running map[string]*storedQuery) (stopped []string) {
	u.mu.Lock()
	var list []*queryRun
	for id, r := range u.runs {
		if q := running[id]; q == nil || q.Resumes != r.query.Resumes || q.Shard != r.query.Shard {
			list, stopped = append(list, r), append(stopped, id)
		}
	}
	u.mu.Unlock()
	for _, r := range list {
		r.stop()
	}
	for _, r := range list {
		r.goroutines.Wait()
		u.guard.unlist(r)
		u.mu.Lock()
		delete(u.runs, r.query.ID)
		u.mu.Unlock()
		close(r.gone)
	}
	return stopped
}

// Backoff between retries of a query or sink.
const (
	firstRunBackoff = 100 * time.Millisecond
	maxRunBackoff   = 5 * time.Second
)

// supervise runs jobs of a query until it is completed, has failed permanently or is stopped.
func (u *runner) supervise(r *queryRun) {
	if !r.awaitAdmission() {
		return
	}
	delay := firstRunBackoff
	for attempt := 1; ; attempt++ {
		began := u.Clock.Now()
		err := u.runJob(r, attempt)
		switch {
		case r.ctx.Err() != nil:
			return
		case err == nil:
			r.end(stateCompleted, nil)
			return
		case !fault.Retryable(err) && !u.overtaken(err):
			u.Logger.Error("queries: a query has failed", "query", r.query.Name, "err", err)
			r.end(stateFailed, err)
			u.recordFailure(r, err)
			return
		}
		if u.Clock.Now().Sub(began) > time.Minute {
			delay = firstRunBackoff
		}
		if isTrouble(err, delay) {
			u.Logger.Warn("queries: a query is tried again", "query", r.query.Name, "err", err)
			r.monitor.jobFailed(err)
		}
		if delay = u.backOff(r.ctx, delay); r.ctx.Err() != nil {
			return
		}
	}
}

// isTrouble reports whether a retried error is logged and shown in the status. That of a move to another shard is
// expected, so it is only reported once the backoff has reached its maximum.
func isTrouble(err error, delay time.Duration) bool {
	return !bus.IsMoving(err) || delay >= maxRunBackoff
}

// backOff waits for a delay, or until ctx ends, and returns the next delay.
func (u *runner) backOff(ctx context.Context, delay time.Duration) time.Duration {
	select {
	case <-ctx.Done():
	case <-u.Clock.After(delay):
	}
	return min(2*delay, maxRunBackoff)
}

// overtaken reports whether another node has claimed a query that should run here. This node claims it again, unless
// the other node is now responsible; then the query is stopped here.
func (u *runner) overtaken(err error) bool {
	return u.Leaders != nil && bus.IsFenced(err)
}

func (u *runner) runJob(r *queryRun, attempt int) (err error) {
	saved, _, err := engine.LoadCheckpoint(u.Docs, r.query.Shard, r.query.ID)
	if err != nil || saved.Completed {
		return err // the run had already ended before this process started; its source topic may have been deleted
	}
	r.found.Store(saved.Generation)
	failure, err := u.failureOf(r.query, saved.Generation)
	if err != nil {
		return err
	}
	p, err := u.compile(r.ctx, r.query)
	if err != nil {
		return err
	}
	r.monitor.records.Store(u.newRecordWatch(r.ctx, p))
	defer func() {
		if p := recover(); p != nil {
			err = fault.New(fault.Internal, "internal", "query %q: %v", r.query.Name, p)
		}
	}()
	return engine.NewJob(engine.Config{
		ID: r.query.ID, Owner: u.ownerOf(r.query.ID) + strconv.Itoa(attempt), Shard: r.query.Shard,
		StateNumbers: r.query.StateNumbers,
		SkipDeleted:  failure.Deleted && failure.Resumes < r.query.Resumes,
		Plan:         p, Topics: u.Topics, Docs: u.Docs, Values: u.Values, Clock: u.Clock, Options: u.Options,
		Peers: u.peersOf(r.query), Report: r.monitor.jobIs,
		Writers: &jobWriters{index: u.writers, reader: p, known: map[int]*writer{}},
		Budget:  u.budget, Feeds: u.feeds, Yields: func() bool { return !r.current.Load() },
	}).Run(r.ctx)
}
