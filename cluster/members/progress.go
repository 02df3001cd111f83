package members

import "math"

// ClaimedLeader returns the other member that claims to lead a shard, or the zero Leader. If several do, the highest
// term wins.
func (p *Peers) ClaimedLeader(shard uint64) (claim Leader) {
	for _, other := range p.Members().OtherList {
		if status := other.Status(); status != nil && status.Leads[shard] > claim.Term {
			claim = Leader{Member: other.ReplicaID, Term: status.Leads[shard]}
		}
	}
	return claim
}

// MostCurrent returns the reachable member whose replica of a shard has applied the most entries. It returns 0 if no
// reachable member has applied at least the given raft index.
func (p *Peers) MostCurrent(shard, index uint64) (member uint64) {
	most := max(index, 1) - 1
	for _, other := range p.Members().OthersIn(shard) {
		if status := other.Status(); status != nil && status.Applied[shard] > most {
			member, most = other.ReplicaID, status.Applied[shard]
		}
	}
	return member
}

// HasSettled reports whether a shard's raft membership is up to date with the given version of the member list, or a
// later one. It relies on reports from other nodes, sent while they lead the shard.
func (p *Peers) HasSettled(shard, version uint64) bool {
	for _, other := range p.Members().Others {
		if status := other.Status(); status != nil && status.Settled[shard] >= version {
			return true
		}
	}
	return false
}

// HasCaughtUp reports whether the given status shows that a member's replica of a shard has caught up. The replica must
// have been at most maxLag raft entries behind this node's replica when the status arrived.
func (m *View) HasCaughtUp(member, shard uint64, status *Status) bool {
	applied, keeps := status.Applied[shard]
	wanted, _ := m.ReplicaIn(member, shard)
	keeps = keeps && status.Numbers[shard] == wanted // the status may be that of an earlier, removed replica
	return keeps && applied+maxLag >= status.localApplied[shard]
}

// Lags returns, for each reachable replica of a shard, how many entries it is behind the most advanced one. isLocal
// says whether this node has a replica.
//
// The members reported their applied indexes at different times, so the indexes cannot be compared directly. Instead,
// each is measured against the index that this node had applied when the report arrived. If this node has no replica,
// it uses the lags that the shard's leader has reported, if any.
func (p *Peers) Lags(m *View, shard, leader uint64, isLocal bool) map[uint64]int64 {
	ahead, most := make(map[uint64]int64), int64(math.MinInt64)
	if m.Keeps(p.Identity.ReplicaID, shard) {
		ahead[p.Identity.ReplicaID], most = 0, 0
	}
	for _, other := range m.OthersIn(shard) {
		if status := other.Status(); status != nil {
			ahead[other.ReplicaID] = int64(status.Applied[shard]) - int64(status.localApplied[shard])
			most = max(most, ahead[other.ReplicaID])
		}
	}
	var told map[uint64]int64
	if status := p.Status(leader); status != nil && !isLocal {
		told = status.Led[shard].Lag
	}
	lags := make(map[uint64]int64, len(ahead))
	for member := range ahead {
		lag, known := told[member]
		if !known {
			lag = most - ahead[member]
		}
		lags[member] = lag
	}
	return lags
}
