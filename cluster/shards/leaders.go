package shards

import (
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/members"
	"leat/cluster/peer"
)

// overrule corrects the leaders that raft has reported, because raft reports nothing while it waits for the disk. This
// node stops leading a shard once another member claims a later term. While abstains is true it leads none, and takes
// the leaders from the polls.
func (all *Set) overrule(abstains bool) {
	all.peers.Network.Abstain(abstains)
	for _, s := range all.Here() {
		if s.overrule(abstains, all.peers.ClaimedLeader(s.Id)) {
			all.announceMove()
		}
	}
}

// overrule is shards.overrule for one shard. It reports whether the leader has changed.
func (s *Shard) overrule(abstains bool, claim members.Leader) bool {
	if !s.leading.TryLock() { // its holder may be waiting for the store; the next round tries again
		return false
	}
	defer s.leading.Unlock()
	old, resumes := s.Leader(), s.abstains && !abstains
	s.abstains = abstains
	switch {
	case abstains, old.Id == s.Self && claim.Term > old.Term:
		return s.changeLeader(claim.Member, max(claim.Term, old.Term))
	case resumes && s.reported.Term >= old.Term:
		return s.changeLeader(s.reported.Member, s.reported.Term)
	}
	return false
}

// LeaderUpdated records the leader of a shard.
func (all *Set) LeaderUpdated(info raftio.LeaderInfo) {
	s := all.Find(info.ShardID)
	if s == nil || s.Replica != info.ReplicaID {
		return
	}
	if info.LeaderID == 0 && s.Contents.IsLacking() && !s.Leads() {
		return // a replica outside the group is not told who leads it, see hearOfLeader
	}
	if s.setLeader(peer.MemberOf(info.LeaderID), info.Term) {
		all.announceMove()
	}
}

// announceMove wakes the callers of LeadersChanged.
func (all *Set) announceMove() { close(*all.moved.Swap(new(make(chan struct{})))) }

// LeadersChanged returns a channel that is closed at the next change of a shard's leader.
func (all *Set) LeadersChanged() <-chan struct{} { return *all.moved.Load() }

// HearOfLeaders implements LocalShards.
func (all *Set) HearOfLeaders(member uint64, status *members.Status) {
	for _, s := range all.All() {
		var leader members.Leader
		if status != nil {
			leader = status.Follows[s.Id]
			if term, leads := status.Leads[s.Id]; leads {
				leader = members.Leader{Member: member, Term: term}
			}
		}
		s.hearOfLeader(member, leader.Member, leader.Term)
	}
}
