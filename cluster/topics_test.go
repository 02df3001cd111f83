package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// startWithLeader starts a group with one data shard, in which the first node leads both shards.
func startWithLeader(t *testing.T, change ...func(*Config)) *group {
	t.Helper()
	g := startGroup(t, 3, append(change, func(c *Config) { c.DataShards, c.Members[0].Priority, c.intercept = 1, 2, brakes() })...)
	for _, shard := range []uint64{bus.MetaShard, firstDataShard} {
		// Another node may win the first election. The nodes learn one by one that it has handed over.
		testenv.Eventually(t, "all nodes know that the first one leads", func() bool {
			first := g.nodes[0].shards.Get(shard).Leader()
			return !slices.ContainsFunc(g.nodes, func(r *running) bool {
				known := r.shards.Get(shard).Leader()
				return known.ID != g.nodes[0].ID() || known.Term != first.Term
			})
		})
	}
	return g
}

// gate makes goroutines wait while it is shut. Unlike a mutex, it lets virtual time pass. The zero value is open.
type gate struct{ opened atomic.Pointer[chan struct{}] }

// shut shuts an open gate, and returns a function that opens it again.
func (g *gate) shut() (open func()) {
	opened := make(chan struct{})
	g.opened.Store(&opened)
	return sync.OnceFunc(func() { close(opened) })
}

func (g *gate) pass() {
	if opened := g.opened.Load(); opened != nil {
		<-*opened
	}
}

// brake is a state machine that can be kept from applying entries. Dragonboat holds a mutex meanwhile, so virtual time
// would stop if the replica were asked for its members or a snapshot.
type brake struct {
	sm.IOnDiskStateMachine
	gate
}

// Update waits while the brake is held.
func (b *brake) Update(entries []sm.Entry) ([]sm.Entry, error) {
	b.pass()
	return b.IOnDiskStateMachine.Update(entries)
}

// brakes puts a brake in front of each state machine of a node. Called with a nil machine, the interceptor returns the
// brake of a shard.
func brakes() func(uint64, sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
	var all sync.Map
	return func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		if m != nil {
			all.Store(shard, &brake{IOnDiskStateMachine: m})
		}
		b, _ := all.Load(shard)
		return b.(*brake)
	}
}

// hold stops a node from applying the entries of a shard, until the returned function is called or the test ends.
func (r *running) hold(t *testing.T, shard uint64) (release func()) {
	synctest.Wait() // for an Update that has passed the gate
	release = r.config.intercept(shard, nil).(*brake).shut()
	t.Cleanup(release)
	return release
}

// TestLaggingNodeWaitsForNewTopic: a node that has not yet applied the creation of a topic or its partitions waits for
// it, instead of reporting an unknown topic.
func TestLaggingNodeWaitsForNewTopic(t *testing.T) { virtual(t, testLaggingNodeWaitsForNewTopic) }
func testLaggingNodeWaitsForNewTopic(t *testing.T) {
	g := startWithLeader(t)
	behind := g.nodes[1]
	for _, s := range behind.shards.All() {
		id := s.ID
		name := fmt.Sprint("topic-", id)
		release := behind.hold(t, id)
		g.createTopic(name, 2)
		if id != bus.MetaShard {
			testenv.Eventually(t, "the topic is in the table", func() bool { _, ok := behind.Topic(name); return ok })
		}
		_, here := behind.Partition(name, 1)
		_, waiting := behind.AwaitPartition(within(t, 300*time.Millisecond), name, 1)
		_, _, deleting := behind.Forwarding().DeleteBefore(within(t, 300*time.Millisecond), name, 1, 0)
		release()
		wantFault(t, here, fault.NotFound, "unknown_topic") // otherwise this test proves nothing
		wantFault(t, waiting, fault.Unavailable, "no_quorum")
		wantFault(t, deleting, fault.Unavailable, "no_quorum")
		if p, err := behind.AwaitPartition(within(t, testenv.Patience), name, 1); err != nil || p.Shard != firstDataShard || p.Partition != 1 {
			t.Errorf("%+v, %v", p, err)
		}
	}
	_, err := behind.AwaitPartition(within(t, testenv.Patience), "none", 0)
	wantFault(t, err, fault.NotFound, "unknown_topic")
}

