package reads

import (
	"context"
	"sync"
)

// Scope is the lifetime of the reads of a node. It owns the goroutines with which Readers wait for changes on other
// nodes. Several callers share each of these goroutines, so none of the callers can own it.
type Scope struct {
	ctx     context.Context
	cancel  context.CancelFunc
	mu      sync.Mutex // keeps Start from adding to running while Close waits
	running sync.WaitGroup
}

// NewScope returns a Scope that lasts until Close.
func NewScope() *Scope {
	ctx, cancel := context.WithCancel(context.Background())
	return &Scope{ctx: ctx, cancel: cancel}
}

// Context returns a context that ends at Close. It is for reads whose caller has no context of its own.
func (s *Scope) Context() context.Context { return s.ctx }

// Close ends the context and waits for the goroutines.
func (s *Scope) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// Start runs f in a goroutine. After Close it does nothing and returns false.
func (s *Scope) Start(f func(context.Context)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.running.Go(func() { f(s.ctx) })
	return true
}
