package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"leat/cluster/control"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// anyNode returns any running node of the group.
func (g *group) anyNode() *running {
	return g.nodes[slices.IndexFunc(g.nodes, func(r *running) bool { return r != nil })]
}

// changeMembers runs a membership change on the leader of the metadata shard.
func (g *group) changeMembers(what func(context.Context, *running) (bus.Member, error)) bus.Member {
	g.t.Helper()
	var m bus.Member
	g.do(bus.MetaShard, func(n *running) (err error) {
		m, err = what(within(g.t, 10*time.Second), n)
		return err
	})
	return m
}

// invitation returns the invitation that a running node gives to a joining node.
func (g *group) invitation() *membership.Invitation {
	g.t.Helper()
	m, err := g.anyNode().Membership(within(g.t, testenv.Patience))
	if err != nil {
		g.t.Fatal(err)
	}
	out := &membership.Invitation{Cluster: m.Cluster, DataShards: m.DataShards, AddedShards: m.AddedShards, Placed: m.Placed}
	for _, s := range m.Members {
		out.Members = append(out.Members, membership.Member{ID: s.ID, ReplicaID: s.ReplicaID, RaftAddress: s.RaftAddress, URL: s.URL, Priority: s.Priority, State: s.State})
	}
	return out
}

// add adds a node to the cluster and opens it. It returns the node's index in the group.
func (g *group) add(id string, change ...func(*Config)) int {
	g.t.Helper()
	c := Config{Dir: g.t.TempDir(), NodeID: id, URL: "http://" + id, Dialer: g.newHost()}
	m := g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) {
		return n.AddMember(ctx, bus.Member{ID: id, RaftAddress: raftAddress(c), URL: c.URL, Priority: 1}, 0)
	})
	if m.State != membership.Joining {
		g.t.Fatalf("%+v", m)
	}
	c.Invitation = g.invitation()
	for _, f := range change {
		f(&c)
	}
	g.configs, g.nodes = append(g.configs, c), append(g.nodes, nil)
	g.open(len(g.nodes) - 1)
	return len(g.nodes) - 1
}

// awaitMembers waits until all running nodes have these members, and no change is in progress.
func (g *group) awaitMembers(want ...string) {
	g.t.Helper()
	testenv.Eventually(g.t, fmt.Sprintf("the members are %v", want), func() bool {
		for _, r := range g.nodes {
			if r == nil {
				continue
			}
			var got []string
			for _, m := range r.Members() {
				if m.State != membership.Voting {
					return false
				}
				got = append(got, m.ID)
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				return false
			}
		}
		return true
	})
}

// voters returns the names of the voters of a shard.
func (g *group) voters(shard uint64) []string {
	g.t.Helper()
	var has map[uint64]bool
	testenv.Succeeds(g.t, "the leader knows the replicas", func() (err error) { // a new leader may not be ready yet
		has, err = g.nodes[g.leader(shard)].control.Raft.Replicas(within(g.t, control.ChangeTimeout), shard)
		return err
	})
	var all []string
	for replica, votes := range has {
		if votes {
			all = append(all, g.anyNode().peers.Name(peer.MemberOf(replica)))
		}
	}
	slices.Sort(all)
	return all
}

// TestAddAndRemoveMembers: an added node votes in the metadata shard, gets its share of the data shards, can restart
// and lead, and serves all data. A removed node hands over its replicas, shuts down, and is refused from then on.
func TestAddAndRemoveMembers(t *testing.T) { virtual(t, testAddAndRemoveMembers) }
func testAddAndRemoveMembers(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 3)
	g.createTopic("orders", 3)
	want := make([][]string, 3)
	write := func(from, to int) {
		for i := from; i < to; i++ {
			v := fmt.Sprintf("record %d", i)
			g.append("orders", int32(i%3), v)
			want[i%3] = append(want[i%3], v)
		}
	}
	check := func(nodes ...int) {
		t.Helper()
		for _, i := range nodes {
			for p := range want {
				g.wantValues(i, "orders", int32(p), want[p])
			}
		}
	}
	write(0, 12)
	d := g.add("d")
	g.nodes[d].awaitReady(t)
	g.awaitMembers("a", "b", "c", "d")
	if got := g.voters(bus.MetaShard); !slices.Equal(got, []string{"a", "b", "c", "d"}) {
		t.Errorf("in the metadata shard vote %v", got)
	}
	g.placed(4, "a", "b", "c", "d")
	write(12, 24)
	check(0, 1, 2, d)
	for range 2 { // first with its entries still in the raft log, then again
		g.stop(d)
		write(24, 27)
		g.restart(d)
		g.awaitMembers("a", "b", "c", "d")
		check(d)
		write(27, 30)
		check(d)
	}
	testenv.Eventually(t, "the new node leads the metadata", func() bool {
		err := g.nodes[g.leader(bus.MetaShard)].Transfer(within(t, 10*time.Second), bus.MetaShard, g.nodes[d].ID())
		return err == nil
	})
	// Remove the leader of the metadata shard first. After that, two of the original nodes are gone.
	for _, id := range []string{"c", "d"} {
		m := g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, id) })
		if m.State != membership.Leaving {
			t.Fatalf("%+v", m)
		}
		i := int(id[0] - 'a')
		wantFault(t, g.awaitShutdown(i), fault.Conflict, "member_removed")
		g.awaitMembers(slices.DeleteFunc([]string{"a", "b", "d"}, func(s string) bool { return s == id })...)
		write(30, 33)
		if m := g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, id) }); m.State != membership.Removed {
			t.Errorf("removed again: %+v", m)
		}
		n, err := Open(t.Context(), listening(t, g.configs[i]))
		if err == nil { // no node answered its probe in time
			err = n.Run(t.Context())
		}
		wantFault(t, err, fault.Conflict, "member_removed")
	}
	check(0, 1)
}

