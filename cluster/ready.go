package cluster

import (
	"leat/internal/fault"
	"leat/log/bus"
)

// Ready returns nil if clients should use this node, else an error with the reason. It never blocks.
//
// The node has to serve all shards that it keeps. A data shard without a leader is exempt: it would take all its nodes
// out of service at once, although the other shards work.
func (n *Node) Ready() error {
	if hang := n.Admin.Serving(bus.MetaShard); hang.Reason == bus.DiskHangs {
		return hang.Err(bus.MetaShard)
	}
	missing := n.peers.unreachable()
	if !n.life.isReady() {
		behind, known := n.entriesBehind()
		if !known || n.life.ending.Load() {
			return fault.New(fault.Unavailable, "not_ready", "the node is starting or shutting down%s", missing)
		}
		return fault.New(fault.Unavailable, "not_ready", "the node is starting, %d raft entries behind%s", behind, missing).
			With("entries_behind", behind).With("reason", string(bus.CatchingUp))
	}
	for _, s := range n.shards.here() {
		now := n.peers.health.serving(s.shard)
		if now.OK() && s.id == bus.MetaShard && s.leader.Load().id == 0 {
			now.Reason = bus.NoLeader // already during an election
		}
		if now.OK() || now.Reason == bus.NoLeader && n.isReadyWithout(s.shard) {
			continue
		}
		err := fault.New(fault.Unavailable, "not_ready", "%s%s", now.Describe(s.id), missing).
			With("reason", string(now.Reason))
		if behind, known := n.entriesBehind(); known && now.Reason == bus.CatchingUp {
			return err.With("entries_behind", behind)
		}
		return err
	}
	return nil
}

// isReadyWithout reports whether the node is ready although a shard has no leader. A replica that has not caught up
// since the start is waited for as long as a leader can be elected.
func (n *Node) isReadyWithout(s *shard) bool {
	return s.id != bus.MetaShard && (!s.isStarting() || n.control.LacksMajority(n.peers.list(), s.id))
}

// entriesBehind returns how many raft entries this node is behind in all shards together. known is false while no other
// node has answered.
func (n *Node) entriesBehind() (entries int64, known bool) {
	for _, m := range n.peers.report() {
		if m.ReplicaID != n.identity.ReplicaID {
			known = known || m.Reachable
			continue
		}
		for _, lag := range m.Lag {
			entries += lag
		}
	}
	return entries, known
}
