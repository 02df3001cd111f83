package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// startPlaced starts five nodes with five data shards. Each shard has three replicas.
func startPlaced(t *testing.T) *group {
	t.Helper()
	g := startGroup(t, 5, func(c *Config) { c.DataShards = 5 })
	g.addShards(5)
	g.placed(5, "a", "b", "c", "d", "e")
	return g
}

// index returns the position of a node in the group.
func (g *group) index(name string) int {
	return slices.IndexFunc(g.configs, func(c Config) bool { return c.NodeID == name })
}

// without returns a running node that keeps no replica of a shard.
func (g *group) without(shard uint64) (found *running) {
	g.t.Helper()
	testenv.Eventually(g.t, "a node keeps no replica", func() bool {
		i := slices.IndexFunc(g.nodes, func(r *running) bool { return r != nil && r.shards.FindLocal(shard) == nil })
		if i >= 0 {
			found = g.nodes[i]
		}
		return i >= 0
	})
	return found
}

// showsObstacle reports whether every running node shows an obstacle whose reason contains the given text.
func (g *group) showsObstacle(text string) bool {
	return !slices.ContainsFunc(g.nodes, func(r *running) bool {
		return r != nil && !slices.ContainsFunc(r.Members(), func(m bus.Member) bool {
			return slices.ContainsFunc(m.Obstacles, func(o bus.Obstacle) bool { return strings.Contains(o.Reason, text) })
		})
	})
}

func (g *group) awaitObstacle(text string) {
	g.t.Helper()
	testenv.Eventually(g.t, fmt.Sprintf("all nodes say %q", text), func() bool { return g.showsObstacle(text) })
}

// TestCallsSurviveReplicaChanges: a call that looked up a shard before this node gained or lost its replica continues
// with the current shard.
func TestCallsSurviveReplicaChanges(t *testing.T) { virtual(t, testCallsSurviveReplicaChanges) }
func testCallsSurviveReplicaChanges(t *testing.T) {
	testenv.Slow(t)
	g := startPlaced(t)
	const id = firstDataShard
	r := g.without(id)
	name := r.config.NodeID
	check := func(when string, old *shards.Shard) {
		t.Helper()
		ctx := within(t, testenv.Patience)
		_, err := r.Node.Forwarding.Topics.router.Call(ctx, old, proposal.CommandHeaderBytes, proposal.EncodeTick)
		if err != nil && fault.KindOf(err) != fault.Timeout { // a change of leaders may leave the outcome unknown
			t.Fatalf("%s: a write: %v", when, err)
		}
		if _, err := reads.Do(t.Context(), old.Reader, reads.DocVersion(0)); err != nil {
			t.Fatalf("%s: a read: %v", when, err)
		}
	}
	placeholder := r.shards.Get(id)
	gone := g.voters(id)[0]
	g.editList(func(l *membership.List) {
		l.GiveUp(l.Node(gone).ReplicaID, 0)
		l.GiveUp(l.Node(name).ReplicaID, 0) // in case the call is repeated
		l.Keep(l.Node(name), 0)
	})
	var replica *shards.Shard
	testenv.Eventually(t, "the node has a replica", func() bool { replica = r.shards.Get(id); return replica.IsLocal() })
	testenv.Succeeds(t, "another node than before leads", func() error {
		g.do(id, func(n *running) error {
			_ = n.Transfer(within(t, time.Second), id, r.ID()) // refused until the replica has caught up
			return nil
		})
		if !replica.Leads() && r.shards.Get(id) == replica {
			return errors.New("the node does not lead yet")
		}
		return nil
	})
	check("with a replica", placeholder)
	g.editList(func(l *membership.List) { l.GiveUp(l.Node(name).ReplicaID, 0) })
	testenv.Eventually(t, "the replica is replaced", func() bool { return r.shards.Get(id) != replica })
	check("without the replica", replica)

	unknown := r.shards.Get(uint64(len(r.shards.All())) + 1)
	confirmed := make(chan error, 1)
	go func() { confirmed <- r.Confirm(within(t, 2*testenv.Patience), unknown.ID) }()
	g.add("f")
	must(t, <-confirmed)
	check("in a shard that was added later", unknown)
}

// TestStatusFromEveryNode: a node knows the leader, the lag and the size even of shards of which it has no replica.
func TestStatusFromEveryNode(t *testing.T) { virtual(t, testStatusFromEveryNode) }
func testStatusFromEveryNode(t *testing.T) {
	g := startPlaced(t)
	g.createTopic("orders", 5)
	for p := range int32(5) {
		g.append("orders", p, "x")
	}
	for _, r := range g.nodes {
		testenv.Succeeds(t, "the status is complete", func() error {
			all := r.Members()
			for _, s := range r.Shards()[1:] {
				leader := g.nodes[g.leader(s.ID)]
				applied := s.Applied
				if s.AtLeader != nil {
					applied = s.AtLeader.Applied
				}
				if s.LeaderID != leader.ID() || applied != leader.shards.Store(s.ID).Applied() {
					return fmt.Errorf("node %d sees %+v", r.ID(), s)
				}
				for _, m := range all {
					if lag, known := m.Lag[s.ID]; known != slices.Contains(s.Members, m.ReplicaID) || lag != 0 {
						return fmt.Errorf("node %d sees the lags %v of node %s", r.ID(), m.Lag, m.ID)
					}
				}
			}
			return nil
		})
	}
}

