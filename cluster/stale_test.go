package cluster

import (
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestOutdatedLeaderForwardsNothing: a node that has not noticed the end of its term submits a proposal to raft. The
// proposal does not reach the new leader, and the node knows that it was not written.
func TestOutdatedLeaderForwardsNothing(t *testing.T) { virtual(t, testOutdatedLeaderForwardsNothing) }
func testOutdatedLeaderForwardsNothing(t *testing.T) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	_, err := g.nodes[1].LatestPartition(within(t, testenv.Patience), "orders", 0)
	must(t, err)
	s := g.nodes[1].shards.Get(firstDataShard)
	lead := s.Leader()
	setLeader := func(id uint64) {
		g.nodes[1].shards.LeaderUpdated(raftio.LeaderInfo{ShardID: s.ID, ReplicaID: s.ReplicaID, LeaderID: id, Term: lead.Term})
	}
	setLeader(s.Self)
	answer := make(chan error, 1)
	go func() {
		_, _, err := s.Propose(within(t, testenv.Patience), lead.Term, proposal.EncodeTick(proposal.Begin(nil)), func() {})
		answer <- err
	}()
	time.Sleep(2 * shards.TickMs * time.Millisecond) // raft handles the proposal
	setLeader(lead.ID)
	wantFault(t, <-answer, fault.Unavailable, "no_quorum")
}

// TestWritesOfAnEndedTerm: a write waits in the queue of the leader while the term ends. If its request depends on the
// term, it is refused, even if the node is the leader again. Otherwise it is stored once.
func TestWritesOfAnEndedTerm(t *testing.T) { virtual(t, testWritesOfAnEndedTerm) }
func testWritesOfAnEndedTerm(t *testing.T) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	first, second := g.nodes[0], g.nodes[1]
	queue := first.shards.Get(firstDataShard).Coalescer
	moveTo := func(n *running) {
		must(t, first.Forwarding().Transfer(within(t, testenv.Patience), firstDataShard, n.ID()))
		testenv.Eventually(t, "the first node knows the leader", func() bool {
			return first.shards.Get(firstDataShard).Leader().ID == n.ID()
		})
	}
	var want []string
	for _, leaders := range [][]*running{{second}, {second, first}} {
		moveTo(first)
		must(t, queue.Hold(t.Context(), testenv.Patience))
		answers := make(map[uint64]chan error)
		for shard, value := range map[uint64]string{0: "any term", firstDataShard: "stale", arrival.EachShard: "stale"} {
			ctx := arrival.NewContext(within(t, testenv.Patience), &arrival.Stamp{At: time.Now(), Shard: shard})
			answer, before := make(chan error, 1), queue.QueuedBytes()
			answers[shard] = answer
			go func() {
				_, err := first.Forwarding().Append(ctx, bus.Append{Topic: "orders", Block: block(value)})
				answer <- err
			}()
			testenv.Eventually(t, "the write is queued", func() bool { return queue.QueuedBytes() > before })
		}
		for _, n := range leaders {
			moveTo(n)
		}
		queue.Release()
		wantFault(t, <-answers[firstDataShard], fault.NotLeader, "not_leader")
		wantFault(t, <-answers[arrival.EachShard], fault.NotLeader, "not_leader")
		must(t, <-answers[0])
		want = append(want, "any term")
		g.wantValues(2, "orders", 0, want)
	}

	// A coordinator writes to other shards than its own.
	ctx := arrival.NewContext(within(t, testenv.Patience), &arrival.Stamp{At: time.Now(), Shard: bus.MetaShard})
	_, err := first.Forwarding().Append(ctx, bus.Append{Topic: "orders", Block: block("in time")})
	must(t, err)
	must(t, first.Transfer(within(t, testenv.Patience), bus.MetaShard, second.ID()))
	_, err = first.Forwarding().Append(ctx, bus.Append{Topic: "orders", Block: block("stale")})
	wantFault(t, err, fault.NotLeader, "not_leader")
	g.wantValues(2, "orders", 0, append(want, "in time"))
}

// TestLateForwardedCommand: the leader executes a forwarded command that arrives late only if the sender is still
// waiting for it.
func TestLateForwardedCommand(t *testing.T) { virtual(t, testLateForwardedCommand) }
func testLateForwardedCommand(t *testing.T) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	leader, sender := g.nodes[0].ID(), g.nodes[1].peers
	for name, c := range map[string]struct {
		wanted, released bool
		refusal          string
	}{
		"the sender waits":        {wanted: true},
		"the request is stale":    {refusal: "no_quorum"},
		"the sender has given up": {wanted: true, released: true, refusal: "no_quorum"},
	} {
		ticket, release := g.nodes[1].Topics.router.NewTicket(leader, func() bool { return c.wanted })
		ticket.SentMs -= time.Minute.Milliseconds()
		if c.released {
			release()
		}
		command := routing.Forwarded{
			Shard: firstDataShard, Body: proposal.EncodeTick(nil), TimeoutMs: testenv.Patience.Milliseconds(), Ticket: ticket,
		}
		var a routing.Reply
		must(t, sender.Network.Call(within(t, testenv.Patience), sender.Name(leader), "Do", &command, &a))
		if a.Refusal.Code != c.refusal || (a.Outcome.Index == 0) != (c.refusal != "") {
			t.Errorf("%s: got %+v, want the refusal %q", name, a, c.refusal)
		}
	}
}
