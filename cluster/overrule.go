package cluster

import (
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/members"
	"leat/cluster/peer"
)

// overrule corrects the leaders that raft has reported, because raft reports nothing while it waits for the disk. This
// node stops leading a shard once another member claims a later term. While abstains is true it leads none, and takes
// the leaders from the polls.
func (all *shards) overrule(abstains bool) {
	all.peers.Network.Abstain(abstains)
	for _, s := range all.here() {
		if s.overrule(abstains, all.peers.ClaimedLeader(s.id)) {
			all.announceMove()
		}
	}
}

// overrule is shards.overrule for one shard. It reports whether the leader has changed.
func (s *shard) overrule(abstains bool, claim members.Leader) bool {
	if !s.leading.TryLock() { // its holder may be waiting for the store; the next round tries again
		return false
	}
	defer s.leading.Unlock()
	old, resumes := s.Leader(), s.abstains && !abstains
	s.abstains = abstains
	switch {
	case abstains, old.id == s.self && claim.Term > old.term:
		return s.changeLeader(claim.Member, max(claim.Term, old.term))
	case resumes && s.reported.Term >= old.term:
		return s.changeLeader(s.reported.Member, s.reported.Term)
	}
	return false
}

// LeaderUpdated records the leader of a shard.
func (all *shards) LeaderUpdated(info raftio.LeaderInfo) {
	s := all.find(info.ShardID)
	if s == nil || s.replica != info.ReplicaID {
		return
	}
	if info.LeaderID == 0 && s.contents.IsLacking() && !s.leads() {
		return // a replica outside the group is not told who leads it, see hearOfLeader
	}
	if s.setLeader(peer.MemberOf(info.LeaderID), info.Term) {
		all.announceMove()
	}
}

// announceMove wakes the callers of LeadersChanged.
func (all *shards) announceMove() { close(*all.moved.Swap(new(make(chan struct{})))) }

// leadersChanged returns a channel that is closed at the next change of a shard's leader.
func (all *shards) leadersChanged() <-chan struct{} { return *all.moved.Load() }

// HearOfLeaders implements LocalShards.
func (all *shards) HearOfLeaders(member uint64, status *members.Status) {
	for _, s := range all.all() {
		var leader members.Leader
		if status != nil {
			leader = status.Follows[s.id]
			if term, leads := status.Leads[s.id]; leads {
				leader = members.Leader{Member: member, Term: term}
			}
		}
		s.hearOfLeader(member, leader.Member, leader.Term)
	}
}
