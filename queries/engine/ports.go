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
	"time"

	"leat/dataflow/keyed"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
)

// SourceTopics gives read access to the topics that a job reads. Its errors have a fault.Kind.
type SourceTopics interface {
	Topic(name string) (bus.Topic, bool)
	Partition(topic string, p int32) (bus.Partition, error)
	// Read returns up to about maxBytes of committed records, starting at offset from. See log.Partition.ReadFiltered.
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
	// Wait returns a channel that is closed when the partition's next offset exceeds after, or the topic is deleted.
	// The channel may be closed earlier.
	Wait(topic string, p int32, after log.Offset) (<-chan struct{}, error)
}

// Topics is the replicated log. Its errors have a fault.Kind.
type Topics interface {
	SourceTopics
	// Quiet returns the milliseconds of log time that remain until the partition has gone spanMs without an append. The
	// result is <= 0 if it already has. A partition without records counts from the creation of its topic. end is the
	// end offset of the partition, at least as recent as leftMs. If nothing else advances the log time, Quiet does.
	Quiet(ctx context.Context, topic string, p int32, spanMs int64) (leftMs int64, end log.Offset, err error)
	// LogTimes returns, for each partition of a topic, its end offset and a log time before which no further record can
	// be appended. If nothing else advances the log time, LogTimes does, but only once the shard's clock has reached
	// wantMs.
	LogTimes(ctx context.Context, topic string, wantMs int64) ([]bus.PartitionTime, error)
	OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error)
	// CreateInternal creates a topic of one partition in a shard. It is idempotent.
	CreateInternal(ctx context.Context, name string, shard uint64) (bus.Topic, error)
	// Barrier returns once everything acknowledged before the call is visible to local reads. It skips
	// shards that are down, except for the given shard and those of the topics.
	Barrier(ctx context.Context, shard uint64, topics ...string) error
}

// Documents is the replicated document store. A missing document has version 0. Errors have a fault.Kind. A transaction
// whose fence does not hold fails with Conflict and the code "fenced". After Unavailable or Timeout, the transaction
// may have been applied, or may still be.
type Documents interface {
	Doc(shard uint64, key string) (bus.Doc, error)
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
	// DocsChanged returns a channel that is closed when any document of the shard changes, or earlier.
	DocsChanged(shard uint64) <-chan struct{}
}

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

// Clock times epochs and retries. It never affects results.
type Clock interface {
	Now() time.Time
	After(d time.Duration) <-chan time.Time
}
