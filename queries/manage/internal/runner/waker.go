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

// watched is the state of Watch. Wake and Watch tell the job of a query, on whichever node it runs, that a client is
// waiting for its results. That gives the job priority in its node's rate limiter for epoch commits; see package turns.
type watched struct {
	mu sync.Mutex
	// notified is the set of version IDs whose jobs Watch has notified since notifiedSince.
	notified      map[string]bool
	notifiedSince time.Time
}

// WakeJob notifies the job of the version with the given ID, and reports whether that job runs on this node. If watch
// is positive, the job's epoch commits get priority for that long. Otherwise the job is woken once, to process its
// pending records. Other nodes call this method.
func (u *Runner) WakeJob(id string, watch time.Duration) (found bool) {
	r := u.Find(id)
	switch {
	case r == nil:
	case watch > 0:
		r.ticket.Watch(u.node.Clock.Now(), watch)
	default:
		r.ticket.Wake()
	}
	return r != nil
}

// Wake makes the job of a version process and commit its pending records.
func (u *Runner) Wake(ctx context.Context, id string, shard uint64) { u.notifyJob(ctx, id, shard, 0) }

func (u *Runner) notifyJob(ctx context.Context, id string, shard uint64, watch time.Duration) {
	if u.WakeJob(id, watch) || u.config.Nodes == nil {
		return
	}
	ctx, stop := context.WithTimeout(ctx, wakeTimeout)
	defer stop()
	u.config.Nodes.WakeJobAt(ctx, shard, id, watch)
}

// Watch tells the job of version v, and the jobs of all its upstream queries, that a client is waiting for results.
func (u *Runner) Watch(ctx context.Context, v *catalogue.Query) {
	if !u.needsRenewal(v.ID) {
		return
	}
	u.notifyJob(ctx, v.ID, v.Shard, watchDuration)
	for i := range v.Reads {
		if writer, err := u.catalogue.Find(v.Reads[i].Name); err == nil {
			u.Watch(ctx, writer)
		}
	}
}

// needsRenewal reports whether the job with the given ID has to be notified again, and marks it as notified.
func (u *Runner) needsRenewal(id string) bool {
	u.watched.mu.Lock()
	defer u.watched.mu.Unlock()
	if now := u.node.Clock.Now(); u.watched.notified == nil || now.Sub(u.watched.notifiedSince) >= watchRenewInterval {
		u.watched.notified, u.watched.notifiedSince = map[string]bool{}, now
	}
	due := !u.watched.notified[id]
	u.watched.notified[id] = true
	return due
}
