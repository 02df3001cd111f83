package manage

import (
	"context"

	"leat/queries/manage/internal/runner"
	"leat/queries/stored/sqlcatalog"
)

// TopicAdmin adds to bus.Topics the calls that list, create and delete topics.
type TopicAdmin interface {
	sqlcatalog.TopicAdmin
	// InternalTopics returns the shard of each topic that CreateInternal has created, by name.
	InternalTopics() map[string]uint64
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
