package cluster

import "leat/cluster/batch"

// updateRoundTrips tells the replicas of this node how long their raft requests spend in the network.
func (s *shards) updateRoundTrips() {
	m := s.peers.members()
	distant := false
	for _, local := range s.here() {
		commit := majorityRoundTrip(m.othersIn(local.id))
		confirm := commit
		// A follower asks the leader, which asks a majority. This node's own majority stands in for the leader's.
		if leader := m.others[local.Leader().id]; leader != nil && leader.RoundTrip() >= batch.MinRoundTrip {
			confirm += leader.RoundTrip()
		}
		local.coalescer.SetRoundTrip(commit)
		local.reads.SetRoundTrip(confirm)
		distant = distant || commit >= batch.MinRoundTrip
	}
	s.distant.Store(distant)
	s.near.Store(m.allNear())
}

// isDistant reports whether a raft commit of some local replica takes at least batch.MinRoundTrip in the network.
func (s *shards) isDistant() bool { return s.distant.Load() }
