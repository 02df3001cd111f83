package transactions

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"leat/internal/tick"
	"leat/log/bus"
)

const (
	// timersEvery is the interval at which the leader of a shard checks its timers.
	timersEvery = 250 * time.Millisecond
	// attemptTimeout limits one attempt to end a transaction whose timer is due.
	attemptTimeout = 5 * deliveryTimeout
)

// attempt is the work on a timer that is due.
type attempt struct {
	result  chan error // nil unless it is running
	lastErr error
}

// Run aborts the transactions that have timed out and completes those that are decided, in the shards that this node
// leads, until ctx ends. It calls report periodically, with nil or a reason why some transaction cannot be ended.
//
// Each transaction gets a goroutine of its own, so that those which wait for a shard that is down delay no others.
func (c *Coordinator) Run(ctx context.Context, report func(error)) {
	var running sync.WaitGroup
	defer running.Wait()
	var attempts map[string]attempt
	for range tick.Every(ctx, timersEvery) {
		due, err := c.dueTimers(ctx)
		next := make(map[string]attempt, len(due))
		for _, t := range due {
			a := attempts[t.id]
			select {
			case a.lastErr = <-a.result:
				a.result = nil
			default:
			}
			if a.result == nil {
				a.result = make(chan error, 1)
				running.Go(func() { a.result <- c.expire(ctx, t) })
			}
			next[t.id], err = a, cmp.Or(err, a.lastErr)
		}
		attempts = next
		report(err)
	}
}

// dueTimers returns the timers that are due in the shards that this node leads, and the first error in reading them. It
// also drops the entries of c.delivered for which it finds no timer.
func (c *Coordinator) dueTimers(ctx context.Context) (due []timer, first error) {
	c.mu.Lock()
	obsolete := maps.Clone(c.delivered)
	c.mu.Unlock()
	for _, shard := range c.shards.DataShards() {
		if !c.shards.Leads(shard) {
			continue
		}
		docs, err := c.shards.Docs(shard, timerPrefix)
		first = cmp.Or(first, err)
		if len(docs) == 0 {
			continue
		}
		restore, err := c.shards.DocContext(ctx, shard, bus.RestoredKey)
		first = cmp.Or(first, err)
		nowMs := c.shards.NowMs(shard)
		for _, d := range docs {
			t, err := decodeTimer(d)
			first = cmp.Or(first, err)
			delete(obsolete, t.id)
			// An open transaction from a backup can never commit, so readers need not wait for its timeout.
			if err == nil && (nowMs >= d.UpdatedMs+t.waitMs || d.Version < restore.Version) {
				due = append(due, t)
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.delivered, func(id string, version uint64) bool { return obsolete[id] == version })
	return due, first
}

// expire ends the transaction of a timer that is due. It aborts the transaction unless its outcome is decided.
func (c *Coordinator) expire(ctx context.Context, t timer) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	now, err := c.update(ctx, t.id, func(s status) (status, error) {
		if s.phase == ongoing && s.number == t.number {
			s = s.fence(s.Transactor)
		}
		return s, nil
	})
	if err == nil {
		_, err = c.finish(ctx, now)
	}
	return err
}
