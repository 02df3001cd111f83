package members

import (
	"log/slog"
	"testing"

	"leat/cluster/fsm"
	"leat/cluster/fsm/fsmtest"
	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/log/bus"
	"leat/log/crashfs"
)

// TestReplayedListsKeepTheLeader: a joining node replays all earlier member lists. None of them makes it forget a
// member that its invitation names, because that member may be the leader from which it gets the next list.
func TestReplayedListsKeepTheLeader(t *testing.T) {
	t.Parallel()
	list := membership.List{NextReplicaID: 1}
	var history []membership.List
	for _, name := range []string{"a", "b", "leader", "joiner"} {
		list.Add(membership.Node{ID: name})
		history = append(history, list.Clone())
	}
	p := New(Config{Settings: new(membership.Settings)}, &membership.Identity{ReplicaID: 4})
	p.Use(membership.List{Members: list.Members}, 0)
	for i, old := range history {
		p.Use(old, uint64(1+i))
		if p.Members().Node("leader") == nil || len(p.Members().Others) != 3 {
			t.Fatalf("after list %d, the members are %+v", 1+i, p.Members().Members)
		}
	}
	list.Members = list.Members[1:]
	p.Use(list, 5)
	if p.Members().Version != 5 || p.Members().Node("a") != nil {
		t.Errorf("after a removal, the members are %+v", p.Members().Members)
	}
}

// metadataOnly is a LocalShards that only implements MetaStore.
type metadataOnly struct {
	LocalShards
	store *fsm.Store
}

func (m metadataOnly) MetaStore() *fsm.Store { return m.store }

// TestMembersAreSavedAfterAnError: a member list that could not be saved, for example because the disk was full, is
// saved later. With an old list, the next start would refuse nodes that were added since.
func TestMembersAreSavedAfterAnError(t *testing.T) {
	t.Parallel()
	list := proposal.Txn{Puts: []proposal.Put{{
		Key: membership.DocumentKey, Value: []byte(`{"format":1,"members":[{"id":"new","replica_id":4}]}`),
	}}}
	meta := fsmtest.Machine(t, bus.MetaShard, 1, list.Encode(nil))
	disk := crashfs.New(1)
	if err := disk.MkdirAll("/data"); err != nil {
		t.Fatal(err)
	}
	settings := &membership.Settings{Dir: "/data", FS: disk}
	p := New(Config{Settings: settings, Logger: slog.New(slog.DiscardHandler)}, new(membership.Identity))
	p.shards = metadataOnly{store: meta.Store()}
	disk.FailWrite(1)
	if saved := p.save(0); saved != 0 {
		t.Errorf("version %d counts as saved", saved)
	}
	saved := p.save(0)
	id, err := membership.Existing(settings)
	if err != nil || id == nil || id.Last == nil || id.Last.Node("new") == nil || saved == 0 {
		t.Errorf("version %d, %+v, %v", saved, id, err)
	}
}
