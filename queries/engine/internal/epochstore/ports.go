// Package epochstore writes the epochs of a query to the replicated log.
//
// An epoch commit is one transaction that appends the epoch's records and replaces the query's checkpoint by
// compare-and-swap. It therefore fails once another job has claimed the query. The package pipelines these commits,
// retries them, and finds out whether a commit with an unknown outcome was applied. It does not decide what an epoch
// contains, or when it ends.
package epochstore

import (
	"context"
	"time"

	"leat/log/bus"
)

// Topics is the part of the replicated log that a Store needs, see engine.Topics.
type Topics interface {
	Partition(topic string, p int32) (bus.Partition, error)
	CreateInternal(ctx context.Context, name string, shard uint64) (bus.Topic, error)
	Barrier(ctx context.Context, shard uint64, topics ...string) error
}

// Documents is the document store that holds the query's checkpoint. It is a subset of engine.Documents.
type Documents interface {
	Doc(shard uint64, key string) (bus.Doc, error)
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
}

// Clock provides the timer for the backoff between retries.
type Clock interface {
	After(d time.Duration) <-chan time.Time
}
