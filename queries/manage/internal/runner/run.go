package runner

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/node/supervisor"
	"leat/queries/node/turns"
	"leat/queries/stored/catalogue"
)

// The states of a query.
const (
	StateRunning   = "running"
	StatePaused    = "paused"
	StateCompleted = "completed"
	StateFailed    = "failed"
)

// Run is the execution of one version of a query on this node: its job and its sinks.
type Run struct {
	*supervisor.Group
	query   *catalogue.Query
	current atomic.Bool // set when this version becomes the current one; the sinks start then
	// generationBeforeClaim is the checkpoint's generation (its fencing token) before this run's job claimed the query.
	generationBeforeClaim atomic.Uint64
	admitted              chan struct{} // closed when the job and the sinks may start; crashGuard may delay that
	crashCounted          chan struct{} // signaled when the catalogue shows a crash count for this version
	ended                 chan struct{} // closed when the query has completed or failed
	read                  chan struct{} // closed by markRead once a downstream query reads this query
	markRead              func()
	monitor               *monitor.Monitor
	handover              *handover
	misfits               misfits
	ticket                *turns.Ticket
	retryBefore           atomic.Int64  // see catalogue.Entry.RetryBefore
	retryRequested        chan struct{} // signaled when retryBefore has changed
	// earlier holds the query's previous versions whose results the sinks have not yet drained. Only the supervisor's
	// goroutine accesses this field.
	earlier []*catalogue.Query

	mu      sync.Mutex
	state   string
	err     error // set if state is StateFailed
	waiters map[log.Offset]chan struct{}
}

func newQueryRun(g *supervisor.Group, q *catalogue.Query, clock bus.Clock) *Run {
	read := make(chan struct{})
	return &Run{
		read: read, markRead: sync.OnceFunc(func() { close(read) }),
		handover: newHandover(),
		Group:    g, query: q, ended: make(chan struct{}), state: StateRunning,
		admitted: make(chan struct{}), crashCounted: make(chan struct{}, 1), retryRequested: make(chan struct{}, 1),
		waiters: map[log.Offset]chan struct{}{}, monitor: monitor.New(monitor.SubjectOf(q), clock),
	}
}

// hasMoved reports whether any version in r.earlier has moved to another shard since r's sinks started. It compares
// r.earlier with the given versions, which the caller has just read from the catalogue.
func (r *Run) hasMoved(versions []*catalogue.Query) bool {
	return slices.ContainsFunc(r.earlier, func(old *catalogue.Query) bool {
		return slices.ContainsFunc(versions, func(v *catalogue.Query) bool { return v.ID == old.ID && v.Shard != old.Shard })
	})
}

// isRenamed reports whether the query or one of its upstream queries has been renamed since the run began.
func (r *Run) isRenamed(now *catalogue.Query) bool {
	return r.query.Name != now.Name || !slices.Equal(r.query.Reads.Names(), now.Reads.Names())
}

// awaitAdmission waits until the crashGuard lets the run start. It returns false if the run is stopped first.
func (r *Run) awaitAdmission() bool {
	select {
	case <-r.admitted:
		return true
	case <-r.Context().Done():
		return false
	}
}

// end records that the query has completed or failed. The first failure is final.
func (r *Run) end(state string, err error) {
	r.monitor.JobEnded()
	r.mu.Lock()
	defer r.mu.Unlock()
	switch r.state {
	case StateFailed:
		return
	case StateRunning:
		close(r.ended)
	}
	r.state, r.err = state, err
}

// State returns StateRunning, StateCompleted or StateFailed. err is set if the run has failed.
func (r *Run) State() (state string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state, r.err
}

// Notify returns a channel that is closed when the result at the given offset is available, or when the run ends.
// The caller must arrange for appendSignal to be closed once the result is in the log. Calls for the same offset share
// one returned channel and one goroutine.
func (r *Run) Notify(offset log.Offset, appendSignal <-chan struct{}) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ch := r.waiters[offset]; ch != nil {
		return ch
	}
	ch := make(chan struct{})
	started := r.Go(func(context.Context) {
		select {
		case <-appendSignal:
		case <-r.ended:
		case <-r.Context().Done():
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.waiters, offset)
		close(ch)
	})
	if started {
		r.waiters[offset] = ch
	} else {
		close(ch)
	}
	return ch
}

// Monitor returns the monitor of the run's job and sinks.
func (r *Run) Monitor() *monitor.Monitor { return r.monitor }

// Query returns the version as it was when the run started.
func (r *Run) Query() *catalogue.Query { return r.query }
