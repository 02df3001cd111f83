package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"leat/cluster/membership"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/bus"
)

// group is a cluster of nodes in this process, on a simulated network of its own.
type group struct {
	t       testing.TB
	net     *simnet.Network
	hosts   int // the number of machines so far
	configs []Config
	nodes   []*running // nil = stopped
}

// newGroup returns n nodes that have not been started.
func newGroup(t testing.TB, n int, change ...func(*Config)) *group {
	t.Helper()
	g := &group{t: t, net: simnet.New(testenv.Seed(t)), nodes: make([]*running, n)}
	var members []membership.Node
	for i := range n {
		c := Config{
			Dir: t.TempDir(), NodeID: string(rune('a' + i)), URL: fmt.Sprintf("http://node-%d", i), Dialer: g.newHost(),
			DataShards: 3,
		}
		g.configs = append(g.configs, c)
		members = append(members, membership.Node{ID: c.NodeID, RaftAddress: raftAddress(c), URL: c.URL, Priority: 1})
	}
	for i := range n {
		g.configs[i].Members = slices.Clone(members)
		for _, f := range change {
			f(&g.configs[i])
		}
	}
	return g
}

// startGroup starts n nodes, and waits until they are ready.
func startGroup(t testing.TB, n int, change ...func(*Config)) *group {
	t.Helper()
	g := newGroup(t, n, change...)
	var opening sync.WaitGroup
	for i := range n {
		opening.Go(func() { g.open(i) })
	}
	opening.Wait()
	for _, r := range g.nodes {
		if r == nil {
			t.FailNow()
		}
		r.awaitReady(t)
	}
	return g
}

// open starts a node and does not wait until it is ready.
func (g *group) open(i int) {
	g.t.Helper()
	n, err := Open(context.Background(), listening(g.t, g.configs[i]))
	if err != nil {
		g.t.Errorf("open node %d: %v", i, err)
		return
	}
	g.nodes[i] = run(g.t, n)
}

// stop shuts a node down cleanly.
func (g *group) stop(i int) {
	g.t.Helper()
	if err := g.nodes[i].stop(); err != nil {
		g.t.Fatalf("stop node %d: %v", i, err)
	}
	g.nodes[i] = nil
}

// restart starts a stopped node with its old configuration, and waits until it is ready.
func (g *group) restart(i int) {
	g.t.Helper()
	g.open(i)
	g.nodes[i].awaitReady(g.t)
}

// leader waits for a running node that leads the shard, and returns its index.
func (g *group) leader(shard uint64) int {
	g.t.Helper()
	found := -1
	testenv.Eventually(g.t, fmt.Sprintf("shard %d has a leader", shard), func() bool {
		found = slices.IndexFunc(g.nodes, func(r *running) bool { return r != nil && r.shards.Get(shard).Leads() })
		return found >= 0
	})
	return found
}

// follower returns the index of a running node that does not lead the shard.
func (g *group) follower(shard uint64) int {
	leader := g.leader(shard)
	return slices.IndexFunc(g.nodes, func(r *running) bool { return r != nil && r != g.nodes[leader] })
}

// do calls the given function with the leader of a shard, and retries if the leader changes.
func (g *group) do(shard uint64, what func(*running) error) {
	g.t.Helper()
	deadline := time.Now().Add(testenv.Patience)
	for {
		err := what(g.nodes[g.leader(shard)])
		if err == nil {
			return
		}
		switch fault.KindOf(err) {
		case fault.NotLeader, fault.Unavailable, fault.Timeout:
		default:
			g.t.Fatal(err)
		}
		if time.Now().After(deadline) {
			g.t.Fatal(err)
		}
		time.Sleep(shards.RetryEvery)
	}
}

// append appends one value.
func (g *group) append(topic string, partition int32, value string) {
	g.t.Helper()
	any := g.nodes[slices.IndexFunc(g.nodes, func(r *running) bool { return r != nil })]
	testenv.Eventually(g.t, "the topic is known", func() bool { _, err := any.Partition(topic, partition); return err == nil })
	p, err := any.Partition(topic, partition)
	if err != nil {
		g.t.Fatal(err)
	}
	key := fmt.Sprint(rand.Uint64()) // a retry after a change of leader must not add a second record
	g.do(p.Shard, func(n *running) error {
		ctx := within(g.t, 10*time.Second)
		if _, err := n.AwaitPartition(ctx, topic, partition); err != nil { // the leader may not know the topic yet
			return err
		}
		_, err := n.Forwarding().Append(ctx, bus.Append{ // the partition may be moving to another shard
			Topic: topic, Partition: partition, Block: block(value), IdempotencyKey: key,
		})
		return err
	})
}

func (g *group) createTopic(name string, partitions int32) {
	g.t.Helper()
	g.do(bus.MetaShard, func(n *running) error {
		_, err := n.CreateTopic(within(g.t, 10*time.Second), name, partitions)
		return err
	})
}

