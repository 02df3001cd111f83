package bus

import (
	"context"
	"time"

	"leat/log"
)

// TopicReader reads the committed records of topics. It is the part of Topics that virtual topics implement too, such
// as the rows of a view or the lines of a file. Its errors have a fault.Kind.
type TopicReader interface {
	// Topic looks up a topic in this node's copy of the topic table.
	Topic(name string) (Topic, bool)
	// Partition returns the status of a partition, such as its first and next offsets.
	Partition(topic string, p int32) (Partition, error)
	// Read returns up to about maxBytes of committed records, starting at offset from. See log.Partition.ReadFiltered.
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
	// Wait returns a channel that is closed when the partition's next offset exceeds after, or the topic is deleted.
	// The channel may be closed earlier, so the caller has to check.
	Wait(topic string, p int32, after log.Offset) (<-chan struct{}, error)
	// Gaps returns the gaps in the log time of a partition. They include those of all records and log times that this
	// node has returned before.
	Gaps(topic string, p int32) (Gaps, error)
}

// Topics is the replicated log, as queries use it. A query writes its own logs with Documents.Transact. The
// implementation of a node is cluster.Topics, which is safe for concurrent use.
type Topics interface {
	TopicReader
	// OffsetAtTime returns the offset of the first record whose append time is ms or later, or the end of the log.
	OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error)
	// Lag returns the number of readable records in the offset range [from, p.Next).
	Lag(topic string, p Partition, from log.Offset) (int64, error)
	// Quiet returns the milliseconds of log time that remain until the partition has gone spanMs without an append. The
	// result is <= 0 if it already has. A partition without records counts from the creation of its topic. end is the
	// end offset of the partition, at least as recent as leftMs. If nothing else advances the log time, Quiet does.
	Quiet(ctx context.Context, topic string, p int32, spanMs int64) (leftMs int64, end log.Offset, err error)
	// LogTimes returns, for each partition of a topic, its end offset and a log time before which no further record can
	// be appended. If nothing else advances the log time, LogTimes does, but only once the shard's clock has reached
	// wantMs.
	LogTimes(ctx context.Context, topic string, wantMs int64) ([]PartitionTime, error)
	// CreateInternal creates an internal topic of one partition in a shard. It is idempotent.
	CreateInternal(ctx context.Context, name string, shard uint64) (Topic, error)
	// Barrier returns once everything acknowledged before the call is visible to local reads. It skips data shards
	// that are down, except for the given shard and those of the topics.
	Barrier(ctx context.Context, shard uint64, topics ...string) error
}

// DocReader reads single documents. It is the part of Documents that a set of documents in memory implements too. Its
// errors have a fault.Kind.
type DocReader interface {
	// Doc returns a document as this node knows it, see Topics.Barrier. A missing document has version 0.
	Doc(shard uint64, key string) (Doc, error)
}

// Documents is the replicated document store. The implementation of a node is cluster.Documents, which is safe for
// concurrent use.
type Documents interface {
	DocReader
	// Docs returns the documents with a key prefix, sorted by key.
	Docs(shard uint64, prefix string) ([]Doc, error)
	// DocsChanged returns a channel that is closed when any document of the shard changes, or earlier.
	DocsChanged(shard uint64) <-chan struct{}
	// Transact applies all changes of t or none. If the fence does not hold, it fails with Conflict and the code
	// "fenced". After Unavailable or Timeout, the transaction may have been applied, or may still be.
	Transact(ctx context.Context, t Txn) (TxnResult, error)
}

// ShardedDocs is Documents with the lists of shards, for code that places or finds the documents of queries.
type ShardedDocs interface {
	Documents
	ShardLister
}

// ShardLister lists the data shards.
type ShardLister interface {
	// DataShards returns all data shards.
	DataShards() []uint64
	// UsableShards returns the shards in which a new query's logs and checkpoint may be placed. There is at least one.
	UsableShards() []uint64
	// AddedShards returns the data shards that were added to the running cluster.
	AddedShards() []uint64
}

// Clock is a node's wall clock. It times waits, epochs and retries. Time that decides the results of a stored query
// comes from the log, see Topics.LogTimes.
type Clock interface {
	// Now is like time.Now.
	Now() time.Time
	// After is like time.After.
	After(d time.Duration) <-chan time.Time
}
