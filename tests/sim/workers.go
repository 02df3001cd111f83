package sim

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// workers are the clients that run in a loop.
type workers struct {
	all     []*worker
	stopped atomic.Bool
	running sync.WaitGroup
}

type worker struct {
	name string

	mu        sync.Mutex
	succeeded time.Time // when its last successful step began
	err       error     // of its last failed step
}

// Go calls step in a loop until StopClients, with a new client and with pauses of about the given length.
//
// step returns nil if it has made progress, such as an acknowledged write or a read of new records. Otherwise it
// returns the reason, after a bounded time. It reports a wrong answer with Fatalf. name is like "kafka/consumer", and
// need not be unique.
func (c *Cluster) Go(name string, pause time.Duration, step func(*Client) error) {
	w, client := &worker{name: name}, c.NewClient(name)
	c.workers.all = append(c.workers.all, w)
	c.workers.running.Go(func() {
		for !c.workers.stopped.Load() {
			began := time.Now()
			w.record(began, step(client))
			time.Sleep(time.Duration(client.Rand.Int64N(int64(2 * pause))))
		}
	})
}

// Grows returns a step for Go that makes progress if a count grows. It is for clients that share their work, so that
// any one of them may have none.
func Grows(what string, count func() int) func(*Client) error {
	return func(*Client) error {
		before := count()
		time.Sleep(500 * time.Millisecond)
		if count() == before {
			return fmt.Errorf("%s stays at %d", what, before)
		}
		return nil
	}
}

func (w *worker) record(began time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = err
	if err == nil {
		w.succeeded = began
	}
}

// stall describes the worker if it has completed no step that began after since. Otherwise it returns "".
func (w *worker) stall(since time.Time) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.succeeded.After(since) {
		return ""
	}
	return fmt.Sprintf("\n  %s: last error: %v", w.name, w.err)
}

// AwaitProgress waits until each client of Go has begun and completed a step, and returns how long that took. The
// simulation fails if it takes longer than limit.
func (c *Cluster) AwaitProgress(limit time.Duration) time.Duration {
	for since := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		stalls := ""
		for _, w := range c.workers.all {
			stalls += w.stall(since)
		}
		if stalls == "" {
			return time.Since(since)
		}
		if time.Since(since) > limit {
			c.Fatalf("clients have made no progress for %s:%s", limit, stalls)
		}
	}
}

// StopClients ends the clients of Go after their current steps.
func (c *Cluster) StopClients() {
	c.workers.stopped.Store(true)
	c.workers.running.Wait()
	c.workers.all = nil
	c.workers.stopped.Store(false)
}

// Stopping reports whether StopClients is in progress. A step that waits for other clients should then return.
func (c *Cluster) Stopping() bool { return c.workers.stopped.Load() }
