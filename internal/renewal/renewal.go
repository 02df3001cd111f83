// Package renewal keeps a credential that expires, such as a token, and replaces it in time.
//
// A renewal that fails or is slow never takes a valid credential away. It runs independently of the callers, so it may
// take longer than any of them waits.
package renewal

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// Pause is the least time between two renewals after a failure, or for a credential that has been refused.
	Pause = 2 * time.Second
	// Timeout limits a renewal.
	Timeout = 2 * time.Minute
	// grace is the time from the start of a renewal during which callers wait for it although they could do without.
	grace = time.Second
)

// ErrPending means that there is no valid credential, and the caller's context has ended before the renewal.
var ErrPending = errors.New("has not answered yet")

// Lease is a credential with its times. A zero time means never.
type Lease[T any] struct {
	Value            T
	RenewAt, Expires time.Time
}

// Until returns the lease of a credential that is renewed after four fifths of its remaining lifetime.
func Until[T any](value T, expires time.Time) Lease[T] {
	return Lease[T]{value, expires.Add(-time.Until(expires) / 5), expires}
}

func reached(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// Cache has one credential. It is safe for concurrent use. It needs no Close, because its only goroutine ends within
// Timeout.
type Cache[T any] struct {
	fetch func(context.Context) (Lease[T], error)

	mu           sync.Mutex
	lease        *Lease[T] // nil before the first success
	refused      bool
	running      chan struct{} // closed when the renewal ends; nil if there is none
	began, ended time.Time     // of the last renewal
	failure      error         // of the last renewal that has ended
}

// New returns an empty Cache. The calls of fetch do not overlap, and it has to return when its context ends.
func New[T any](fetch func(context.Context) (Lease[T], error)) *Cache[T] {
	return &Cache[T]{fetch: fetch}
}

// Get returns the credential, and renews it if that is due. It fails only if there is no valid one: with the error of
// fetch, or with ErrPending.
func (c *Cache[T]) Get(ctx context.Context) (none T, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil && c.isDue() {
		c.running, c.began = make(chan struct{}), time.Now()
		go c.renew() // ends within Timeout
	}
	running := c.running
	if running != nil && c.isValid() {
		brief, cancel := context.WithDeadline(ctx, c.began.Add(grace))
		defer cancel()
		c.await(brief, running)
	}
	if running != nil && !c.isValid() && !c.await(ctx, running) {
		return none, ErrPending
	}
	if c.failure != nil && !c.isValid() {
		return none, c.failure
	}
	return c.lease.Value, nil // if a new one seems to have expired, the clock may be wrong
}

// Refuse asks for an early renewal if matches is true for the current credential, which a server has refused. That
// stays in use until it is replaced or expires.
func (c *Cache[T]) Refuse(matches func(T) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lease != nil && matches(c.lease.Value) {
		c.refused = true
	}
}

func (c *Cache[T]) isValid() bool { return c.lease != nil && !reached(c.lease.Expires) }

func (c *Cache[T]) isDue() bool {
	old, rested := c.lease == nil || reached(c.lease.RenewAt), time.Since(c.ended) >= Pause
	return old && c.failure == nil || rested && (old || c.refused)
}

// await releases the mutex until a renewal or ctx ends, and reports whether the renewal has.
func (c *Cache[T]) await(ctx context.Context, running chan struct{}) bool {
	c.mu.Unlock()
	select {
	case <-running:
	case <-ctx.Done():
	}
	c.mu.Lock()
	return c.running != running
}

func (c *Cache[T]) renew() {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	lease, err := c.fetch(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.lease, c.refused = &lease, false
	}
	close(c.running)
	c.running, c.ended, c.failure = nil, time.Now(), err
}
