package control

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"leat/cluster/membership"
	"leat/cluster/placement"
	"leat/internal/fault"
	"leat/internal/links"
	"leat/internal/tick"
	"leat/log/bus"
)

const (
	// rebalanceEvery is the interval at which a node checks whether it is the preferred leader of its shards.
	rebalanceEvery = 500 * time.Millisecond
	// transferPause is the minimum time between two transfers of a shard's leadership.
	transferPause = 10 * time.Second
	// urgentPause replaces it while a link of the leader is down. Raft has given up a failed transfer by then.
	urgentPause = 2 * time.Second
)

// Rebalance transfers the leadership of shards from this node to their preferred leaders, until ctx ends.
func (c *Controller) Rebalance(ctx context.Context) {
	moved := make(map[uint64]time.Time)
	for range tick.Every(ctx, rebalanceEvery) {
		for _, shard := range c.shards() {
			since := time.Since(moved[shard])
			if since >= urgentPause && c.avoidLink(ctx, shard) || since >= transferPause && c.rebalance(ctx, shard) {
				moved[shard] = time.Now()
			}
		}
	}
}

// avoidLink starts to transfer the leadership of a shard from this node if one of its links is down and another voter
// is better connected, and reports whether it did. It does so even if the leader is pinned, and before this node is
// ready: the two ends of a link may each wait for a shard that the other one leads.
func (c *Controller) avoidLink(ctx context.Context, shard uint64) bool {
	if !c.leads(shard) || c.linksOf(c.Self).down == 0 {
		return false
	}
	able, _ := c.Candidates(c.View.List(), shard)
	isBetter := func(to uint64) bool {
		return c.linksOf(to).compare(c.linksOf(c.Self)) < 0 && c.View.Replica(to, shard).CaughtUp
	}
	for _, to := range slices.Insert(able, 0, c.Preferred(shard)) {
		if isBetter(to) && c.View.Poll(ctx, to) && isBetter(to) {
			c.Logger.Warn("a link is broken: another node is to lead a shard", "shard", shard, "node", c.name(to))
			c.Transfer(shard, to)
			return true
		}
	}
	return false
}

// linkFaults counts the broken links of a member, and those of them that are down now.
type linkFaults struct{ broken, down int }

// compare orders members from the best connected to the worst.
func (f linkFaults) compare(other linkFaults) int {
	return cmp.Or(f.down-other.down, f.broken-other.broken)
}

func (c *Controller) linksOf(member uint64) (f linkFaults) {
	f.broken, f.down = links.Count(c.View.BrokenLinks(), c.name(member))
	return f
}

// bestConnected returns the members with the fewest broken links. Every node needs the leader of every shard, also one
// without a replica, so all links count.
func (c *Controller) bestConnected(members []uint64) (best []uint64) {
	var fewest linkFaults
	for _, id := range members {
		switch faults := c.linksOf(id); {
		case len(best) == 0 || faults.compare(fewest) < 0:
			best, fewest = []uint64{id}, faults
		case faults == fewest:
			best = append(best, id)
		}
	}
	return best
}

// rebalance starts to transfer the leadership of a shard from this node if another one is preferred, and reports
// whether it did.
func (c *Controller) rebalance(ctx context.Context, shard uint64) bool {
	s := c.View.Shard(shard)
	if !c.View.Ready() || s.Leader != c.Self {
		return false
	}
	full, damaged := c.View.Member(c.Self).Full, c.View.Replica(c.Self, shard).Damaged
	if s.Pinned && !full && !damaged {
		return false
	}
	// Ask the node first: if its disk has become full since the last poll, it would only transfer the leadership back.
	to := c.Preferred(shard)
	if to == c.Self || !c.View.Poll(ctx, to) || c.Preferred(shard) != to || !c.View.Replica(to, shard).CaughtUp {
		return false
	}
	if full {
		c.Logger.Warn("the disk is almost full: another node is to lead a shard", "shard", shard, "node", c.name(to))
	}
	if damaged {
		c.Logger.Warn("records are damaged here: another node is to lead the shard", "shard", shard, "node", c.name(to))
	}
	c.Transfer(shard, to)
	return true
}

// Preferred returns the member that should lead a shard. It is one of the Candidates, chosen so that each of them leads
// as many shards as the others. If there are no candidates, it is this node, so that nothing moves.
func (c *Controller) Preferred(shard uint64) uint64 {
	return cmp.Or(c.chooseLeader(c.View.List(), shard, c.Candidates), c.Self) // although this node may be leaving
}

// UsualLeader returns the member that leads a shard while all members are healthy and have finished joining. Any other
// leader is a stand-in, and hands the shard over as soon as it can. The result is 0 if the shard has no voter.
func (c *Controller) UsualLeader(shard uint64) uint64 {
	if s := c.View.Shard(shard); s.Pinned {
		return s.Leader
	}
	return c.chooseLeader(c.View.List().afterJoins(), shard, healthyCandidates)
}

