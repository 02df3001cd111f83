package control

import (
	"context"
	"fmt"

	"leat/cluster/membership"
	"leat/log/bus"
)

// finish updates the state of members in the list after they have joined or left all shards. When the last joining
// member has joined, it also adds the data shards that the larger cluster lacks.
func (r *reconfigurer) finish(ctx context.Context, m List) error {
	for _, shard := range r.View.DataShards() {
		if r.isChanging(ctx, m, shard) {
			return nil
		}
	}
	votes, err := r.replicas(ctx, bus.MetaShard)
	if err != nil {
		return err
	}
	next, joined, left := m.Clone(), false, false
	next.Members = nil
	for _, member := range m.Members {
		id := member.ReplicaID
		votes, there := votes[id]
		ready := votes || there && !m.VotesOnMetadata(id) && r.View.Replica(id, bus.MetaShard).CaughtUp
		switch {
		case member.State == membership.Joining && ready:
			member.State, joined = membership.Voting, true
		case member.State == membership.Leaving && !there:
			next.Removed, left = append(next.Removed, membership.Replica{ID: member.ID, ReplicaID: id}), true
			continue
		}
		next.Members = append(next.Members, member)
	}
	if !joined && !left {
		return nil
	}
	isLeaving := func(m *membership.Member) bool { return m.State == membership.Leaving }
	if joined && next.Changing(isLeaving) == nil {
		r.grow(List{List: &next, Copies: m.Copies})
	}
	return r.write(ctx, &next, m.Version)
}

// explainChange returns the reason why a member cannot finish joining or leaving, or nil if it only takes time.
func (r *reconfigurer) explainChange(m List) error {
	for _, member := range m.Members {
		if member.State == membership.Joining && !r.reaches(member.ReplicaID) {
			return fmt.Errorf("node %q was added and does not answer at %s: start it, or remove it", member.ID,
				member.RaftAddress)
		}
		for _, shard := range r.View.DataShards() {
			if member.State == membership.Leaving && r.LacksMajority(m, shard) && r.keepsData(m, member.ReplicaID, shard) {
				return fmt.Errorf("node %q cannot leave, because shard %d needs its replica to regain a majority%s",
					member.ID, shard, r.View.Unreachable())
			}
		}
	}
	return nil
}
