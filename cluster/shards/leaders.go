package shards

import (
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/members"
	"leat/cluster/peer"
)

// correctLeaders corrects the leaders that raft has reported, because raft reports no changes while it waits for the
// disk. This node stops acting as a leader once another member claims a later term. If abstains is true, this node
// leads no shard, and takes the leaders from the polls.
func (set *Set) correctLeaders(abstains bool) {
	set.peers.Network.Abstain(abstains)
	for _, s := range set.Locals() {
		if s.correctLeader(abstains, set.peers.ClaimedLeader(s.ID)) {
			set.announceLeaderChange()
		}
	}
}

// correctLeader is Set.correctLeaders for one shard. It reports whether the leader has changed.
func (s *Shard) correctLeader(abstains bool, claim members.Leader) bool {
	if !s.leaderMu.TryLock() { // its holder may be waiting for the store; the next round tries again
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
		return // raft does not tell a replica outside the group who leads, see hearOfLeader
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
