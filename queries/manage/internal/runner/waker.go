package runner

import (
	"context"
	"sync"
	"time"

	"leat/queries/stored/catalogue"
)

const (
	// watchDuration is how long Watch gives a query priority in the node's rate limiter for epoch commits. A
	// subscription renews the priority by calling Watch at least once per heartbeat.
	watchDuration = 30 * time.Second
	// watchRenewInterval throttles Watch, which notifies a job at most once per interval.
	watchRenewInterval = 2 * time.Second
	// wakeTimeout limits how long a node waits for the reply when it asks another node to wake a job. The request is
	// still delivered after a timeout.
	wakeTimeout = 5 * time.Millisecond
)

// Nodes are the other nodes of a cluster.
type Nodes interface {
	// WakeJobAt calls WakeJob on the leader of shard, if that is another node and can be reached.
	WakeJobAt(ctx context.Context, shard uint64, id string, watch time.Duration)
}

// waker tells the job of a query, on whichever node it runs, that a client is waiting for its results. That gives the
// job priority in its node's rate limiter for epoch commits; see package turns. It is safe for concurrent use.
type waker struct {
	findRun   func(id string) *Run // returns nil if the version does not run on this node
	nodes     Nodes                // nil if there are no other nodes
	clock     interface{ Now() time.Time }
	catalogue *catalogue.Catalogue

	mu sync.Mutex
	// notified is the set of version IDs whose jobs Watch has notified since notifiedSince.
	notified      map[string]bool
	notifiedSince time.Time
}

// WakeJob notifies the job of the version with the given ID, and reports whether that job runs on this node. If watch
// is positive, the job's epoch commits get priority for that long. Otherwise the job is woken once, to process its
// pending records. Other nodes call this method.
func (w *waker) WakeJob(id string, watch time.Duration) (found bool) {
	r := w.findRun(id)
	switch {
	case r == nil:
	case watch > 0:
		r.ticket.Watch(w.clock.Now(), watch)
	default:
		r.ticket.Wake()
	}
	return r != nil
}

// Wake makes the job of a version process and commit its pending records.
func (w *waker) Wake(ctx context.Context, id string, shard uint64) { w.notifyJob(ctx, id, shard, 0) }

func (w *waker) notifyJob(ctx context.Context, id string, shard uint64, watch time.Duration) {
	if w.WakeJob(id, watch) || w.nodes == nil {
		return
	}
	ctx, stop := context.WithTimeout(ctx, wakeTimeout)
	defer stop()
	w.nodes.WakeJobAt(ctx, shard, id, watch)
}

// Watch tells the job of version v, and the jobs of all its upstream queries, that a client is waiting for results.
func (w *waker) Watch(ctx context.Context, v *catalogue.Query) {
	if !w.needsRenewal(v.ID) {
		return
	}
	w.notifyJob(ctx, v.ID, v.Shard, watchDuration)
	for i := range v.Reads {
		if writer, err := w.catalogue.Find(v.Reads[i].Name); err == nil {
			w.Watch(ctx, writer)
		}
	}
}

// needsRenewal reports whether the job with the given ID has to be notified again, and marks it as notified.
func (w *waker) needsRenewal(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := w.clock.Now(); w.notified == nil || now.Sub(w.notifiedSince) >= watchRenewInterval {
		w.notified, w.notifiedSince = map[string]bool{}, now
	}
	due := !w.notified[id]
	w.notified[id] = true
	return due
}
