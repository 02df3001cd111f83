package cluster

import (
	"math"
	"slices"

	"leat/cluster/membership"
	"leat/log/bus"
)

// report returns the members as this node sees them, sorted by replica ID. It omits a member that is being replaced by
// a new one with the same name.
func (p *peers) report() []bus.Member {
	now := p.members()
	var all []bus.Member
	for _, m := range now.Members {
		if now.Node(m.ID).ReplicaID == m.ReplicaID {
			all = append(all, p.describe(&m))
		}
	}
	for _, s := range p.shards.all() {
		lags := p.lags(now, s)
		for i := range all {
			if lag, known := lags[all[i].ReplicaID]; known && all[i].Reachable {
				all[i].Lag[s.id] = lag
			}
		}
	}
	return all
}

func (p *peers) describe(m *membership.Member) bus.Member {
	out := bus.Member{
		ReplicaID: m.ReplicaID, ID: m.ID, URL: p.url(m.ReplicaID),
		RaftAddress: m.RaftAddress, Priority: m.Priority, State: m.State, Lag: make(map[uint64]int64),
	}
	_, out.Full, _ = p.diskOf(p.members(), m.ReplicaID)
	other := p.members().others[m.ReplicaID]
	if other == nil {
		out.Reachable, out.Disk, out.Services, out.Obstacles = true, p.disk.State(), p.config.Services, p.obstacles.List()
		out.Unserved = p.health.unserved()
		return out
	}
	out.Diverged, out.Unserved = other.divergedShards(), p.unservedBy(other)
	if status := other.status.Load(); status != nil {
		out.Reachable, out.Disk, out.Obstacles = true, status.Disk, status.Obstacles
	}
	if services := other.services.Load(); services != nil {
		out.Services = *services
	}
	return out
}

// lags returns how many entries each reachable replica of a shard lacks, compared with the most advanced one.
//
// The members reported their raft indexes at different times, so each index is compared with the one that this node had
// at that time. A node without a replica cannot do that, and uses the figures of the leader where it has them.
func (p *peers) lags(m *members, s *shard) map[uint64]int64 {
	ahead, most := make(map[uint64]int64), int64(math.MinInt64)
	if m.Keeps(s.self, s.id) {
		ahead[s.self], most = 0, 0
	}
	for _, other := range m.othersIn(s.id) {
		if status := other.status.Load(); status != nil {
			ahead[other.ReplicaID] = int64(status.Applied[s.id]) - int64(status.own[s.id])
			most = max(most, ahead[other.ReplicaID])
		}
	}
	var told map[uint64]int64
	if status := p.leaderStatus(s); status != nil && !s.isHere() {
		told = status.Led[s.id].Lag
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

// divergedShards returns the shards in which the node's state differed from that of the majority.
func (p *remote) divergedShards() (shards []uint64) {
	p.diverged.Range(func(shard, _ any) bool {
		shards = append(shards, shard.(uint64))
		return true
	})
	slices.Sort(shards)
	return shards
}
