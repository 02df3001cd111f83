package cluster

import (
	"leat/cluster/disk"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/log/bus"
)

// Ready returns nil if clients should use this node, else an error with the reason. It never blocks.
//
// To be ready, the node must be able to serve every shard of which it has a replica. A data shard without a leader is
// exempt. Otherwise one such shard would take all of its nodes out of service at once, although their other shards
// work.
func (n *Node) Ready() error {
	if hang := n.Admin.Serving(bus.MetaShard); hang.Reason == bus.DiskHangs {
		return hang.Err(bus.MetaShard)
	}
	missing := n.peers.UnreachableSuffix()
	if !n.life.isReady() {
		behind, known := n.entriesBehind()
		if !known || n.life.stopping.Load() {
			return fault.New(fault.Unavailable, "not_ready", "the node is starting or shutting down%s", missing)
		}
		return fault.New(fault.Unavailable, "not_ready", "the node is starting, %d raft entries behind%s", behind, missing).
			With("entries_behind", behind).With("reason", string(bus.CatchingUp))
	}
	for _, s := range n.shards.Locals() {
		now := n.shards.Health.Serving(s.Shard)
		if now.OK() && s.ID == bus.MetaShard && s.Leader().ID == 0 {
			now.Reason = bus.NoLeader // without a metadata leader the node is unready, even during an election
		}
		if now.OK() || now.Reason == bus.NoLeader && n.isReadyWithout(s.Shard) {
			continue
		}
		err := fault.New(fault.Unavailable, "not_ready", "%s%s", now.Describe(s.ID), missing).
			With("reason", string(now.Reason))
		if behind, known := n.entriesBehind(); known && now.Reason == bus.CatchingUp {
			return err.With("entries_behind", behind)
		}
		return err
	}
	return nil
}

// isReadyWithout reports whether the node is ready although the shard s has no leader. If the replica has not caught up
// since the start, the node stays unready as long as the shard has enough nodes to elect a leader.
func (n *Node) isReadyWithout(s *shards.Shard) bool {
	return s.ID != bus.MetaShard && (!s.IsStarting() || n.control.LacksMajority(n.peers.List(), s.ID))
}

// entriesBehind returns how many raft entries this node is behind in all shards together. known is false while no other
// node has answered.
func (n *Node) entriesBehind() (entries int64, known bool) {
	for _, m := range n.Admin.Members() {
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

// Serving returns whether this node can serve a shard, with or without a replica of it. It never blocks, and is cheap
// enough for each request.
func (a *Admin) Serving(shard uint64) bus.Serving {
	return a.shards.Health.Serving(a.shards.Get(shard))
}

// Outages returns the shards that this node cannot serve, each with the reason and the start of the outage.
func (a *Admin) Outages() map[uint64]bus.Serving { return a.shards.Health.Outages() }

// ServingChanged returns a channel that is closed soon after the Reason that Serving returns has changed for any shard.
func (a *Admin) ServingChanged() <-chan struct{} { return a.shards.Health.Changed() }

// Watchdog returns the watchdog of the disk, for other parts of the process that write to the data directory.
func (n *Node) Watchdog() *disk.Watchdog { return &n.shards.Health.Watchdog }