// TestForwardedTopicCreationTimesOut: a node that forwards the creation of a topic, and does not apply it in time, does
// not report an unknown topic.
func TestForwardedTopicCreationTimesOut(t *testing.T) { virtual(t, testForwardedTopicCreationTimesOut) }
func testForwardedTopicCreationTimesOut(t *testing.T) {
	g := startWithLeader(t)
	behind := g.nodes[1]
	// The first creation also records which commands the cluster supports.
	if _, err := behind.Forwarding().CreateTopic(within(t, testenv.Patience), "first", 1); err != nil {
		t.Fatal(err)
	}
	release := behind.hold(t, bus.MetaShard)
	_, err := behind.Forwarding().CreateTopic(within(t, time.Second), "orders", 1)
	release()
	wantFault(t, err, fault.Timeout, "unknown_outcome")
}

// TestRecreatedTopicAtLaggingNode: a topic was deleted and created again, and one node knows only the old topic. No
// change through that node goes to the old topic, where it would be lost.
func TestRecreatedTopicAtLaggingNode(t *testing.T) { virtual(t, testRecreatedTopicAtLaggingNode) }
func testRecreatedTopicAtLaggingNode(t *testing.T) {
	g := startWithLeader(t)
	behind := g.nodes[1]
	changes := map[string]func(context.Context) error{
		"append": func(ctx context.Context) error {
			_, err := behind.Forwarding().Append(ctx, bus.Append{Topic: "orders", Block: block("new")})
			return err
		},
		"retention": func(ctx context.Context) error {
			return behind.Forwarding().SetRetention(ctx, "orders", 0, bus.Retention{MaxBytes: 1 << 20})
		},
		"partitions": func(ctx context.Context) error {
			_, err := behind.Forwarding().GrowTopic(ctx, "orders", 2)
			return err
		},
	}
	g.createTopic("orders", 1)
	testenv.Eventually(t, "the node knows the topic", func() bool { _, err := behind.Partition("orders", 0); return err == nil })
	release := behind.hold(t, bus.MetaShard)
	must(t, g.nodes[0].DeleteTopic(within(t, testenv.Patience), "orders"))
	g.createTopic("orders", 1)
	for name, change := range changes {
		if err := change(within(t, 300*time.Millisecond)); err == nil {
			t.Errorf("%s: done in the old topic", name)
		}
	}
	release()
	for name, change := range changes {
		if err := change(within(t, testenv.Patience)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	g.wantValues(0, "orders", 0, []string{"new"})
	topic := g.nodes[0].shards.Topic("orders")
	if policy, err := g.nodes[0].PartitionRetention(topic.Name, 0); err != nil || policy.MaxBytes != 1<<20 || len(topic.Shards) != 2 {
		t.Errorf("the topic has %d partitions and the policy %+v, %v", len(topic.Shards), policy, err)
	}
}

// TestDeleteTopicAtLaggingNode: deleting a topic removes its partitions, even if the deleting node has not yet applied
// their creation.
func TestDeleteTopicAtLaggingNode(t *testing.T) { virtual(t, testDeleteTopicAtLaggingNode) }
func testDeleteTopicAtLaggingNode(t *testing.T) {
	g := startWithLeader(t)
	behind := g.nodes[1]
	release := behind.hold(t, firstDataShard)
	g.createTopic("orders", 1)
	testenv.Eventually(t, "the topic is in the table", func() bool { _, ok := behind.Topic("orders"); return ok })
	made, _ := behind.Topic("orders")
	deleted := make(chan error, 1)
	go func() { deleted <- behind.Forwarding().DeleteTopic(within(t, testenv.Patience), "orders") }()
	testenv.Eventually(t, "the topic is out of the table", func() bool { _, ok := g.nodes[0].Topic("orders"); return !ok })
	release()
	must(t, <-deleted)
	for i, n := range g.nodes {
		testenv.Eventually(t, fmt.Sprintf("node %d has dropped its partitions", i), func() bool {
			must(t, n.Barrier(within(t, testenv.Patience), bus.MetaShard))
			return !slices.Contains(n.shards.Get(firstDataShard).Store.TopicIDs(), made.ID)
		})
	}
}

// TestReadsOpenAListedPartition: a topic that is in the table exists, even if its shard has not opened the partition
// yet, as after the shard was down.
func TestReadsOpenAListedPartition(t *testing.T) { virtual(t, testReadsOpenAListedPartition) }
func testReadsOpenAListedPartition(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, testenv.Patience)
	synctest.Wait() // for the first reconciliation
	for name, read := range map[string]func(context.Context, string, int32) (bus.Partition, error){
		"awaited": r.AwaitPartition, "latest": r.LatestPartition,
	} {
		_, err := r.shards.Meta().Call(ctx, 64, func(b []byte) []byte {
			return proposal.EncodeCreateTopic(b, state.Topic{Name: name, Shards: []uint64{firstDataShard}})
		})
		must(t, err)
		if p, err := read(ctx, name, 0); err != nil || p.Shard != firstDataShard {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}