// TestShardWithoutMajority: a shard that has lost two of its three replicas does not block the other shards.
func TestShardWithoutMajority(t *testing.T) { virtual(t, testShardWithoutMajority) }
func testShardWithoutMajority(t *testing.T) {
	testenv.Slow(t)
	g := startPlaced(t)
	g.createTopic("orders", 5)
	g.createTopic("doomed", 5)
	for p := range int32(5) {
		g.append("orders", p, "x")
	}
	const lost = firstDataShard
	inLost := int32(slices.Index(g.anyNode().shardsOf(t, "orders"), lost))
	keepers := g.voters(lost)
	first, second, survivor := g.index(keepers[0]), g.index(keepers[1]), g.index(keepers[2])
	g.stop(first)
	g.stop(second)
	other := g.without(lost)
	testenv.Eventually(t, "all know which shards are down", func() bool {
		return !slices.ContainsFunc(g.nodes, func(r *running) bool {
			return r != nil && slices.ContainsFunc(r.shards.Data(), func(s *shards.Shard) bool {
				m := r.peers.Members()
				return m.Keeps(m.Node(keepers[0]).ReplicaID, s.ID) && m.Keeps(m.Node(keepers[1]).ReplicaID, s.ID) &&
					!s.IsDown()
			})
		})
	})
	for _, r := range []*running{other, g.nodes[survivor]} {
		r.awaitReady(t)
		checkOthersWork(t, g, r, lost, inLost)
	}
	g.do(bus.MetaShard, func(n *running) error { return n.DeleteTopic(within(t, testenv.Patience), "doomed") })

	g.stop(survivor) // the metadata has no majority either now
	testenv.Eventually(t, "a read without any replica fails at once", func() bool {
		_, err := other.Partition("orders", inLost)
		return errors.Is(err, reads.ErrDown)
	})
	g.restart(survivor) // it becomes ready although it cannot catch up with the shard

	// The shard can do without the first node if the second one returns. So the second has to remain a member.
	for _, name := range keepers[:2] {
		g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, name) })
		testenv.Eventually(t, "the first node is removed", func() bool { return other.peers.Members().Node(keepers[0]) == nil })
	}
	g.awaitObstacle(fmt.Sprintf("node %q cannot leave", keepers[1]))
	g.add("f")
	testenv.Eventually(t, "a new node votes and gets shards", func() bool {
		added := other.peers.Members().Node("f")
		return added != nil && added.State == membership.Voting && len(g.nodes[g.index("f")].shards.Locals()) > 1
	})

	g.open(second)
	wantFault(t, g.awaitShutdown(second), fault.Conflict, "member_removed")
	g.append("orders", inLost, "y")
	g.wantValues(survivor, "orders", inLost, []string{"x", "y"})
}

// checkOthersWork checks that a node's calls that span all shards work while one shard is down.
func checkOthersWork(t *testing.T, g *group, r *running, lost uint64, inLost int32) {
	t.Helper()
	ctx := within(t, testenv.Patience)
	must(t, r.Barrier(ctx, bus.MetaShard))
	wantFault(t, r.Barrier(within(t, 50*time.Millisecond), lost), fault.Unavailable, "no_quorum")
	wantFault(t, r.Barrier(within(t, 50*time.Millisecond), bus.MetaShard, "orders"), fault.Unavailable, "no_quorum")
	if got := r.values(t, "orders", inLost); len(got) > 1 { // the survivor may not know that "x" is committed
		t.Errorf("the remaining replica has %v", got)
	}
	if _, err := r.GroupLags(10, nil); err != nil {
		t.Errorf("the lags of groups: %v", err)
	}
	for range 10 { // records without a key
		done, err := r.Forwarding().Append(ctx, bus.Append{Topic: "doomed", Partition: bus.AnyPartition, Block: block("x")})
		if err != nil && fault.KindOf(err) != fault.Timeout { // a change of leaders may leave the outcome unknown
			t.Errorf("an append to partition %d: %v", done.Partition, err)
		}
	}
	if at, _ := r.Locate("orders", inLost); !at.Offline {
		t.Errorf("the partition of the lost shard is %+v", at)
	}
	name := "new-" + r.config.NodeID
	g.createTopic(name, 5)
	must(t, r.Barrier(ctx, r.NewShard(name), name))
	for p := range int32(5) {
		g.append(name, p, "x")
	}
	must(t, r.Node.Forwarding.Topics.reconcile(ctx))
}

// TestRejoinOfALostMajority: two nodes of a shard have lost their directories. That shard stays down, but both nodes
// rejoin the cluster.
func TestRejoinOfALostMajority(t *testing.T) { virtual(t, testRejoinOfALostMajority) }
func testRejoinOfALostMajority(t *testing.T) {
	testenv.Slow(t)
	g := startPlaced(t)
	lost := g.voters(firstDataShard)[:2]
	for _, name := range lost {
		g.stop(g.index(name))
	}
	for _, name := range lost {
		i, old := g.index(name), g.anyNode().peers.Members().Node(name).ReplicaID
		g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) {
			return n.AddMember(ctx, bus.Member{ID: name}, old)
		})
		_, err := membership.Rejoin(log.OS(), g.configs[i].Dir, name, g.invitation())
		must(t, err)
		g.restart(i)
		testenv.Eventually(t, "the node votes", func() bool { return g.anyNode().peers.Members().Changing(nil) == nil })
	}
	g.awaitMembers("a", "b", "c", "d", "e")
}
