package cluster

import (
	"log/slog"
	"testing"

	"leat/cluster/membership"
)

// TestReplayKeepsTheLeader: a node that joins replays all earlier member lists. None of them makes it forget a member of
// its invitation, because that may be the leader from which it gets the next list.
func TestReplayKeepsTheLeader(t *testing.T) {
	t.Parallel()
	list := membership.List{NextReplicaID: 1}
	var history []membership.List
	for _, name := range []string{"a", "b", "leader", "joiner"} {
		list.Add(membership.Node{ID: name})
		history = append(history, list.Clone())
	}
	p := &peers{config: &Config{Logger: slog.New(slog.DiscardHandler)}, identity: &membership.Identity{ReplicaID: 4}}
	p.use(membership.List{Members: list.Members}, 0)
	for i, old := range history {
		p.use(old, uint64(1+i))
		if p.members().Node("leader") == nil || len(p.members().others) != 3 {
			t.Fatalf("after list %d, the members are %+v", 1+i, p.members().Members)
		}
	}
	list.Members = list.Members[1:]
	p.use(list, 5)
	if p.members().version != 5 || p.members().Node("a") != nil {
		t.Errorf("after a removal, the members are %+v", p.members().Members)
	}
}