// afterJoins returns the list as it will be when the joining members have become voters.
func (m List) afterJoins() List {
	next := m.Clone()
	for i := range next.Members {
		if next.Members[i].State == membership.Joining {
			next.Members[i].State = membership.Voting
		}
	}
	m.List = &next
	return m
}

// healthyCandidates returns what Controller.Candidates returns while all members are healthy.
func healthyCandidates(m List, shard uint64) (able, equal []uint64) {
	voters := m.VotersByPriority(shard)
	for _, member := range voters {
		if member.Priority == voters[0].Priority {
			equal = append(equal, member.ReplicaID)
		}
	}
	return slices.Clone(equal), equal
}

// chooseLeader returns the leader of a shard among its candidates, or 0 if there are none.
func (c *Controller) chooseLeader(m List, shard uint64, candidatesOf func(List, uint64) (able, equal []uint64)) uint64 {
	if m.Placements != nil && shard != bus.MetaShard {
		var candidates [][]uint64
		for i, id := range c.View.DataShards() {
			able, _ := candidatesOf(m, id)
			slices.SortFunc(able, func(a, b uint64) int { return m.Rank(a, i) - m.Rank(b, i) })
			candidates = append(candidates, able)
		}
		return placement.Leaders(candidates)[shard-membership.FirstDataShard]
	}
	able, all := candidatesOf(m, shard)
	if len(able) == 0 {
		return 0
	}
	// Round-robin, so that the other shards do not move while one of the nodes cannot be the leader. The first node
	// differs between the metadata shard and the first data shard.
	for i := int(shard - bus.MetaShard); ; i++ {
		if member := all[i%len(all)]; slices.Contains(able, member) {
			return member
		}
	}
}

// Candidates returns the preferred leaders of a shard. able has the healthy voters with the fewest broken links and,
// among them, the highest priority. equal has all voters with that priority, whether or not they can lead.
func (c *Controller) Candidates(m List, shard uint64) (able, equal []uint64) {
	voters := m.VotersByPriority(shard)
	var healthy []uint64
	for _, member := range voters {
		id := member.ReplicaID
		if state := c.View.Member(id); state.Reachable && !state.Full && !c.View.Replica(id, shard).Damaged {
			healthy = append(healthy, id)
		}
	}
	best, priority := c.bestConnected(healthy), 0
	for _, member := range voters {
		id := member.ReplicaID
		can := slices.Contains(best, id)
		if can && len(able) == 0 {
			priority = member.Priority
			equal = slices.DeleteFunc(equal, func(id uint64) bool { return m.Replica(id).Priority != priority })
		}
		if len(able) > 0 && member.Priority != priority {
			break
		}
		equal = append(equal, id)
		if can {
			able = append(able, id)
		}
	}
	return able, equal
}

// CheckLeader returns an error if another member cannot become the leader of a shard.
func (c *Controller) CheckLeader(shard, member uint64) error {
	if !c.View.Replica(member, shard).CaughtUp || !c.View.List().mayLead(member, shard) {
		return fault.New(fault.Unavailable, "not_ready",
			"node %q is not reachable, or is too far behind to lead shard %d", c.name(member), shard)
	}
	if c.View.Member(member).Full && !c.View.Member(c.Self).Full {
		return fault.New(fault.Unavailable, "not_ready",
			"the disk of node %q is almost full: it would refuse writes to shard %d", c.name(member), shard)
	}
	return nil
}

// mayLead reports whether a member votes in a shard and is neither joining nor leaving.
func (m List) mayLead(member, shard uint64) bool {
	one := m.Replica(member)
	return one != nil && one.State == membership.Voting && m.Votes(member, shard)
}

// Transfer starts to transfer the leadership of a shard from this node to another member. It does not wait.
func (c *Controller) Transfer(shard, to uint64) {
	replica, keeps := c.View.List().ReplicaIn(to, shard)
	if !keeps {
		return // the member list has changed meanwhile
	}
	if err := c.Raft.Transfer(shard, replica); err != nil {
		c.Logger.Warn("the leader of a shard could not be moved", "shard", shard, "to", c.name(to), "error", err)
	}
}

// StepDown starts to transfer the leadership of a shard to the best connected voter that has applied the most entries.
// It returns false if none is reachable. Ties are broken at random, so that one node does not get all shards.
func (c *Controller) StepDown(shard uint64) bool {
	var open []uint64
	m := c.View.List()
	for _, i := range rand.Perm(len(m.Members)) {
		id := m.Members[i].ReplicaID
		if id != c.Self && m.mayLead(id, shard) && c.View.Replica(id, shard).Open {
			open = append(open, id)
		}
	}
	var to, most uint64
	for _, id := range c.bestConnected(open) {
		if r := c.View.Replica(id, shard); to == 0 || r.Applied > most {
			to, most = id, r.Applied
		}
	}
	if to != 0 {
		c.Transfer(shard, to)
	}
	return to != 0
}
