package shards

import "testing"

// TestPinnedLeadership: a pin survives a late report of the previous leader. It ends when another node is elected in a
// later term.
func TestPinnedLeadership(t *testing.T) {
	t.Parallel()
	s := &Shard{Self: 3}
	s.leader.Store(&Leadership{Changed: make(chan struct{})})
	s.pinned.Store(7)
	s.setLeader(1, 7)
	if !s.IsPinned() {
		t.Error("the leader at the time of the choice ends it")
	}
	s.setLeader(2, 8)
	if s.IsPinned() {
		t.Error("the choice outlasts the election of another node")
	}
}
