package cluster

import (
	"leat/cluster/batch"
	"leat/cluster/members"
)

// updateRoundTrips tells the replicas of this node how long their raft requests spend in the network.
func (s *shards) updateRoundTrips() {
	m := s.peers.Members()
	distant := false
	for _, local := range s.here() {
		commit := members.MajorityRoundTrip(m.OthersIn(local.id))
		confirm := commit
		// A follower asks the leader, which asks a majority. This node's own majority stands in for the leader's.
		if leader := m.Others[local.Leader().id]; leader != nil && leader.RoundTrip() >= batch.MinRoundTrip {
			confirm += leader.RoundTrip()
		}
		local.coalescer.SetRoundTrip(commit)
		local.reads.SetRoundTrip(confirm)
		distant = distant || commit >= batch.MinRoundTrip
	}
	s.distant.Store(distant)
	s.near.Store(m.AllNear())
}

// isDistant reports whether a raft commit of some local replica takes at least batch.MinRoundTrip in the network.
func (s *shards) isDistant() bool { return s.distant.Load() }
