package control

import (
	"context"
	"fmt"
	"slices"

	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/placement"
)

// distribute changes which members keep the data shards, as placement.Plan decides. While a new shard is being filled,
// it only does so if a node is leaving or full. If a necessary change is impossible, the error says why.
func (r *reconfigurer) distribute(ctx context.Context, m List) error {
	nodes := r.nodes(m)
	if filling := r.Filling(); filling != 0 && !r.View.Shard(filling).Down &&
		!slices.ContainsFunc(nodes, func(n placement.Node) bool { return n.Leaving || n.Full }) {
		return nil
	}
	data := r.View.DataShards()
	if len(data) > len(m.Placements) {
		return nil // a shard was just added
	}
	isLeaving := func(one membership.Member) bool { return one.State == membership.Leaving }
	copies := min(m.Copies, len(slices.DeleteFunc(slices.Clone(m.Members), isLeaving)))
	var shards []placement.Shard
	next := m.Clone()
	for i, shard := range data {
		shards = append(shards, r.describe(ctx, m, shard))
		if member := r.expendable(m, &shards[i]); member != 0 {
			next.GiveUp(member, i)
			return r.write(ctx, &next, m.Version)
		}
	}
	changes := placement.Plan(shards, nodes, copies)
	if len(changes) == 0 {
		return r.explainStandstill(shards, nodes, copies)
	}
	for _, c := range changes {
		at := int(c.Shard - membership.FirstDataShard)
		if c.Add {
			next.Keep(next.Replica(c.Node), at)
		} else {
			next.GiveUp(c.Node, at)
		}
	}
	return r.write(ctx, &next, m.Version)
}

// describe describes a data shard for the planner.
func (r *reconfigurer) describe(ctx context.Context, m List, shard uint64) placement.Shard {
	one := placement.Shard{
		ID: shard, Settled: r.isSettled(ctx, m, shard), Down: r.LacksMajority(m, shard), Bytes: r.View.SizeBytes(shard),
	}
	for _, replica := range m.Placements[shard-membership.FirstDataShard] {
		one.Nodes = append(one.Nodes, peer.MemberOf(replica.ReplicaID))
	}
	if n := len(one.Nodes); n > m.Copies && r.mayReturn(m, one.Nodes[n-1]) {
		one.Settled = false // the leader may count the member as gone, but its partial copy must not replace a full one
	}
	return one
}

// mayReturn reports whether a member does not answer but keeps its shards.
func (r *reconfigurer) mayReturn(m List, id uint64) bool {
	member := m.Replica(id)
	return member != nil && !r.reaches(id) && !r.isGone(member)
}

// expendable returns a member that gives up its replica of a shard before another node has a copy, 0 if there is none.
// There are two such cases:
//
//   - The member has lost its data and is being replaced.
//   - The member is dead, and an operator has removed it while the shard is down. The remaining replicas must still be
//     able to form a majority when they return.
func (r *reconfigurer) expendable(m List, s *placement.Shard) uint64 {
	copies := m.Copies
	canSpare := s.Down && len(s.Nodes) <= copies && len(s.Nodes)-1 > copies/2
	for _, id := range s.Nodes {
		member := m.Replica(id)
		isRemoved := member != nil && member.State == membership.Leaving && !r.reaches(id)
		if (s.Settled || s.Down) && m.isReplaced(id) || canSpare && isRemoved {
			return id
		}
	}
	return 0
}

// explainStandstill returns the reason why the planner has no move although one is needed, or nil.
func (r *reconfigurer) explainStandstill(shards []placement.Shard, nodes []placement.Node, copies int) error {
	if ids := placement.Stranded(shards, nodes, copies); len(ids) > 0 {
		return fmt.Errorf("shards %v lack a replica, and no other reachable node has twice their size in free disk "+
			"space: add a node", ids)
	}
	if slices.ContainsFunc(shards, func(s placement.Shard) bool { return !s.Settled && !s.Down }) {
		return nil // the next move waits for this one
	}
	for _, n := range nodes {
		keeps := func(s placement.Shard) bool { return s.Bytes > 0 && slices.Contains(s.Nodes, n.ID) }
		if n.Full && slices.ContainsFunc(shards, keeps) {
			return fmt.Errorf("the disk of node %q is full, and no other node has enough free space for one of its shards "+
				"(twice the shard's size): add a node, or delete records", r.name(n.ID))
		}
	}
	return nil
}

// nodes describes the members for the planner.
func (r *reconfigurer) nodes(m List) (nodes []placement.Node) {
	for _, member := range m.Members {
		id := member.ReplicaID
		state := r.View.Member(id)
		nodes = append(nodes, placement.Node{
			ID: id, Leaving: member.State == membership.Leaving || state.Lost,
			Usable: member.State == membership.Voting && state.Reachable && !state.Full,
			Full:   state.Full, RoomBytes: state.RoomBytes, Tight: state.Tight,
		})
	}
	return nodes
}
