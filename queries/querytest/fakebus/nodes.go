package fakebus

import (
	"context"
	"time"
)

// TwoNodes describes a cluster in which node "one" leads DataShard and the metadata, and node "two" the other data
// shard. Both use the same Bus.
type TwoNodes struct {
	// Wake has runner.Runner.WakeJob by the name of a node. It must not change while a manager runs.
	Wake map[string]func(id string, watch time.Duration) bool
}

// LeaderName implements runner.Nodes.
func (*TwoNodes) LeaderName(shard uint64) string {
	if shard == DataShard+1 {
		return "two"
	}
	return "one"
}

// UsualLeaderName implements runner.Nodes.
func (n *TwoNodes) UsualLeaderName(shard uint64) string { return n.LeaderName(shard) }

// WakeJobAt implements runner.Nodes.
func (n *TwoNodes) WakeJobAt(_ context.Context, shard uint64, id string, watch time.Duration) {
	if wake := n.Wake[n.LeaderName(shard)]; wake != nil {
		wake(id, watch)
	}
}

// NodeLeaders is one of TwoNodes, with its name. It implements supervisor.Leaders.
type NodeLeaders string

// Leads reports whether the node leads a shard.
func (n NodeLeaders) Leads(shard uint64) bool { return new(TwoNodes).LeaderName(shard) == string(n) }

// HasLeader is true for every shard.
func (NodeLeaders) HasLeader(uint64) bool { return true }

// LeadersChanged returns nil, because they never do.
func (NodeLeaders) LeadersChanged() <-chan struct{} { return nil }

// BothShards is a Bus in which new queries may go to both data shards.
type BothShards struct{ *Bus }

// UsableShards implements bus.ShardLister.
func (b BothShards) UsableShards() []uint64 { return b.DataShards() }
