package manage

import (
	"context"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage/internal/runner"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// Topics is the replicated log. Its errors have a fault.Kind.
type Topics interface {
	engine.Topics
	sqlcatalog.Topics
	// InternalTopics returns the shard of each topic that CreateInternal has created, by name.
	InternalTopics() map[string]uint64
	// Lag returns the number of readable records in the offset range [from, p.Next).
	Lag(topic string, p bus.Partition, from log.Offset) (int64, error)
}

// Documents is the replicated store of metadata documents. Its errors have a fault.Kind.
type Documents interface {
	catalogue.Documents
	shards
}

type shards interface {
	// UsableShards returns the shards in which a new query's logs and checkpoint may be placed. There is at least one.
	UsableShards() []uint64
	// DataShards returns all data shards.
	DataShards() []uint64
	// AddedShards returns the data shards that were added to the running cluster.
	AddedShards() []uint64
}

// Nodes are the nodes of a cluster.
type Nodes interface {
	// LeaderName returns the name of the node that leads a shard, "" if none is known.
	LeaderName(shard uint64) string
	// UsualLeaderName returns the name of the node that leads a shard while all nodes are healthy, "" if none is known.
	UsualLeaderName(shard uint64) string
	runner.Nodes
}

// Values are the key-value namespaces for lookups, see engine.Values.
type Values interface {
	Fresh(ctx context.Context, namespace string) error
	Revision(namespace string) any
	ValueContext(ctx context.Context, namespace, key string) (value []byte, version uint64, err error)
}

// jobValues binds Values to the context of a job, because operators have no context of their own.
type jobValues struct {
	Values
	ctx context.Context
}

// Value implements engine.Values.
func (v jobValues) Value(namespace, key string) (value []byte, version uint64, err error) {
	return v.ValueContext(v.ctx, namespace, key)
}
