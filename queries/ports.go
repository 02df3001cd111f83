package queries

import (
	"context"

	"leat/queries/catalogue"
	"leat/queries/engine"
)

// Topics is the replicated log. Errors are faults.
type Topics interface {
	engine.Topics
	DeleteTopic(ctx context.Context, name string) error
	// InternalTopics returns the shard of each topic that CreateInternal has created, by name.
	InternalTopics() map[string]uint64
}

// Documents are the replicated documents. Errors are faults.
type Documents interface {
	catalogue.Documents
	// NewShard returns the shard for the logs and the checkpoint of a new query.
	NewShard(name string) uint64
	// DataShards returns all data shards.
	DataShards() []uint64
	// AddedShards returns the data shards that were added to the running cluster.
	AddedShards() []uint64
}
