package cluster

import (
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// TestGroupsGoBack: a group is reset and deleted, which a restart keeps.
func TestGroupsGoBack(t *testing.T) {
	t.Parallel()
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 3); err != nil {
		t.Fatal(err)
	}
	group := func(name string, p int32) bus.GroupOffset {
		return bus.GroupOffset{Group: name, Topic: "orders", Partition: p}
	}
	for _, name := range []string{"back", "first", "gone"} {
		for p := range int32(3) {
			if _, err := r.CommitGroup(ctx, group(name, p), 7); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, offset := range map[string]log.Offset{"back": 2, "first": -1} {
		if err := r.ResetGroup(ctx, group(name, 1), offset, nil); err != nil {
			t.Fatal(err)
		}
	}
	kind(t, r.ResetGroup(ctx, bus.GroupOffset{Group: "back", Topic: "nothing"}, 1, nil), fault.NotFound, "unknown_topic")
	for _, want := range []bool{true, false} {
		if known, err := r.DeleteGroup(ctx, "orders", "gone"); err != nil || known != want {
			t.Fatalf("deleted %v, %v; want %v", known, err, want)
		}
	}
	check := func(r *running) {
		t.Helper()
		for place, want := range map[bus.GroupOffset]log.Offset{group("back", 0): 7, group("back", 1): 2, group("first", 1): -1, group("first", 2): 7} {
			if got, ok := r.committed(place); !ok || got != want {
				t.Errorf("%+v: %d, %v; want %d", place, got, ok, want)
			}
		}
		for p := range int32(3) {
			if got, ok := r.committed(group("gone", p)); ok {
				t.Errorf("the deleted group has committed %d in %d", got, p)
			}
		}
	}
	check(r)
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, c)
	check(r)
	if got, err := r.CommitGroup(within(t, 60*time.Second), group("first", 1), 0); err != nil || got != 0 {
		t.Errorf("a commit after the reset: %d, %v", got, err)
	}
}

// TestNewCommandsWait: a command that an older version does not know is not proposed before every node has said that it
// does. After that a node may be away.
func TestNewCommandsWait(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3)
	ctx := within(t, 60*time.Second)
	through := g.nodes[0].Forwarding()
	if _, err := through.CreateTopic(ctx, "orders", 2); err != nil {
		t.Fatal(err)
	}
	place := bus.GroupOffset{Group: "g", Topic: "orders", Partition: 1}
	if _, err := through.CommitGroup(ctx, place, 5); err != nil {
		t.Fatal(err)
	}
	other := anyOther(g.nodes[0])
	testenv.Eventually(t, "the other node says what it knows", func() bool { return other.commands.Load() > 0 })
	knows := other.commands.Swap(0)
	// Until the next poll this is as with a node of release 0.1. The poll may come at once.
	if err := through.ResetGroup(ctx, place, 1, nil); err != nil {
		kind(t, err, fault.Unavailable, "not_ready")
	}
	other.commands.Store(knows)
	if err := through.ResetGroup(ctx, place, 1, nil); err != nil {
		t.Fatal(err)
	}
	for i, n := range g.nodes {
		testenv.Eventually(t, "every node has the reset", func() bool { got, ok := n.committed(place); return ok && got == 1 })
		if i > 0 {
			anyOther(n).commands.Store(0)
			if err := n.Forwarding().ResetGroup(ctx, place, log.Offset(1), nil); err != nil {
				t.Errorf("node %d asks again what is known: %v", i, err)
			}
		}
	}
}

func anyOther(n *running) *remote {
	for _, other := range n.peers.members().others {
		return other
	}
	return nil
}
