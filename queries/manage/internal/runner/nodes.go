package runner

import (
	"cmp"
	"context"
	"time"
)

// Nodes are the nodes of a cluster.
type Nodes interface {
	// LeaderName returns the name of the node that leads a shard, "" if none is known.
	LeaderName(shard uint64) string
	// UsualLeaderName returns the name of the node that leads a shard while all nodes are healthy, "" if none is known.
	UsualLeaderName(shard uint64) string
	// WakeJobAt calls Runner.WakeJob on the leader of shard, if that is another node and can be reached.
	WakeJobAt(ctx context.Context, shard uint64, id string, watch time.Duration)
}

// NodeOf returns the name of the node that runs the queries of shard, or "" if there is none.
func (u *Runner) NodeOf(shard uint64) string {
	switch {
	case u.node.Leads(shard):
		return u.config.NodeName
	case u.config.Nodes == nil:
		return ""
	}
	return u.config.Nodes.LeaderName(shard)
}

// UsualNodeOf returns what NodeOf returns while all nodes are healthy.
func (u *Runner) UsualNodeOf(shard uint64) string {
	if u.config.Nodes == nil {
		return u.NodeOf(shard)
	}
	return cmp.Or(u.config.Nodes.UsualLeaderName(shard), u.NodeOf(shard))
}
