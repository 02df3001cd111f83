package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/internal/tick"
	"leat/log/bus"
)

// shardsOf returns the shards of a topic's partitions.
func (r *running) shardsOf(t *testing.T, topic string) (all []uint64) {
	t.Helper()
	found, _ := r.Topic(topic)
	for i := range found.Partitions {
		p, err := r.AwaitPartition(within(t, testenv.Patience), topic, i)
		must(t, err)
		all = append(all, p.Shard)
	}
	return all
}

func countDistinct(all []uint64) int { return len(slices.Compact(slices.Sorted(slices.Values(all)))) }

// addShards adds shards to the cluster, and expects it to have want data shards afterwards.
func (g *group) addShards(want int) {
	g.t.Helper()
	g.do(bus.MetaShard, func(n *running) error {
		got, err := n.AddShards(within(g.t, testenv.Patience))
		if err == nil && got != want {
			g.t.Errorf("%d data shards, want %d", got, want)
		}
		return err
	})
	testenv.Eventually(g.t, "all nodes use the shards", func() bool {
		return !slices.ContainsFunc(g.nodes, func(r *running) bool { return r != nil && len(r.shards.UsableShards()) != want })
	})
}

// oldTopic has the expected records of a topic with six partitions. The first three were created while the cluster had
// only one data shard.
type oldTopic [6][]string

func (o *oldTopic) write(g *group, text string) {
	g.t.Helper()
	for p := range o {
		g.append("old", int32(p), text)
		o[p] = append(o[p], text)
	}
	g.append("new", 0, text)
}

// check compares the records on all nodes. Both the partitions that existed when the shards were added and the new ones
// have to be distributed.
func (o *oldTopic) check(t *testing.T, g *group) {
	t.Helper()
	for i, r := range g.nodes {
		for p := range o {
			g.wantValues(i, "old", int32(p), o[p])
		}
		if old, made := r.shardsOf(t, "old"), r.shardsOf(t, "new"); countDistinct(old[:3]) != 3 || countDistinct(old[3:]) < 2 ||
			countDistinct(made) < 2 {
			t.Errorf("node %d has %v and %v", i, old, made)
		}
		testenv.Eventually(t, fmt.Sprintf("node %d uses all shards", i), func() bool {
			places := make(map[uint64]bool)
			for name := range 100 {
				places[r.NewShard(fmt.Sprint(name))] = true
				if at := r.DataShard(fmt.Sprint(name)); at != firstDataShard {
					t.Fatalf("the name %d has moved to shard %d", name, at)
				}
			}
			return len(places) == 4
		})
	}
}

// TestAddedShards: a cluster that is restored from the backup of a single node has one data shard. More shards are
// added while a node is down and clients write, and again when a node joins. They survive restarts and backups.
func TestAddedShards(t *testing.T) { virtual(t, testAddedShards) }
func testAddedShards(t *testing.T) {
	testenv.Slow(t)
	alone := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, testenv.Patience)
	_, err := alone.CreateTopic(ctx, "old", 3)
	must(t, err)
	file := alone.backUp(t)
	must(t, alone.stop())
	g := startGroup(t, 3, func(c *Config) { c.Restore = file })
	g.stop(2)
	few := g.nodes[0].shards.All()
	g.addShards(3)
	g.addShards(3)
	if cut, err := (&backupRun{Admin: g.nodes[0].Node.Admin, life: ctx}).tryCut(ctx, few, initialHold); err == nil {
		release(cut)
		t.Error("a backup that began earlier leaves out the new shards")
	}
	g.createTopic("new", 3)
	g.do(bus.MetaShard, func(n *running) error {
		_, err := n.GrowTopic(within(t, testenv.Patience), "old", 6)
		return err
	})
	var old oldTopic
	old.write(g, "a node is down")
	g.restart(2)
	old.write(g, "all are up")
	joined := g.add("d")
	g.awaitMembers("a", "b", "c", "d")
	old.write(g, "another one joined")
	g.addShards(4)
	old.check(t, g)
	for i := range joined {
		g.stop(i)
		g.restart(i)
	}
	old.write(g, "restarted")
	old.check(t, g)

	again := g.nodes[0].backUp(t)
	restored := startGroup(t, 3, func(c *Config) { c.Restore = again })
	old.check(t, restored)
	restored.stop(1)
	restored.restart(1)
	old.check(t, restored)
}

// TestRestoreContinuesFilling: a cluster is restored from a backup that was made before the added shards had their
// share of the data. The moves are then completed, including those of namespaces that were being copied.
func TestRestoreContinuesFilling(t *testing.T) { virtual(t, testRestoreContinuesFilling) }
func testRestoreContinuesFilling(t *testing.T) {
	testenv.Slow(t)
	alone := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, testenv.Patience)
	_, err := alone.CreateTopic(ctx, "old", 3)
	must(t, err)
	file := alone.backUp(t)
	must(t, alone.stop())
	g := startGroup(t, 3, func(c *Config) { c.Restore = file })
	var backups []string
	var making sync.WaitGroup
	making.Go(func() {
		for r := g.nodes[0]; ctx.Err() == nil && len(r.shards.UsableShards()) < 3; {
			if moving := r.control.Filling() != 0; moving {
				backups = append(backups, r.beginBackup(t, filepath.Dir(file), "")())
			}
			_ = tick.Sleep(ctx, time.Millisecond)
		}
	})
	g.addShards(3)
	making.Wait()
	if len(backups) == 0 {
		t.Fatal("no backup was made while the shards were filled")
	}
	for _, name := range []string{backups[0], backups[max(0, len(backups)-2)]} {
		r := startGroup(t, 3, func(c *Config) { c.Restore = name }).nodes[0]
		testenv.Eventually(t, "each shard has a partition and is filled", func() bool {
			return countDistinct(r.shardsOf(t, "old")) == 3 && len(r.shards.UsableShards()) == 3
		})
	}
}

// TestShardNotYetOpened: another node may create a topic in a shard that this node has not opened yet. Until it has,
// calls that need the shard fail as if it had no leader. A backup that lacks the shard is not restored.
func TestShardNotYetOpened(t *testing.T) { virtual(t, testShardNotYetOpened) }
func testShardNotYetOpened(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	_, err := r.shards.Meta().Call(within(t, testenv.Patience), 64, func(b []byte) []byte {
		return proposal.EncodeCreateTopic(b, state.Topic{Name: "early", Shards: []uint64{firstDataShard + 1}})
	})
	must(t, err)
	for _, services := range []Services{r.Services, r.Node.Forwarding} {
		for _, key := range []string{"", "key"} {
			_, err := services.Topics.Append(within(t, 50*time.Millisecond), bus.Append{
				Topic: "early", Partition: bus.AnyPartition, Block: block("x"), IdempotencyKey: key,
			})
			wantFault(t, err, fault.Unavailable, "no_quorum")
		}
	}
	_, err = Open(t.Context(), Config{Dir: t.TempDir(), Restore: r.backUp(t)})
	wantFault(t, err, fault.Invalid, "invalid_backup")
}
