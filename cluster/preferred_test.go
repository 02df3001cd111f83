package cluster

import (
	"slices"
	"testing"

	"leat/cluster/disk"
	"leat/cluster/membership"
	"leat/log/bus"
)

// TestPreferredLeaders: the nodes with the highest priority that are reachable and have disk space take turns as
// leaders. Another one stands in for a node that cannot lead for a while, and the shards of the others do not move.
func TestPreferredLeaders(t *testing.T) {
	t.Parallel()
	const self = 1
	r := &members{others: make(map[uint64]*remote)}
	for i, priority := range []int{2, 2, 1, 2} {
		s := membership.Member{ID: string(rune('a' + i)), ReplicaID: uint64(i + 1), Priority: priority, State: membership.Voting}
		r.Members = append(r.Members, s)
		if s.ReplicaID != self {
			r.others[s.ReplicaID] = new(remote)
		}
	}
	l := &Leaders{peers: &peers{identity: &membership.Identity{ReplicaID: self}, disk: new(disk.Space)}, shards: newShards()}
	l.peers.current.Store(r)
	set := func(replica uint64, stand *Status) {
		if replica == self {
			free := int64(1 << 30)
			if stand.Short {
				free = 0
			}
			l.peers.disk.Set(free, 1<<30)
			return
		}
		r.others[replica].status.Store(stand)
	}
	turns := func() (all []uint64) {
		for i := range 9 {
			all = append(all, l.preferred(bus.MetaShard+uint64(i)))
		}
		return all
	}
	all := []uint64{1, 2, 3, 4}
	for _, replica := range all {
		set(replica, &Status{})
	}
	usual := turns()
	if want := []uint64{1, 2, 4, 1, 2, 4, 1, 2, 4}; !slices.Equal(usual, want) {
		t.Fatalf("%v, not %v", usual, want)
	}
	check := func(out uint64, why *Status) {
		t.Helper()
		set(out, why)
		for i, replica := range turns() {
			if replica == out || replica == 3 || usual[i] != out && replica != usual[i] {
				t.Errorf("without %d shard %d goes from %d to %d", out, i, usual[i], replica)
			}
		}
		set(out, &Status{})
	}
	for _, out := range []uint64{2, 4} {
		check(out, nil)
	}
	for _, out := range []uint64{1, 2, 4} {
		check(out, &Status{Short: true})
	}
	set(2, &Status{Damaged: []uint64{2}})
	if got := turns(); got[1] == 2 || got[4] != 2 {
		t.Errorf("2 has damaged records in the second shard only: %v", got)
	}
	set(2, &Status{})
	for _, replica := range []uint64{1, 2, 4} {
		set(replica, &Status{Short: true})
	}
	if got := turns(); slices.ContainsFunc(got, func(r uint64) bool { return r != 3 }) {
		t.Errorf("only 3 has room: %v", got)
	}
	set(3, &Status{Short: true})
	if got := turns(); slices.ContainsFunc(got, func(r uint64) bool { return r != self }) {
		t.Errorf("nobody has room, and it goes to %v", got)
	}
}
