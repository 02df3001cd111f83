package queries

import (
	"context"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
)

// Topics is the replicated log. Errors are faults.
type Topics interface {
	engine.Topics
	DeleteTopic(ctx context.Context, name string) error
	// InternalTopics returns the shard of each topic that CreateInternal has created, by name.
	InternalTopics() map[string]uint64
}

// Storage is the disk space for the logs of queries. Errors are faults.
type Storage interface {
	// Due returns the offset before which records may be deleted under a policy, by log time; the
	// first offset if all are kept.
	Due(topic string, p int32, keep bus.Retention) (log.Offset, error)
	// Shortage returns how many bytes should be freed before the node runs out of disk space; 0
	// if there is enough.
	Shortage() int64
	// Reclaim deletes the files of trimmed records without delay.
	Reclaim(shard uint64) error
}

// Documents are the replicated documents. Errors are faults.
type Documents interface {
	engine.Documents
	// Docs returns the documents with a key prefix, sorted by key.
	Docs(shard uint64, prefix string) ([]bus.Doc, error)
	// DocsChanged returns a channel that is closed when any document of the shard changes.
	DocsChanged(shard uint64) <-chan struct{}
	// NewShard returns the shard for the logs and the checkpoint of a new query.
	NewShard(name string) uint64
	// DataShards returns all data shards.
	DataShards() []uint64
	// AddedShards returns the data shards that were added to the running cluster.
	AddedShards() []uint64
}

// Leaders knows which shards this node leads. A query runs on the leader of its shard.
type Leaders interface {
	Leads(shard uint64) bool
	// HasLeader reports whether this node knows a leader of the shard.
	HasLeader(shard uint64) bool
	// LeadersChanged returns a channel that is closed when the result of Leads may change.
	LeadersChanged() <-chan struct{}
}