// TestRemoveStartingMember: a member that is removed while it is starting hands over the shards that it already leads.
func TestRemoveStartingMember(t *testing.T) { virtual(t, testRemoveStartingMember) }
func testRemoveStartingMember(t *testing.T) {
	g := startGroup(t, 3)
	d := g.add("d")
	g.nodes[d].awaitReady(t)
	g.awaitMembers("a", "b", "c", "d")
	g.placed(4, "a", "b", "c", "d")
	shard := g.nodes[d].shards.Locals()[1].ID
	testenv.Eventually(t, "the new node leads a shard", func() bool {
		return g.nodes[g.leader(shard)].Transfer(within(t, 10*time.Second), shard, g.nodes[d].ID()) == nil
	})
	g.nodes[d].life.ready.Store(false)
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, "d") })
	wantFault(t, g.awaitShutdown(d), fault.Conflict, "member_removed")
	g.awaitMembers("a", "b", "c")
}

// awaitShutdown waits until a node has shut down on its own, and returns the reason.
func (g *group) awaitShutdown(i int) error {
	g.t.Helper()
	r := g.nodes[i]
	g.nodes[i] = nil
	select {
	case err := <-r.result:
		r.result <- nil // for the cleanup of the test
		return err
	case <-time.After(testenv.Patience):
		g.t.Fatalf("node %d still runs", i)
		return nil
	}
}

// TestReplaceMember: a node that has lost its directory is refused until it rejoins with a new replica ID. It then gets
// all data again. The old directory is still refused.
func TestReplaceMember(t *testing.T) { virtual(t, testReplaceMember) }
func testReplaceMember(t *testing.T) {
	g := startGroup(t, 3)
	g.createTopic("orders", 1)
	var want []string
	write := func(n int) {
		for range n {
			want = append(want, fmt.Sprintf("record %d", len(want)))
			g.append("orders", 0, want[len(want)-1])
		}
	}
	write(10)
	lost := g.configs[2].Dir
	g.stop(2)
	old := g.configs[2]
	write(10)
	m := g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) {
		return n.AddMember(ctx, bus.Member{ID: "c"}, 3)
	})
	if m.State != membership.Joining || m.ReplicaID != 4 || m.RaftAddress != old.Members[2].RaftAddress {
		t.Fatalf("%+v", m)
	}
	if again := g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) {
		return n.AddMember(ctx, bus.Member{ID: "c"}, 3)
	}); again.ReplicaID != 4 {
		t.Fatalf("again: %+v", again)
	}
	invitation := g.invitation()
	aside, err := membership.Rejoin(log.OS(), lost, "c", invitation)
	if err != nil || aside == "" {
		t.Fatal(aside, err)
	}
	if again, err := membership.Rejoin(log.OS(), lost, "c", invitation); err != nil || again != "" {
		t.Fatal(again, err)
	}
	g.restart(2)
	g.awaitMembers("a", "b", "c")
	write(10)
	g.wantValues(2, "orders", 0, want)
	if id := g.nodes[2].ID(); id != 4 {
		t.Errorf("it is replica %d", id)
	}
	g.stop(2)
	write(3)
	g.restart(2)
	g.wantValues(2, "orders", 0, want)
	// Both the old directory and an empty one are refused.
	g.stop(2)
	for name, dir := range map[string]string{"old": aside, "empty": t.TempDir()} {
		old.Dir = dir
		n, err := Open(t.Context(), listening(t, old))
		if err == nil {
			err = n.Run(t.Context())
		}
		if got := fault.As(err); got == nil || got.Code != "member_removed" {
			t.Errorf("%s: %v", name, err)
		}
	}
	fresh := g.configs[2]
	fresh.Dir, fresh.Invitation = t.TempDir(), g.invitation()
	_, err = Open(t.Context(), listening(t, fresh))
	wantFault(t, err, fault.Conflict, "identity_lost")
}

