package cluster

import (
	"context"
	"fmt"
	"slices"

	"leat/cluster/disk"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/placement"
)

// place changes which members keep the data shards, by placement.Plan. While a new shard is filled, only nodes
// that leave or are full are a reason for that. If a necessary change is impossible, the error says why.
func (r *reconfigurer) place(ctx context.Context, m *members) error {
	nodes := r.nodes(m)
	if filling := r.peers.firstFilling(); filling != nil && !filling.isDown() &&
		!slices.ContainsFunc(nodes, func(n placement.Node) bool { return n.Leaving || n.Full }) {
		return nil
	}
	data := r.shards.data()
	if len(data) > len(m.Placements) {
		return nil // a shard was just added
	}
	isLeaving := func(one membership.Member) bool { return one.State == membership.Leaving }
	copies := min(r.peers.replicas(), len(slices.DeleteFunc(slices.Clone(m.Members), isLeaving)))
	var shards []placement.Shard
	next := m.Clone()
	for i, s := range data {
		shards = append(shards, r.describe(ctx, m, s))
		if member := r.expendable(m, &shards[i]); member != 0 {
			next.GiveUp(member, i)
			return r.write(ctx, &next, m.version)
		}
	}
	changes := placement.Plan(shards, nodes, copies)
	if len(changes) == 0 {
		return r.explainStandstill(shards, nodes, copies)
	}
	for _, c := range changes {
		if at := int(c.Shard - firstDataShard); c.Add {
			next.Keep(next.Replica(c.Node), at)
		} else {
			next.GiveUp(c.Node, at)
		}
	}
	return r.write(ctx, &next, m.version)
}

// describe describes a data shard for the planner.
func (r *reconfigurer) describe(ctx context.Context, m *members, s *shard) placement.Shard {
	one := placement.Shard{
		ID: s.id, Settled: r.isSettled(ctx, m, s), Down: r.peers.lacksMajority(m, s), Bytes: r.peers.sizeOf(s),
	}
	for _, replica := range m.Placements[s.id-firstDataShard] {
		one.Nodes = append(one.Nodes, peer.MemberOf(replica.ReplicaID))
	}
	if n := len(one.Nodes); n > r.peers.replicas() && r.mayReturn(m, one.Nodes[n-1]) {
		one.Settled = false // the leader may take the member for gone, and its copy must not replace a complete one
	}
	return one
}

// expendable returns a member that gives up its replica of a shard before another node has a copy, 0 if there is none.
// That is a member that has lost its data and is being replaced. Or it is a dead member that an operator has removed
// while the shard is down, provided that the remaining replicas can still form a majority when they return.
func (r *reconfigurer) expendable(m *members, s *placement.Shard) uint64 {
	copies := r.peers.replicas()
	canSpare := s.Down && len(s.Nodes) <= copies && len(s.Nodes)-1 > copies/2
	for _, id := range s.Nodes {
		member := m.Replica(id)
		isRemoved := member != nil && member.State == membership.Leaving && !r.peers.reaches(m, id)
		if (s.Settled || s.Down) && m.isReplaced(id) || canSpare && isRemoved {
			return id
		}
	}
	return 0
}

// explainStandstill returns the reason why the planner has no move although one is needed, or nil.
func (r *reconfigurer) explainStandstill(shards []placement.Shard, nodes []placement.Node, copies int) error {
	if ids := placement.Stranded(shards, nodes, copies); len(ids) > 0 {
		return fmt.Errorf("shards %v lack a replica, and no other node answers and has twice their size free: add a node",
			ids)
	}
	if slices.ContainsFunc(shards, func(s placement.Shard) bool { return !s.Settled && !s.Down }) {
		return nil // the next move waits for this one
	}
	for _, n := range nodes {
		keeps := func(s placement.Shard) bool { return s.Bytes > 0 && slices.Contains(s.Nodes, n.ID) }
		if n.Full && slices.ContainsFunc(shards, keeps) {
			return fmt.Errorf("the disk of node %q is full, and no other node has twice the size of one of its shards "+
				"free: add a node, or delete records", r.peers.name(n.ID))
		}
	}
	return nil
}

// nodes describes the members for the planner.
func (r *reconfigurer) nodes(m *members) (nodes []placement.Node) {
	for _, member := range m.Members {
		id := member.ReplicaID
		state, full, reachable := r.peers.diskOf(m, id)
		nodes = append(nodes, placement.Node{
			ID: id, Leaving: member.State == membership.Leaving || r.isLost(m, id),
			Usable: member.State == membership.Voting && reachable && !full,
			Full:   full, RoomBytes: r.peers.room(m, id), Tight: disk.Spare(state) == 0,
		})
	}
	return nodes
}
