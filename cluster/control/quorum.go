package control

import (
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/log/bus"
)

// majority reports whether a majority of the given replicas is reachable.
func (c *Controller) majority(voters map[uint64]bool) bool {
	there := 0
	for replica := range voters {
		if c.reaches(peer.MemberOf(replica)) {
			there++
		}
	}
	return there > len(voters)/2
}

// LacksMajority reports whether a shard is down because too few of its voters are reachable.
func (c *Controller) LacksMajority(m List, shard uint64) bool {
	if !c.View.Shard(shard).Down {
		return false
	}
	voters, there := 0, 0
	for _, member := range m.Voters(shard) {
		if member == m.CopyingTo(shard) { // it may not vote yet, and the shard then needs a majority of the others
			continue
		}
		voters++
		if c.reaches(member) && !m.isReplaced(member) { // its replacement answers under the same name
			there++
		}
	}
	if m.Placements != nil && shard != bus.MetaShard {
		voters = max(voters, m.Copies) // raft still counts the replicas that were given up while the shard was down
	}
	return there <= voters/2
}

// CopyingTo returns the member that is receiving a replica of a shard in place of another member, 0 if there is none.
func (m List) CopyingTo(shard uint64) uint64 {
	all, at := m.Placements, int(shard)-int(membership.FirstDataShard)
	if at < 0 || at >= len(all) || len(all[at]) <= m.Copies {
		return 0
	}
	if last := all[at][len(all[at])-1].ReplicaID; last != peer.MemberOf(last) { // the first replicas are not copied
		return peer.MemberOf(last)
	}
	return 0
}

// isReplaced reports whether a member has lost its data, and another one with its name takes its place. Raft refuses
// the new one in a shard until the old one has left it.
func (m List) isReplaced(member uint64) bool {
	old := m.Replica(member)
	return old != nil && old.State == membership.Leaving && m.Node(old.ID) != old
}

// isGone reports whether a member does not answer and has to give up its shards.
func (c *Controller) isGone(member *membership.Member) bool {
	state := c.View.Member(member.ReplicaID)
	return !state.Reachable && (member.State == membership.Leaving || state.Lost)
}
