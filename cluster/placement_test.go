package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// placed waits until each data shard has the right number of voters, and all members have about the same number of
// replicas.
func (g *group) placed(shards int, members ...string) {
	g.t.Helper()
	load := make(map[string]int)
	testenv.Eventually(g.t, fmt.Sprintf("%d shards are distributed over %v", shards, members), func() bool {
		clear(load)
		r := g.anyNode()
		if len(r.shards.Data()) != shards || slices.ContainsFunc(r.shards.Data(), r.shards.IsFilling) {
			return false
		}
		for _, s := range r.shards.Data() {
			voters := g.voters(s.ID)
			if len(voters) != r.peers.Replicas() {
				return false
			}
			for _, name := range voters {
				load[name]++
			}
		}
		low, high := shards, 0
		for _, name := range members {
			low, high = min(low, load[name]), max(high, load[name])
		}
		return high-low <= 1 && len(load) == len(members)
	})
	g.t.Log(load)
}

// TestFiveReplicas: if one node is configured for five replicas, each shard gets five among six members. It then
// accepts writes while two of them are down.
func TestFiveReplicas(t *testing.T) { virtual(t, testFiveReplicas) }
func testFiveReplicas(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 5, func(c *Config) {
		c.DataShards = 5
		if c.NodeID == "e" {
			c.Replicas = 5
		}
	})
	testenv.Eventually(t, "the nodes know the setting", func() bool {
		return !slices.ContainsFunc(g.nodes, func(r *running) bool { return r.peers.Replicas() != 5 })
	})
	g.add("f")
	g.awaitMembers("a", "b", "c", "d", "e", "f")
	g.placed(6, "a", "b", "c", "d", "e", "f")
	g.createTopic("orders", 6)
	g.stop(3)
	g.stop(4)
	for p := range int32(6) {
		g.append("orders", p, "x")
	}
}

// TestReplicaPlacement: with more than three members, each data shard has three replicas. Every node still serves all
// shards.
func TestReplicaPlacement(t *testing.T) { virtual(t, testReplicaPlacement) }
func testReplicaPlacement(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 3)
	const partitions = 6
	g.createTopic("orders", partitions)
	var want []string
	write := func(text string) {
		t.Helper()
		want = append(want, text)
		for p := range int32(partitions) {
			g.append("orders", p, text)
		}
	}
	check := func() {
		t.Helper()
		for i, r := range g.nodes {
			for p := int32(0); p < partitions && r != nil; p++ {
				g.wantValues(i, "orders", p, want)
			}
		}
	}
	write("three members")
	g.add("d")
	g.awaitMembers("a", "b", "c", "d")
	write("four members")
	g.placed(4, "a", "b", "c", "d")
	write("distributed")
	check()
	for i := range g.nodes {
		g.stop(i)
		g.restart(i)
		write(fmt.Sprint("restart ", i))
	}
	check()
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, "a") })
	write("a leaves")
	g.placed(4, "b", "c", "d")
	wantFault(t, g.awaitShutdown(0), fault.Conflict, "member_removed")
	write("a has left")
	check()
	g.stop(1)
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) {
		return n.AddMember(ctx, bus.Member{ID: "b"}, 2)
	})
	if _, err := membership.Rejoin(log.OS(), g.configs[1].Dir, "b", g.invitation()); err != nil {
		t.Fatal(err)
	}
	g.configs[1].Members = g.configs[1].Members[1:] // without node a
	g.restart(1)
	g.placed(4, "b", "c", "d")
	write("b has lost its data")
	check()
	file := g.anyNode().backUp(t)
	g = startGroup(t, 3, func(c *Config) { c.Restore = file })
	check()
}

// TestNineMembers: each of nine nodes has replicas of a third of the shards, and leads one. Seven nodes vote in the
// metadata shard. If a node dies, others take over its replicas. When it returns, it gets its share again.
func TestNineMembers(t *testing.T) { virtual(t, testNineMembers) }
func testNineMembers(t *testing.T) {
	testenv.Slow(t)
	after := func(c *Config) { c.ReplaceAfter = 2 * time.Second }
	g := startGroup(t, 3, after)
	g.createTopic("orders", 9)
	all := []string{"a", "b", "c"}
	for _, name := range []string{"d", "e", "f", "g", "h", "i"} {
		all = append(all, name)
		g.add(name, after)
		g.awaitMembers(all...)
		for p := range int32(9) {
			g.append("orders", p, name)
		}
	}
	g.placed(9, all...)
	if voters := g.voters(bus.MetaShard); len(voters) != membership.MaxVoters {
		t.Errorf("%v vote in the metadata shard", voters)
	}
	testenv.Eventually(t, "each node leads one shard", func() bool {
		for _, r := range g.nodes {
			led := slices.DeleteFunc(slices.Clone(r.shards.Data()), func(s *shards.Shard) bool { return !s.Leads() })
			if len(led) != 1 {
				return false
			}
		}
		return true
	})
	g.stop(3)
	g.placed(9, slices.Delete(slices.Clone(all), 3, 4)...)
	g.restart(3)
	g.placed(9, all...)
	for i := range g.nodes {
		for p := range int32(9) {
			g.wantValues(i, "orders", p, all[3:])
		}
	}
}

