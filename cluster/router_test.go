package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"leat/cluster/membership"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestUnknownLeader: a node whose list of members lacks the leader, which has just joined, waits for the list. It
// does not send clients to an empty address.
func TestUnknownLeader(t *testing.T) { virtual(t, testUnknownLeader) }
func testUnknownLeader(t *testing.T) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	n := g.nodes[1]
	if _, err := n.AwaitPartition(within(t, testenv.Patience), "orders", 0); err != nil {
		t.Fatal(err)
	}
	write := func(n services, d time.Duration) error {
		_, err := n.Append(within(t, d), bus.Append{Topic: "orders", Block: block("x")})
		return err
	}
	known := n.peers.Members()
	unknown := known.Clone()
	unknown.Members = slices.DeleteFunc(unknown.Members, func(m membership.Member) bool { return m.ReplicaID == 1 })
	n.peers.Use(unknown, known.Version+1)
	wantFault(t, write(n.services, 200*time.Millisecond), fault.Unavailable, "no_quorum")
	wantFault(t, write(n.Forwarding(), 200*time.Millisecond), fault.Unavailable, "no_quorum")
	n.peers.Use(known.List, known.Version+2)
	wantFault(t, write(n.services, 20*time.Second), fault.NotLeader, "not_leader")
	if err := write(n.Forwarding(), 20*time.Second); err != nil {
		t.Error(err)
	}
}

// TestWriteDuringLeaderShutdown: a write that the leader refuses because it is shutting down is executed by the next
// leader.
func TestWriteDuringLeaderShutdown(t *testing.T) { virtual(t, testWriteDuringLeaderShutdown) }
func testWriteDuringLeaderShutdown(t *testing.T) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	ending, next := g.nodes[0], g.nodes[1]
	if _, err := next.AwaitPartition(within(t, testenv.Patience), "orders", 0); err != nil {
		t.Fatal(err)
	}
	over, end := context.WithCancel(t.Context())
	end()
	ending.shards.Get(firstDataShard).Coalescer.Run(over, 0) // this closes the coalescer
	write := func(n *running, d time.Duration) error {
		_, err := n.Forwarding().Append(within(t, d), bus.Append{Topic: "orders", Block: block("x")})
		return err
	}
	if f := fault.As(write(next, 200*time.Millisecond)); f == nil || f.Code != "no_quorum" && f.Code != "unknown_outcome" {
		t.Fatalf("got %v while nobody takes writes", f)
	}
	must(t, ending.Transfer(within(t, testenv.Patience), firstDataShard, next.ID()))
	for _, n := range g.nodes[1:] {
		if err := write(n, 20*time.Second); err != nil {
			t.Error(err)
		}
	}
}

// TestHungLeader: a write that waits for a hung leader returns once another leader is elected. It is retried only if it
// has an idempotency key.
func TestHungLeader(t *testing.T) { virtual(t, testHungLeader) }
func testHungLeader(t *testing.T) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	hung, next, other := g.nodes[0], g.nodes[1], g.nodes[2]
	_, err := other.AwaitPartition(within(t, testenv.Patience), "orders", 0)
	must(t, err)
	queue := hung.shards.Get(firstDataShard).Coalescer
	must(t, queue.Hold(t.Context(), 20*time.Second))
	answers := map[string]chan error{"": make(chan error, 1), "key": make(chan error, 1)}
	for key, answer := range answers {
		before := queue.QueuedBytes()
		go func() {
			_, err := other.Forwarding().Append(within(t, testenv.Patience),
				bus.Append{Topic: "orders", Block: block("with " + key), IdempotencyKey: key})
			answer <- err
		}()
		testenv.Eventually(t, "the leader has the write", func() bool { return queue.QueuedBytes() > before })
	}
	must(t, hung.Transfer(within(t, testenv.Patience), firstDataShard, next.ID()))
	wantFault(t, <-answers[""], fault.Timeout, "unknown_outcome")
	must(t, <-answers["key"])
	g.wantValues(2, "orders", 0, []string{"with key"})
}

// TestHeartbeatsOutweighFailedPolls: a leader that sends heartbeats does not count as hung, even if its polls fail.
// Otherwise a write that was forwarded to it would be abandoned when it transfers the leadership.
func TestHeartbeatsOutweighFailedPolls(t *testing.T) { virtual(t, testHeartbeatsOutweighFailedPolls) }
func testHeartbeatsOutweighFailedPolls(t *testing.T) {
	g := startWithLeader(t)
	leader, peers := g.nodes[0].ID(), g.nodes[2].peers
	other := peers.Members().Others[leader]
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	testenv.Eventually(t, "the leader counts as working without a status", func() bool {
		return peers.Poll(cancelled, other) != nil && !peers.IsHung(leader) && other.Status() == nil
	})
	g.stop(0)
	testenv.Eventually(t, "the stopped node counts as hung", func() bool { return peers.IsHung(leader) })
}

// TestStoppingNodeGetsNoLeadership: a node that is shutting down is not given the leadership of any shard, even if it
// is the preferred leader.
func TestStoppingNodeGetsNoLeadership(t *testing.T) { virtual(t, testStoppingNodeGetsNoLeadership) }
func testStoppingNodeGetsNoLeadership(t *testing.T) {
	g := startWithLeader(t)
	ending, other := g.nodes[0], g.nodes[1]
	testenv.Eventually(t, "the node that leads is reached", func() bool { return other.control.Preferred(0) == ending.ID() })
	prefers := func() bool {
		return other.control.View.Poll(within(t, testenv.Patience), ending.ID()) && other.control.Preferred(0) == ending.ID()
	}
	if !prefers() {
		t.Error("it does not want what belongs to it")
	}
	ending.life.stopping.Store(true)
	if prefers() {
		t.Error("it wants it while it ends")
	}
	ending.life.stopping.Store(false)
	g.stop(0)
	if !ending.life.stopping.Load() {
		t.Error("it has ended, and has not told the others")
	}
}
