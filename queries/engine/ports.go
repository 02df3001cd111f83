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

	"leat/dataflow/keyed"
	"leat/log"
	"leat/queries/plan"
)

// Values gives access to the key-value namespaces for lookups. Its errors have a fault.Kind.
type Values interface {
	// Fresh waits until Value returns everything that was acknowledged before the call, for some
	// seconds at most. Unavailable means that the namespace has no leader.
	Fresh(ctx context.Context, namespace string) error
	plan.KeyValues
}

// Copy is the local, on-disk copy of a query's keyed log, see package keyedlog. It holds the state entries as of some
// epoch. It may apply later epochs in the background, even while a job holds it. If it is lost or damaged meanwhile,
// NewCursor fails until the next call of Advance has succeeded. All its errors, including those of cursors, are
// retryable.
type Copy interface {
	keyed.Disk
	// Open returns the end offset (keyedlog.End.Next) of the last epoch in the copy. It returns 0 if there is no copy,
	// or if that offset is below the first offset of the log. The copy may also have some entries of later epochs.
	Open(ctx context.Context) (log.Offset, error)
	// Advance returns once the copy includes the epoch that ends at offset next. It creates the copy if there is none.
	Advance(ctx context.Context, next log.Offset) error
	// Release is called when the job no longer uses the copy. All cursors have been closed.
	Release()
}
