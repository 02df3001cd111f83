package cluster

// overrule corrects the leaders that raft has reported, because raft reports nothing while it waits for the disk. This
// node stops leading a shard once another member claims a later term. While abstains is true it leads none, and takes
// the leaders from the polls.
func (l *Leaders) overrule(abstains bool) {
	l.peers.network.Abstain(abstains)
	for _, s := range l.shards.here() {
		if s.overrule(abstains, l.peers.claimedLeader(s.id)) {
			l.announceMove()
		}
	}
}

// claimedLeader returns the other member that claims to lead a shard in the latest term, or the zero Leader.
func (p *peers) claimedLeader(shard uint64) (claim Leader) {
	for _, other := range p.members().everyOther {
		if status := other.status.Load(); status != nil && status.Leads[shard] > claim.Term {
			claim = Leader{other.ReplicaID, status.Leads[shard]}
		}
	}
	return claim
}

// overrule is Leaders.overrule for one shard. It reports whether the leader has changed.
func (s *shard) overrule(abstains bool, claim Leader) bool {
	if !s.leading.TryLock() { // its holder may be waiting for the store; the next round tries again
		return false
	}
	defer s.leading.Unlock()
	old, resumes := s.leader.Load(), s.abstains && !abstains
	s.abstains = abstains
	switch {
	case abstains, old.id == s.self && claim.Term > old.term:
		return s.changeLeader(claim.Member, max(claim.Term, old.term))
	case resumes && s.reported.Term >= old.term:
		return s.changeLeader(s.reported.Member, s.reported.Term)
	}
	return false
}
