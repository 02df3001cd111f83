package shards

import (
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/members"
	"leat/cluster/peer"
)

// correctLeaders updates the recorded leader of each local shard from the status polls of the other members. This is
// needed because raft reports no leader changes while it is blocked on the disk.
//
// This node stops acting as a leader once another member claims to lead in a later term. If diskHangs is true, this
// node leads no shard, and learns all leaders from the polls.
func (set *Set) correctLeaders(diskHangs bool) {
	set.peers.Network.Abstain(diskHangs)
	for _, s := range set.Locals() {
		if s.correctLeader(diskHangs, set.peers.ClaimedLeader(s.ID)) {
			set.announceLeaderChange()
		}
	}
}

// correctLeader corrects the recorded leader of one shard, and reports whether it has changed; see Set.correctLeaders.
// The claim argument names another member that reports itself as the leader, if there is one.
func (s *Shard) correctLeader(diskHangs bool, claim members.Leader) bool {
	// Do not block: the lock's holder may be stuck waiting for the shard's store. The next call tries again.
	if !s.leaderMu.TryLock() {
		return false
	}
	defer s.leaderMu.Unlock()
	old, resumes := s.Leader(), s.abstains && !diskHangs
	s.abstains = diskHangs
	switch {
	case diskHangs, old.ID == s.Self && claim.Term > old.Term:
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
		// Raft knows no leader because the local replica is not in the raft group. Keep the leader that hearOfLeader has
		// learned from status polls.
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
