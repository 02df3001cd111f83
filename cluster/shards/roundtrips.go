package shards

import (
	"leat/cluster/batch"
	"leat/cluster/members"
)

// UpdateRoundTrips tells the replicas of this node how long their raft requests spend in the network.
func (set *Set) UpdateRoundTrips() {
	m := set.peers.Members()
	distant := false
	for _, local := range set.Locals() {
		commit := members.MajorityRoundTrip(m.OthersIn(local.ID))
		confirm := commit
		// A follower's read goes to the leader, which asks a majority. Use this node's round trip to a majority as an
		// estimate of the leader's.
		if leader := m.Others[local.Leader().ID]; leader != nil && leader.RoundTrip() >= batch.MinRoundTrip {
			confirm += leader.RoundTrip()
		}
		local.Coalescer.SetRoundTrip(commit)
		local.ReadGate.SetRoundTrip(confirm)
		distant = distant || commit >= batch.MinRoundTrip
	}
	set.distant.Store(distant)
	set.near.Store(m.AllNear())
}

// IsDistant reports whether, for some local replica, the network round trip to a majority takes at least
// batch.MinRoundTrip.
func (set *Set) IsDistant() bool { return set.distant.Load() }