// wantValues waits until a node has exactly these values.
func (g *group) wantValues(i int, topic string, partition int32, want []string) {
	g.t.Helper()
	testenv.Succeeds(g.t, fmt.Sprintf("node %d has %d values", i, len(want)), func() error {
		p, err := g.nodes[i].Partition(topic, partition)
		if err == nil && int(p.Next) < len(want) {
			err = fmt.Errorf("partition %d of %s ends at %d", partition, topic, p.Next)
		}
		return err
	})
	if got := g.nodes[i].values(g.t, topic, partition); !slices.Equal(got, want) {
		g.t.Fatalf("node %d has %d values, %d were written", i, len(got), len(want))
	}
}

// TestReplicationInClustersOfEachSize: in clusters of three, five and seven nodes, a follower that was down catches up,
// and all nodes have the same records.
func TestReplicationInClustersOfEachSize(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 5, 7} {
		runVirtual(t, fmt.Sprint(n), func(t *testing.T) {
			g := startGroup(t, n)
			g.createTopic("orders", 4)
			want := make([][]string, 4)
			write := func(from, to int) {
				for i := from; i < to; i++ {
					v := fmt.Sprintf("record %d", i)
					g.append("orders", int32(i%4), v)
					want[i%4] = append(want[i%4], v)
				}
			}
			write(0, 20)
			down := g.follower(bus.MetaShard)
			g.stop(down)
			write(20, 40)
			g.restart(down)
			write(40, 44)
			for i := range g.nodes {
				for p := range want {
					g.wantValues(i, "orders", int32(p), want[p])
				}
			}
		})
	}
}

// TestWritesAtFollower: a follower refuses a write and names the leader. If it forwards the write instead, the record
// can be read on the follower as soon as the write returns.
func TestWritesAtFollower(t *testing.T) { virtual(t, testWritesAtFollower) }
func testWritesAtFollower(t *testing.T) {
	g := startWithLeader(t) // among equal nodes, the first leader may hand its shard over to the follower at any moment
	ctx := within(t, 60*time.Second)
	f := g.nodes[g.follower(bus.MetaShard)]
	_, err := f.CreateTopic(ctx, "orders", 3)
	wantFault(t, err, fault.NotLeader, "not_leader")
	leader := g.leader(bus.MetaShard)
	if got := fault.As(err).Detail["leader"]; got != g.configs[leader].URL {
		t.Errorf("the leader is at %v, not at %s", got, g.configs[leader].URL)
	}
	through := f.Forwarding()
	if _, err := through.CreateTopic(ctx, "orders", 3); err != nil {
		t.Fatal(err)
	}
	for p := range int32(3) {
		for i := range 5 {
			a, err := through.Append(ctx, bus.Append{Topic: "orders", Partition: p, Block: block("x"), IdempotencyKey: fmt.Sprint(i)})
			if err != nil || int(a.Base) != i || a.BatchID == 0 {
				t.Fatalf("append %d to %d: %+v, %v", i, p, a, err)
			}
			if got := f.values(t, "orders", p); len(got) != i+1 {
				t.Fatalf("after append %d to %d the node has %d records", i, p, len(got))
			}
		}
	}
	g.do(bus.MetaShard, func(n *running) error {
		_, err := n.Transact(ctx, bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{{Key: "k", Value: []byte("v")}}})
		return err
	})
	if err := f.Confirm(ctx, bus.MetaShard); err != nil {
		t.Fatal(err)
	}
	if d, ok := f.doc(bus.MetaShard, "k"); !ok || string(d.Value) != "v" {
		t.Errorf("after a confirmation the node has %+v", d)
	}
}

// TestNodeWithoutQuorum: a node without a majority refuses writes and linearizable reads in time, and is ready again
// once the others are back.
func TestNodeWithoutQuorum(t *testing.T) { virtual(t, testNodeWithoutQuorum) }
func testNodeWithoutQuorum(t *testing.T) {
	g := startGroup(t, 3)
	g.createTopic("orders", 1)
	g.append("orders", 0, "x")
	g.stop(1)
	g.stop(2)
	alone := g.nodes[0]
	testenv.Eventually(t, "the node knows that it is alone", func() bool {
		return !slices.ContainsFunc(alone.shards.All(), func(s *shards.Shard) bool { return s.Leader().ID != 0 })
	})
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := alone.Append(ctx, bus.Append{Topic: "orders", Block: block("y")})
	wantFault(t, err, fault.Unavailable, "no_quorum")
	wantFault(t, alone.Confirm(ctx, bus.MetaShard), fault.Unavailable, "no_quorum")
	if got := alone.values(t, "orders", 0); len(got) != 1 {
		t.Errorf("the node has %d records", len(got))
	}
	g.restart(1)
	alone.awaitReady(t)
	g.append("orders", 0, "z")
	g.wantValues(0, "orders", 0, []string{"x", "z"})
	g.wantValues(1, "orders", 0, []string{"x", "z"})
}

