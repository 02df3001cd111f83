// Package readscope lets the reads of one request share their confirmations.
//
// A linearizable read first confirms its shard, which takes one round trip at the leader and two elsewhere. A request
// has to see only what was acknowledged before it arrived, so one confirmation for each shard is enough, and all of
// them can be in flight together. Within a Scope, a confirmation therefore covers the writes before the start of the
// scope, not those before the call.
//
// Code that confirms a shard because of something that it has read in another data shard, or because a write was
// refused, needs the stronger guarantee, and has to use Without.
package readscope

import (
	"context"
	"maps"
	"math/bits"
	"sync"
)

// Shards is a set of shards. Those whose IDs differ by a multiple of 64 share a bit, so it is only a hint.
type Shards uint64

// The empty and the full set.
const None, All = Shards(0), ^Shards(0)

// Of returns the set of some shards.
func Of(ids ...uint64) (set Shards) {
	for _, id := range ids {
		set |= 1 << (id % 64)
	}
	return set
}

// Node makes the confirmations of a Scope.
type Node interface {
	// Available returns the shards that are worth confirming in advance.
	Available() []uint64
	// Near reports whether round trips are so short that they matter less than the work of needless confirmations.
	Near() bool
	// Revision identifies the metadata that can refer to a shard. A confirmation that began at another revision is not
	// reused: the metadata may now name something that has moved to the shard or been created there since.
	Revision(shard uint64) uint64
	// Confirm makes one attempt.
	Confirm(ctx context.Context, shard uint64) error
	// Start is like Confirm, but does not wait. It calls done once, within a limited time.
	Start(ctx context.Context, shard uint64, done func(error))
}

// Scope has the confirmations of one request. It is safe for concurrent use.
type Scope struct {
	life context.Context // of the confirmations that are made in advance

	mu       sync.Mutex
	expected Shards
	asked    Shards // the part of expected whose confirmations have been started
	used     Shards
	repeated bool // they have been started again after a change of the metadata
	byShard  map[uint64]*confirmation
}

type confirmation struct {
	revision uint64
	done     chan struct{} // nil if it was complete when it was stored
	err      error
}

// New returns an empty scope. Its work in the background ends with ctx.
func New(ctx context.Context) *Scope { return &Scope{life: ctx} }

type scopeKey struct{}

// NewContext returns a context with a scope, which may be nil.
func NewContext(ctx context.Context, s *Scope) context.Context {
	if FromContext(ctx) == s {
		return ctx
	}
	return context.WithValue(ctx, scopeKey{}, s)
}

// FromContext returns the scope of a context, or nil.
func FromContext(ctx context.Context) *Scope {
	s, _ := ctx.Value(scopeKey{}).(*Scope)
	return s
}

// With returns a context whose next confirmation also starts those of the expected shards. Nothing waits for these
// unless it needs them. With begins a scope if ctx has none.
func With(ctx context.Context, expected Shards) context.Context {
	s := FromContext(ctx)
	if s == nil {
		return context.WithValue(ctx, scopeKey{}, &Scope{life: ctx, expected: expected})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expected |= expected
	return ctx
}

// Without returns a context in which each confirmation begins with its call.
func Without(ctx context.Context) context.Context { return NewContext(ctx, nil) }

// Restart moves the start of the scope of ctx, if there is one, to the present.
func Restart(ctx context.Context) {
	if s := FromContext(ctx); s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.asked, s.byShard = None, nil
	}
}

// Used returns the shards for which Confirm has been called.
func (s *Scope) Used() Shards {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

// Confirm waits for a confirmation of a shard that began within the scope. After an error, the next call makes another
// attempt.
func (s *Scope) Confirm(ctx context.Context, n Node, shard uint64) error {
	revision := n.Revision(shard)
	s.mu.Lock()
	if c := s.byShard[shard]; c != nil && c.revision != revision && !s.repeated {
		// The others are outdated too. Asking all again at every change of busy metadata would take quadratic work.
		maps.DeleteFunc(s.byShard, func(id uint64, c *confirmation) bool { return c.revision != n.Revision(id) })
		s.asked, s.repeated = None, true
	}
	s.used |= Of(shard)
	s.startExpected(n, shard)
	known, c := s.byShard, s.byShard[shard] // a result must not get into the map of a later Restart
	s.mu.Unlock()
	var err error
	switch {
	case c == nil || c.revision != revision:
		err = n.Confirm(ctx, shard)
	case c.done == nil:
		return nil
	default:
		select {
		case <-c.done:
			err = c.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		delete(known, shard)
		return err
	}
	known[shard] = &confirmation{revision: revision}
	return nil
}

// lookupShards is the number of shards that a lookup in a view needs: the metadata, the view and its input. Between
// near nodes, a scope asks all shards only once it has needed more.
const lookupShards = 3

// startExpected starts the confirmations of the expected shards but one. The caller holds s.mu.
func (s *Scope) startExpected(n Node, except uint64) {
	if s.byShard == nil {
		s.byShard = make(map[uint64]*confirmation)
	}
	due := s.expected &^ s.asked
	if due == None {
		return
	}
	if s.expected == All && bits.OnesCount64(uint64(s.used)) <= lookupShards && n.Near() {
		return
	}
	s.asked = s.expected
	for _, id := range n.Available() {
		if id == except || due&Of(id) == None || s.byShard[id] != nil {
			continue
		}
		c := &confirmation{revision: n.Revision(id), done: make(chan struct{})}
		s.byShard[id] = c
		n.Start(s.life, id, func(err error) {
			c.err = err
			close(c.done)
		})
	}
}
