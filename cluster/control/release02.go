package control

import "context"

// isSettledInRaft reports whether the replicas of a shard are those of the list, by asking raft. It is for shards whose
// leader runs release 0.2, which does not report that in its status. This node needs a replica of the shard to ask.
func (r *reconfigurer) isSettledInRaft(ctx context.Context, m List, shard uint64) bool {
	if r.View.Shard(shard).Own == 0 {
		return false
	}
	votes, err := r.replicas(ctx, shard)
	r.Obstacles.Report("check the replicas", shard, err)
	wanted := m.wanted(shard)
	for replica := range wanted {
		if !votes[replica] {
			return false
		}
	}
	return err == nil && len(votes) == len(wanted)
}
