// Package taskgroup owns goroutines that are stopped together.
package taskgroup

import (
	"context"
	"sync"
)

// Group owns goroutines that are stopped together. It is safe for concurrent use.
type Group struct {
	ctx  context.Context
	stop context.CancelFunc

	mu         sync.Mutex // keeps Go from adding a goroutine once Close has begun to wait for them
	goroutines sync.WaitGroup
}

// New returns a group that is stopped when ctx ends, at the latest. The caller has to call Close.
func New(ctx context.Context) *Group {
	g := &Group{}
	g.ctx, g.stop = context.WithCancel(ctx)
	return g
}

// Context returns a context that ends when the group is stopped.
func (g *Group) Context() context.Context { return g.ctx }

// Go calls f with that context in a new goroutine. If the group has been stopped, it does nothing and returns false.
func (g *Group) Go(f func(context.Context)) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		return false
	}
	g.goroutines.Go(func() { f(g.ctx) })
	return true
}

// Stop tells the goroutines to end. It does not wait, so they may call it themselves.
func (g *Group) Stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stop()
}

// Close stops the group and waits for its goroutines.
func (g *Group) Close() {
	g.Stop()
	g.goroutines.Wait()
}
