// Package readscope lets the linearizable reads of one request share their confirmations.
//
// A linearizable read first confirms its shard: it makes sure that the local replica has all acknowledged writes. That
// takes one round trip at the leader, and two elsewhere. A request only has to see the writes that were acknowledged
// before it arrived, so one confirmation per shard is enough, and all of them can run in parallel. Within a Scope, a
// confirmation therefore covers the writes before the start of the scope, rather than all writes before the call.
//
// That is too weak for code that confirms a shard because of something it has read in another data shard, or because a
// write was refused. Such code must use Without.
package readscope

import (
	"context"
	"maps"
	"math/bits"
	"sync"
)

// Shards is a bit set of shard IDs modulo 64. Different shards can share a bit, so the set is only a hint.
type Shards uint64

// The empty and the full set.
const None, All = Shards(0), ^Shards(0)

// Of returns the set of the shards with the given IDs.
func Of(ids ...uint64) (set Shards) {
	for _, id := range ids {
		set |= 1 << (id % 64)
	}
	return set
}

// Node performs the confirmations for a Scope.
type Node interface {
	// Available returns the shards that are worth confirming in advance.
	Available() []uint64
	// Near reports whether round trips to the other nodes are so short that confirming shards in advance would waste more
	// work than it saves time.
	Near() bool
	// Revision returns the revision of the metadata that can refer to shard. A confirmation that began at a different
	// revision is not reused, because the metadata may now refer to data that was moved to the shard or created there
	// afterwards.
	Revision(shard uint64) uint64
	// Confirm confirms shard, without retrying.
	Confirm(ctx context.Context, shard uint64) error
	// Start is like Confirm, but does not block. It calls done exactly once, within a bounded time.
	Start(ctx context.Context, shard uint64, done func(error))
}

// Scope caches the confirmations of one request. It is safe for concurrent use.
type Scope struct {
	life context.Context // the context of the confirmations that are started in advance

	mu       sync.Mutex
	expected Shards
	asked    Shards // the part of expected whose confirmations have been started
	used     Shards
	repeated bool // the confirmations have been restarted after a change of the metadata
	byShard  map[uint64]*confirmation
}

type confirmation struct {
	revision uint64
	done     chan struct{} // nil if it was complete when it was stored
	err      error
}

// New returns an empty scope. Its background work is cancelled with ctx.
func New(ctx context.Context) *Scope { return &Scope{life: ctx} }

type scopeKey struct{}

// NewContext returns a context that carries s, which may be nil.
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

// With returns a context in which the next confirmation also starts confirming the expected shards, in the background.
// A read waits only for the shards that it needs. With creates a scope if ctx has none.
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

// Without returns a context without a scope, so that each confirmation covers all writes before its call.
func Without(ctx context.Context) context.Context { return NewContext(ctx, nil) }

// Restart discards the confirmations in the scope of ctx, if it has one. Later reads see all writes up to now.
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

// Confirm waits for a confirmation of shard that began within the scope, and starts one if there is none. A failed
// confirmation is not cached.
func (s *Scope) Confirm(ctx context.Context, n Node, shard uint64) error {
	revision := n.Revision(shard)
	s.mu.Lock()
	if c := s.byShard[shard]; c != nil && c.revision != revision && !s.repeated {
		// The other confirmations are probably outdated too, so restart them together. Do that only once per scope: with
		// metadata that keeps changing, it would take quadratic work.
		maps.DeleteFunc(s.byShard, func(id uint64, c *confirmation) bool { return c.revision != n.Revision(id) })
		s.asked, s.repeated = None, true
	}
	s.used |= Of(shard)
	s.startExpected(n, shard)
	known, c := s.byShard, s.byShard[shard] // keep this map: the result is not valid after a Restart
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

// lookupShards is the number of shards that a lookup in a view needs: those of the metadata, the view and its input. If
// Node.Near is true, a scope confirms all shards in advance only once it has used more than that.
const lookupShards = 3

// startExpected starts confirming the expected shards, other than except. The caller holds s.mu.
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