// TestInvalidMembershipChanges: impossible membership changes are refused, and so are changes that would leave too few
// members.
func TestInvalidMembershipChanges(t *testing.T) { virtual(t, testInvalidMembershipChanges) }
func testInvalidMembershipChanges(t *testing.T) {
	lone := start(t, Config{Dir: t.TempDir()})
	_, err := lone.AddMember(t.Context(), bus.Member{ID: "x"}, 0)
	wantFault(t, err, fault.Conflict, "not_clustered")
	_, err = lone.RemoveMember(t.Context(), "x")
	wantFault(t, err, fault.Conflict, "not_clustered")

	g := startGroup(t, 3)
	refused := func(want string, what func(context.Context, *running) (bus.Member, error)) {
		t.Helper()
		testenv.Eventually(t, "it is refused with "+want, func() bool {
			_, err := what(within(t, 10*time.Second), g.nodes[g.leader(bus.MetaShard)])
			f := fault.As(err)
			if f == nil {
				t.Fatalf("%s: %v", want, err)
			}
			return f.Code == want
		})
	}
	add := func(m bus.Member, replaces uint64) func(context.Context, *running) (bus.Member, error) {
		return func(ctx context.Context, n *running) (bus.Member, error) { return n.AddMember(ctx, m, replaces) }
	}
	remove := func(id string) func(context.Context, *running) (bus.Member, error) {
		return func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, id) }
	}
	refused("not_found", remove("x"))
	refused("not_found", add(bus.Member{ID: "a"}, 9))
	refused("member_exists", add(bus.Member{ID: "a", RaftAddress: "127.0.0.1:9"}, 0))
	refused("member_exists", add(bus.Member{ID: "x", RaftAddress: g.configs[0].Members[0].RaftAddress}, 0))
	if m := g.changeMembers(add(bus.Member{ID: "a", RaftAddress: g.configs[0].Members[0].RaftAddress}, 0)); m.State != membership.Voting || m.ReplicaID != 1 {
		t.Errorf("the same again: %+v", m)
	}
	g.changeMembers(add(bus.Member{ID: "x", RaftAddress: "127.0.0.1:9"}, 0)) // this node never starts
	refused("membership_changing", add(bus.Member{ID: "y", RaftAddress: "127.0.0.1:10"}, 0))
	refused("membership_changing", remove("a"))
	g.changeMembers(remove("x"))
	g.awaitMembers("a", "b", "c")
	down := g.follower(bus.MetaShard)
	g.stop(down)
	up := g.configs[(down+1)%3].NodeID
	testenv.Eventually(t, "it is noticed", func() bool {
		r := g.nodes[g.leader(bus.MetaShard)]
		return r.peers.Status(uint64(down+1)) == nil
	})
	refused("quorum_at_risk", remove(up))
	g.changeMembers(remove(g.configs[down].NodeID))
	testenv.Eventually(t, "two are left", func() bool { return len(g.anyNode().Members()) == 2 })
	refused("quorum_at_risk", remove(up))
}

// TestMembershipChangesWithTLS: with TLS, a new member can connect with its own certificate from the time it is added
// until it is removed.
func TestMembershipChangesWithTLS(t *testing.T) { virtual(t, testMembershipChangesWithTLS) }
func testMembershipChangesWithTLS(t *testing.T) {
	testenv.Slow(t)
	ca := newPKI(t)
	g := startGroup(t, 3, func(c *Config) { c.Credentials = ca.issue(t, c.NodeID) })
	g.createTopic("orders", 1)
	g.append("orders", 0, "x")
	knock := func(name string, replica uint64) string {
		c := listening(t, Config{Dir: t.TempDir(), NodeID: name, Members: g.configs[0].Members, Dialer: g.newHost()})
		self := peer.Hello{Cluster: g.nodes[0].identity.Cluster, Node: name, Replica: replica, Incarnation: "new"}
		network, err := peer.New(self, 4, admissionOf(t, &c), c.RaftListener, c.Dialer, &rpcService{}, ca.issue(t, name), c.withDefaults().Logger)
		if err != nil {
			t.Fatal(err)
		}
		defer network.Close()
		f := fault.As(network.Probe(within(t, testenv.Patience), "a", nil))
		if f == nil {
			return ""
		}
		return f.Code
	}
	if got := knock("d", 4); got != "not_a_member" {
		t.Errorf("before it is added: %q", got)
	}
	d := g.add("d", func(c *Config) { c.Credentials = ca.issue(t, "d") })
	g.nodes[d].awaitReady(t)
	g.awaitMembers("a", "b", "c", "d")
	g.wantValues(d, "orders", 0, []string{"x"})
	if got := knock("d", 4); got != "identity_lost" {
		t.Errorf("with another directory: %q", got)
	}
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, "d") })
	wantFault(t, g.awaitShutdown(d), fault.Conflict, "member_removed")
	g.awaitMembers("a", "b", "c")
	if got := knock("d", 4); got != "member_removed" {
		t.Errorf("once it is removed: %q", got)
	}
}
