package shards

import (
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/members"
	"leat/cluster/peer"
)

// correctLeaders updates the recorded leader of each local shard from the status polls of the other members. This is
// needed because raft reports no leader changes while it is blocked on the disk.
//
// This node stops acting as a leader once another member claims to lead in a later term. The caller sets abstains while
// the local disk hangs. This node then leads no shard, and learns all leaders from the polls.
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
	// Do not block: the lock's holder may be stuck waiting for the shard's store. The next call tries again.
	if !s.leaderMu.TryLock() {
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
		// A replica that is not in the raft group learns the leader from status polls instead, see hearOfLeader.
		return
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
