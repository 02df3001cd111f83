package shards

import (
	"leat/cluster/batch"
	"leat/cluster/members"
)

// UpdateRoundTrips tells the replicas of this node how long their raft requests spend in the network.
func (s *Set) UpdateRoundTrips() {
	m := s.peers.Members()
	distant := false
	for _, local := range s.Here() {
		commit := members.MajorityRoundTrip(m.OthersIn(local.Id))
		confirm := commit
		// A follower asks the leader, which asks a majority. This node's own majority stands in for the leader's.
		if leader := m.Others[local.Leader().Id]; leader != nil && leader.RoundTrip() >= batch.MinRoundTrip {
			confirm += leader.RoundTrip()
		}
		local.Coalescer.SetRoundTrip(commit)
		local.Reads.SetRoundTrip(confirm)
		distant = distant || commit >= batch.MinRoundTrip
	}
	s.distant.Store(distant)
	s.near.Store(m.AllNear())
}

// IsDistant reports whether a raft commit of some local replica takes at least batch.MinRoundTrip in the network.
func (s *Set) IsDistant() bool { return s.distant.Load() }
