package engine

import (
	"context"

	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/engine/internal/feeds"
	"leat/queries/engine/internal/state"
	"leat/queries/plan"
)

// Values gives access to the key-value namespaces for lookups. Its errors have a fault.Kind.
type Values interface {
	// Fresh waits until Value returns everything that was acknowledged before the call, for some
	// seconds at most. Unavailable means that the namespace has no leader.
	Fresh(ctx context.Context, namespace string) error
	plan.KeyValues
}

// Copy is the local, on-disk copy of a query's keyed log, from which a job reads the state that it has evicted.
type Copy = state.Copy

// Writers finds the upstream queries that write a job's input topics.
type Writers = eventtime.Writers

// Writer is an upstream query whose sink writes one of a job's input topics.
type Writer = eventtime.Writer

// Feeds has the decoded records that the jobs of a node share. It is safe for concurrent use.
type Feeds = feeds.Cache

// NewFeeds returns Feeds that keep unused records up to maxBytes, or less if pool is short of memory. pool and clock
// may be nil.
func NewFeeds(maxBytes int64, pool *memory.Pool, clock bus.Clock) *Feeds {
	return feeds.New(maxBytes, pool, clock)
}
