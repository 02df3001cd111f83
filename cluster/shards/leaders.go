package shards

import (
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/members"
	"leat/cluster/peer"
)

// correctLeaders corrects the leaders that raft has reported, using the polls of the other members. This is needed
// because raft reports no changes while it waits for the disk. This node stops acting as a leader once another member
// claims a later term. If abstains is true, as it is while the disk hangs, this node leads no shard and learns all
// leaders from the polls.
func (set *Set) correctLeaders(abstains bool) {
	set.peers.Network.Abstain(abstains)
	for _, s := range set.Locals() {
		if s.correctLeader(abstains, set.peers.ClaimedLeader(s.ID)) {
			set.announceLeaderChange()
		}
	}
}

// correctLeader corrects the recorded leader of one shard, see Set.correctLeaders. claim is the other member that
// claims to lead the shard, if any. It reports whether the recorded leader has changed.
func (s *Shard) correctLeader(abstains bool, claim members.Leader) bool {
	if !s.leaderMu.TryLock() { // the lock's holder may be waiting for the store; the next call tries again
		return false
	}
	defer s.leaderMu.Unlock()
	old, resumes := s.Leader(), s.abstains && !abstains
	s.abstains = abstains
	switch {
	case abstains, old.ID == s.Self && claim.Term > old.Term:
		return s.changeLeader(claim.Member, max(claim.Term, old.Term))
	case resumes && s.reported.Term >= old.Term:
		return s.changeLeader(s.reported.Member, s.reported.Term)
	}
	return false
}

// LeaderUpdated records the leader that raft reports for a shard. It implements raftio.IRaftEventListener.
func (set *Set) LeaderUpdated(info raftio.LeaderInfo) {
	s := set.Find(info.ShardID)
	if s == nil || s.ReplicaID != info.ReplicaID {
		return
	}
	if info.LeaderID == 0 && s.Reader.IsLacking() && !s.Leads() {
		return // a replica outside the raft group learns the leader from polls instead, see hearOfLeader
	}
	if s.setLeader(peer.MemberOf(info.LeaderID), info.Term) {
		set.announceLeaderChange()
	}
}

// announceLeaderChange wakes the callers of LeadersChanged.
func (set *Set) announceLeaderChange() { close(*set.leaderChange.Swap(new(make(chan struct{})))) }

// LeadersChanged returns a channel that is closed at the next change of a shard's leader.
func (set *Set) LeadersChanged() <-chan struct{} { return *set.leaderChange.Load() }

// HearOfLeaders implements members.LocalShards.
func (set *Set) HearOfLeaders(member uint64, status *members.Status) {
	for _, s := range set.All() {
		var leader members.Leader
		if status != nil {
			leader = status.Follows[s.ID]
			if term, leads := status.Leads[s.ID]; leads {
				leader = members.Leader{Member: member, Term: term}
			}
		}
		s.hearOfLeader(member, leader.Member, leader.Term)
	}
}
