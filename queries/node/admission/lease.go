package admission

import (
	"context"
	"time"
)

// Lease is the buffer memory of one job or sink, which acquires and releases it repeatedly. It is not safe for
// concurrent use. A nil Lease is always held, and never has to yield.
type Lease struct {
	of *Controller

	// These are written with Controller.mu, by other goroutines only during Acquire.
	wanted, held, kept int64 // bytes
	work               Work
	granted            chan struct{}
	began              time.Time // of the turn
	renewed            time.Time // when the holder last found nobody waiting
}

// NewLease returns a lease that is not held. It has to be closed.
func (c *Controller) NewLease() *Lease {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open++
	return &Lease{of: c}
}

// Close returns all memory of the lease.
func (l *Lease) Close() {
	if l == nil {
		return
	}
	l.of.mu.Lock()
	defer l.of.mu.Unlock()
	l.of.open--
	l.of.release(l, 0)
}

// IsHeld reports whether the lease has been acquired and not released.
func (l *Lease) IsHeld() bool { return l == nil || l.held > 0 }

// TryAcquire acquires the lease if that needs no wait, and reports whether it is held.
func (l *Lease) TryAcquire(work Work, bytes int64) bool {
	if l.IsHeld() {
		return true
	}
	c := l.of
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next() != nil || !c.fits(bytes) {
		return false
	}
	l.work, l.wanted = work, bytes
	c.grant(l)
	return true
}

// Acquire waits until the lease is held or ctx ends. work is Brief or Long. A value from hurry, which may be nil, turns
// Long work into Brief work.
func (l *Lease) Acquire(ctx context.Context, work Work, bytes int64, hurry <-chan struct{}) error {
	if l.TryAcquire(work, bytes) {
		return nil
	}
	c := l.of
	c.mu.Lock()
	defer c.mu.Unlock()
	l.wanted, l.granted = bytes, make(chan struct{})
	c.enqueue(l, work)
	for c.admit(); l.held == 0; c.admit() {
		if ctx.Err() != nil {
			c.dequeue(l)
			c.admit()
			return context.Cause(ctx)
		}
		c.mu.Unlock()
		select {
		case <-l.granted:
		case <-c.clock.After(reviewInterval):
		case <-ctx.Done():
		case <-hurry:
			work, hurry = Brief, nil
		}
		c.mu.Lock()
		if l.held == 0 && l.work != work {
			c.dequeue(l)
			c.enqueue(l, work)
		}
	}
	return nil
}

// TryGrow adds memory to a held lease until its release, if nobody waits and there is room.
func (l *Lease) TryGrow(bytes int64) bool {
	if l == nil {
		return true
	}
	c := l.of
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.held == 0 || c.next() != nil || c.held+bytes > c.limit() {
		return false
	}
	c.resize(l, l.held+bytes, 0)
	return true
}

// ShouldYield reports whether the turn of a holder is over, because others wait or the limit has fallen.
func (l *Lease) ShouldYield() bool {
	if l == nil {
		return false
	}
	c := l.of
	c.mu.Lock()
	defer c.mu.Unlock()
	switch next := c.next(); {
	case next != nil && next.work == Brief:
		return c.clock.Now().Sub(l.began) >= shortTurnTime
	case next != nil, c.held > max(c.limit(), l.wanted):
		return c.clock.Now().Sub(l.began) >= turnTime
	}
	l.renewed = c.clock.Now()
	return false
}

// Release ends the turn, and stops counting what Keep or Suspend has counted.
func (l *Lease) Release() { l.Keep(0) }

// Keep is like Release for an owner that would like to reuse buffers of some size. If it returns false, the owner has
// to free them.
func (l *Lease) Keep(bytes int64) bool {
	if l == nil {
		return true
	}
	c := l.of
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept-l.kept+bytes > c.limit()/4 {
		c.release(l, 0)
		return false
	}
	c.release(l, bytes)
	return true
}

// CanSuspend reports whether there is room for a call of Suspend. If not, the holder should finish its work.
func (l *Lease) CanSuspend(bytes int64) bool {
	if l == nil || bytes == 0 {
		return true
	}
	l.of.mu.Lock()
	defer l.of.mu.Unlock()
	return l.of.kept+bytes <= l.of.limit()/2
}

// Suspend is like Release for an owner that cannot free some memory in the middle of its work.
func (l *Lease) Suspend(bytes int64) {
	if l == nil {
		return
	}
	l.of.mu.Lock()
	defer l.of.mu.Unlock()
	l.of.release(l, bytes)
}

// IsCrowded reports whether there are so many leases that their owners should use small batches.
func (l *Lease) IsCrowded() bool {
	if l == nil {
		return false
	}
	l.of.mu.Lock()
	defer l.of.mu.Unlock()
	return l.of.open*crowdedBytes > l.of.limit()
}