// TestReplicasLeaveFullMember: others take over the shards of a member whose disk is full. Once it has space, it gets
// its share again.
func TestReplicasLeaveFullMember(t *testing.T) { virtual(t, testReplicasLeaveFullMember) }
func testReplicasLeaveFullMember(t *testing.T) {
	testenv.Slow(t)
	g, disk := startGroup(t, 3), newTightDisk(60<<20)
	g.createTopic("orders", 4)
	for p := range int32(4) {
		g.append("orders", p, "x")
	}
	g.add("d", func(c *Config) { c.FS = disk })
	g.awaitMembers("a", "b", "c", "d")
	g.placed(4, "a", "b", "c", "d")
	disk.set(reserve - 1)
	g.placed(4, "a", "b", "c")
	disk.set(60 << 20)
	g.placed(4, "a", "b", "c", "d")
}

// editList changes the list of members.
func (g *group) editList(change func(*membership.List)) {
	g.t.Helper()
	g.do(bus.MetaShard, func(n *running) error {
		ctx, store := within(g.t, 10*time.Second), memberStore{n.Admin}
		for {
			list, version, err := store.Read(ctx)
			if err == nil {
				change(&list)
				err = store.Write(ctx, &list, version)
			}
			if !bus.IsFenced(err) {
				return err
			}
		}
	})
}

// TestMemberFailsDuringCopy: a member that dies while a shard is being copied to it can be removed, or is replaced.
func TestMemberFailsDuringCopy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, replaceAfter := range map[string]time.Duration{"removed": 0, "replaced": 2 * time.Second} {
		runVirtual(t, name, func(t *testing.T) {
			after := func(c *Config) { c.ReplaceAfter = replaceAfter }
			g := startGroup(t, 3, after)
			dead := g.add("d", after)
			g.awaitMembers("a", "b", "c", "d")
			g.placed(4, "a", "b", "c", "d")
			g.stop(dead)
			g.editList(func(l *membership.List) {
				for shard := range l.Placements {
					if _, keeps := l.ReplicaOf(l.Node("d").ReplicaID, shard); !keeps {
						l.Keep(l.Node("d"), shard)
					}
				}
			})
			if replaceAfter == 0 {
				g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, "d") })
				g.awaitMembers("a", "b", "c")
			}
			g.placed(4, "a", "b", "c")
			testenv.Eventually(t, "no shard waits for the member", func() bool {
				return !slices.ContainsFunc(g.anyNode().peers.Members().Placements, func(kept membership.Placement) bool {
					return len(kept) != 3
				})
			})
		})
	}
}

// TestNewReplicaAfterAbsence: a member that was removed from a shard and added again while it was down replaces its old
// replica.
func TestNewReplicaAfterAbsence(t *testing.T) { virtual(t, testNewReplicaAfterAbsence) }
func testNewReplicaAfterAbsence(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 3)
	absent := g.add("d")
	g.awaitMembers("a", "b", "c", "d")
	g.placed(4, "a", "b", "c", "d")
	shard := slices.IndexFunc(g.nodes[absent].shards.Data(), (*shards.Shard).IsLocal)
	id, old := firstDataShard+uint64(shard), g.nodes[absent].shards.Data()[shard].ReplicaID
	g.stop(absent)
	testenv.Eventually(t, "the planner cannot choose the member", func() bool {
		return !slices.ContainsFunc(g.nodes[:absent], func(r *running) bool { return r.peers.UnreachableSuffix() == "" })
	})
	g.editList(func(l *membership.List) { l.GiveUp(l.Node("d").ReplicaID, shard) })
	testenv.Eventually(t, "the others keep the shard", func() bool {
		voters := g.voters(id)
		return len(voters) == 3 && !slices.Contains(voters, "d")
	})
	g.editList(func(l *membership.List) {
		l.GiveUp(l.Node("d").ReplicaID, shard) // in case the call is repeated
		l.Keep(l.Node("d"), shard)
	})
	testenv.Eventually(t, "the old replica does not pass for a new one that has caught up", func() bool {
		r := g.nodes[g.leader(id)]
		d := r.peers.Members().Others[r.peers.Members().Node("d").ReplicaID]
		status := &members.Status{Applied: map[uint64]uint64{id: 1}, Numbers: map[uint64]uint64{id: old}}
		return !r.peers.Members().HasCaughtUp(d.ReplicaID, id, status)
	})
	g.restart(absent)
	g.placed(4, "a", "b", "c", "d")
}
