package shards

import (
	"leat/cluster/batch"
	"leat/cluster/members"
)

// UpdateRoundTrips passes the measured network round-trip times to the proposal and read batchers of each local
// replica.
func (set *Set) UpdateRoundTrips() {
	m := set.peers.Members()
	distant := false
	for _, local := range set.Locals() {
		commit := members.MajorityRoundTrip(m.OthersIn(local.ID))
		confirm := commit
		// A follower's ReadIndex request takes two round trips: to the leader, and from the leader to a majority.
		// Estimate the second by this node's own round trip to a majority.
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