// TestLeaderPriorities: the nodes with the highest priority share the leadership of the shards. When one stops, another
// leads its shards.
func TestLeaderPriorities(t *testing.T) { virtual(t, testLeaderPriorities) }
func testLeaderPriorities(t *testing.T) {
	g := startGroup(t, 3)
	leaders := func() map[int]int {
		found := make(map[int]int)
		for _, s := range g.nodes[0].shards.All() {
			found[g.leader(s.ID)]++
		}
		return found
	}
	testenv.Eventually(t, "every node leads", func() bool { return len(leaders()) == 3 })
	g.do(bus.MetaShard, func(n *running) error { return n.Transfer(within(t, 10*time.Second), bus.MetaShard, 3) })
	if g.leader(bus.MetaShard) != 2 || !g.nodes[2].shards.Get(bus.MetaShard).IsPinned() {
		t.Error("the leader has not moved, or not to stay")
	}
	g.stop(2)
	if g.leader(bus.MetaShard) == 2 {
		t.Error("a node that is gone leads")
	}
}

// TestLostIdentity: a node that comes back with an empty directory is refused.
func TestLostIdentity(t *testing.T) { virtual(t, testLostIdentity) }
func testLostIdentity(t *testing.T) {
	g := startGroup(t, 3)
	g.createTopic("orders", 1)
	g.stop(1)
	g.configs[1].Dir = t.TempDir()
	_, err := Open(t.Context(), listening(t, g.configs[1]))
	wantFault(t, err, fault.Conflict, "identity_lost")
}

// TestAppendWaitsForAllReplicas: an append with Everywhere waits for all nodes, also for one that is starting. If one
// stays down, the error says that the append is committed, and which node lacks it.
func TestAppendWaitsForAllReplicas(t *testing.T) { virtual(t, testAppendWaitsForAllReplicas) }
func testAppendWaitsForAllReplicas(t *testing.T) {
	g := startGroup(t, 3)
	g.createTopic("orders", 1)
	for _, n := range g.nodes {
		testenv.Eventually(t, "the node knows the topic", func() bool { _, ok := n.Topic("orders"); return ok })
	}
	g.append("orders", 0, "x")
	p, err := g.nodes[0].Partition("orders", 0)
	if err != nil {
		t.Fatal(err)
	}
	// The idempotency key prevents a duplicate if the leader changes during the call.
	everywhere := func(value string, patience time.Duration) (err error) {
		testenv.Eventually(t, value+" is committed", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, err = g.nodes[g.leader(p.Shard)].Append(ctx, bus.Append{Topic: "orders", Block: block(value), IdempotencyKey: value, Everywhere: true})
			return err == nil || fault.As(err).Detail["committed"] == true
		})
		return err
	}
	if err := everywhere("y", 20*time.Second); err != nil {
		t.Fatal(err)
	}
	for i, n := range g.nodes {
		if got := n.values(t, "orders", 0); !slices.Equal(got, []string{"x", "y"}) {
			t.Errorf("node %d has %v", i, got)
		}
	}
	down := g.follower(p.Shard)
	g.stop(down)
	err = everywhere("z", time.Second)
	wantFault(t, err, fault.Timeout, "unknown_outcome")
	if f := fault.As(err); f.Detail["committed"] != true || fmt.Sprint(f.Detail["missing"]) != "["+g.configs[down].NodeID+"]" {
		t.Errorf("%v", f.Detail)
	}
	g.wantValues(g.leader(p.Shard), "orders", 0, []string{"x", "y", "z"})
	answered := make(chan error, 1)
	leader := g.nodes[g.leader(p.Shard)]
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
		defer cancel()
		// The node may lose the leadership, and then has to forward the record.
		_, err := leader.Forwarding().Append(ctx, bus.Append{Topic: "orders", Block: block("v"), IdempotencyKey: "v", Everywhere: true})
		answered <- err
	}()
	testenv.Eventually(t, "the record is committed", func() bool { return len(leader.values(t, "orders", 0)) == 4 })
	g.restart(down)
	if err := <-answered; err != nil {
		t.Errorf("a node that was starting is not waited for: %v", err)
	}
	g.wantValues(down, "orders", 0, []string{"x", "y", "z", "v"})
}

func TestWithTopPriority(t *testing.T) {
	t.Parallel()
	for want, priorities := range map[int][]int{0: nil, 1: {1, 9, 3}, 2: {4, 1, 4}, 3: {0, 0, 0}} {
		var members []membership.Node
		for _, p := range priorities {
			members = append(members, membership.Node{Priority: p})
		}
		if got := membership.WithTopPriority(members); got != want {
			t.Errorf("%v: %d", priorities, got)
		}
	}
}
