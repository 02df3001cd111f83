// Package engine runs the plan of a query. A Job reads the partitions of its sources, drives the operators, and commits
// their output together with a checkpoint.
//
// A step is one turn of the job's loop, which processes a few batches. An epoch is the work between two commits. This
// package has the loop, the workers, and the decisions about when to commit. The other parts of a job are packages:
//
//   - input reads the source partitions.
//   - eventtime advances watermarks and now() when no records arrive.
//   - cuts decides when the inputs are consistent, and schemawatch notices schema changes.
//   - epochoutput collects the output, and epochstore commits it.
//   - state saves, restores and spills the operators' state, and statebudget limits its memory.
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
