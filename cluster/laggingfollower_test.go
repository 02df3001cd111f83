package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log/bus"
)

// laggingCase is a write at a follower that has not applied an earlier write.
type laggingCase struct {
	shard   uint64                                // in which the follower lags
	before  func(context.Context, services) error // at the leader, before the follower lags; may be nil
	earlier func(context.Context, services) error // at the leader, while the follower lags
	write   func(context.Context, services) error // at the follower
	done    func(leader *running) bool            // may be nil if it is enough that write succeeds
}

func produce(ctx context.Context, n services) error {
	_, err := n.Append(ctx, bus.Append{Topic: "t", Block: block("a", "b", "c")})
	return err
}

func createAgain(ctx context.Context, n services) error {
	if err := n.DeleteTopic(ctx, "t"); err != nil {
		return err
	}
	if _, err := n.CreateTopic(ctx, "t", 1); err != nil {
		return err
	}
	return produce(ctx, n)
}

func laggingCases() map[string]laggingCase {
	place := bus.GroupOffset{Topic: "t", Group: "g"}
	commit := func(ctx context.Context, n services) error {
		_, err := n.CommitGroup(ctx, place, 1)
		return err
	}
	trim := func(ctx context.Context, n services) error {
		_, _, err := n.DeleteBefore(ctx, "t", 0, 2)
		return err
	}
	trimmed := func(n *running) bool {
		p, err := n.Partition("t", 0)
		return err == nil && p.First == 2
	}
	cleanup := func(ctx context.Context, n services, c bus.Cleanup) error {
		return n.SetRetention(ctx, "t", bus.AnyPartition, bus.Retention{Cleanup: c})
	}
	return map[string]laggingCase{
		"deleting new records":            {shard: firstDataShard, earlier: produce, write: trim, done: trimmed},
		"deleting records of a new topic": {shard: bus.MetaShard, earlier: createAgain, write: trim, done: trimmed},
		"a commit in a new topic":         {shard: bus.MetaShard, earlier: createAgain, write: commit},
		"a commit at the limit": {
			shard: firstDataShard, write: commit,
			before: func(ctx context.Context, n services) error {
				return n.ResetGroup(ctx, bus.GroupOffset{Topic: "t", Group: "old"}, 0, nil)
			},
			earlier: func(ctx context.Context, n services) error {
				_, err := n.DeleteGroup(ctx, "t", "old")
				return err
			},
		},
		"a topic at the limit": {
			shard:   bus.MetaShard,
			earlier: func(ctx context.Context, n services) error { return n.DeleteTopic(ctx, "t") },
			write: func(ctx context.Context, n services) error {
				_, err := n.CreateHashedTopic(ctx, "other", 1, bus.XXHash)
				return err
			},
		},
		"compacting again": {
			shard: firstDataShard,
			earlier: func(ctx context.Context, n services) error {
				id, in := state.PartitionID{Topic: n.Topics.shards.Topic("t").ID}, n.Topics.shards.Get(firstDataShard)
				return proposeCompact(ctx, n.Topics.router, in, id, 2, 2)
			},
			before: produce,
			write:  func(ctx context.Context, n services) error { return cleanup(ctx, n, bus.CleanupCompact) },
			done: func(n *running) bool {
				p, err := n.Partition("t", 0)
				return err == nil && p.Deletions == 2
			},
		},
	}
}

// TestWritesAtLaggingFollower: a write takes account of what was acknowledged before it, even at a node that has not
// applied that yet.
func TestWritesAtLaggingFollower(t *testing.T) {
	t.Parallel()
	for name, c := range laggingCases() {
		runVirtual(t, name, func(t *testing.T) {
			g := startWithLeader(t, func(c *Config) { c.MaxGroups, c.MaxPartitions = 1, 1 })
			leader, follower, ctx := g.nodes[0], g.nodes[1], within(t, testenv.Patience)
			g.createTopic("t", 1)
			if c.before != nil {
				must(t, c.before(ctx, leader.Forwarding()))
			}
			must(t, follower.Barrier(ctx, firstDataShard))
			release := follower.hold(t, c.shard)
			must(t, c.earlier(ctx, leader.Forwarding()))
			// A write that does not wait for the follower returns long before the release. A write that waits is
			// correct regardless of when the release happens.
			time.AfterFunc(200*time.Millisecond, release)
			must(t, c.write(ctx, follower.Forwarding()))
			must(t, leader.Barrier(ctx, firstDataShard))
			if c.done != nil && !c.done(leader) {
				t.Error("the write has succeeded without its effect")
			}
		})
	}
}

// missMove moves the partition of a topic "t", in which the group "g" has committed offset 7. It returns a node that
// has removed the partition from the old shard, but whose topic table lags, as after the node was cut off.
func missMove(t *testing.T) (lagging *running, outdated *state.Topic) {
	t.Helper()
	g := startGroup(t, 3, func(c *Config) { c.DataShards, c.Members[0].Priority, c.intercept = 2, 2, brakes() })
	testenv.Eventually(t, "the first node leads all shards", func() bool {
		return !slices.ContainsFunc(g.nodes[0].shards.All(), func(s *shards.Shard) bool { return !s.Leads() })
	})
	g.createTopic("t", 1)
	ctx, leader := within(t, testenv.Patience), g.nodes[0]
	lagging = g.nodes[1]
	must(t, lagging.Barrier(ctx, bus.MetaShard))
	outdated = lagging.shards.Topic("t")
	id, from, to := state.PartitionID{Topic: outdated.ID}, outdated.Shards[0], uint64(firstDataShard)
	if to == from {
		to++
	}
	call := func(shard uint64, command []byte) {
		_, err := leader.Topics.forwarding.Call(ctx, leader.shards.Get(shard), len(command), func(dst []byte) []byte {
			return append(dst, command...)
		})
		must(t, err)
	}
	release := lagging.hold(t, bus.MetaShard)
	call(to, proposal.EncodeOpen(nil, id.Topic, []int32{0}))
	call(to, proposal.EncodeCommit(nil, state.GroupID{PartitionID: id, Group: "g"}, 7))
	call(bus.MetaShard, (&proposal.Reassign{From: from, To: to, Partitions: []state.PartitionID{id}}).Encode(nil))
	call(from, proposal.EncodeRemovePartitions(nil, []state.PartitionID{id}))
	must(t, lagging.shards.ConfirmShard(ctx, from))
	time.AfterFunc(200*time.Millisecond, release)
	return lagging, outdated
}

// TestMissedMoveOpensNothing: a node that has missed a move does not open the partition again in its old shard.
func TestMissedMoveOpensNothing(t *testing.T) { virtual(t, testMissedMoveOpensNothing) }
func testMissedMoveOpensNothing(t *testing.T) {
	r, topic := missMove(t)
	ctx := within(t, testenv.Patience)
	must(t, r.Topics.openPartitions(ctx, topic))
	must(t, r.Barrier(ctx, topic.Shards[0]))
	if open := r.shards.Store(topic.Shards[0]).Partitions(); len(open) > 0 {
		t.Errorf("the old shard has the partitions %v", open)
	}
}

// TestMissedMoveKeepsCommits: a node that has missed a move reads the offset of a group in the new shard.
func TestMissedMoveKeepsCommits(t *testing.T) { virtual(t, testMissedMoveKeepsCommits) }
func testMissedMoveKeepsCommits(t *testing.T) {
	r, _ := missMove(t)
	got, _, err := r.Commits(within(t, testenv.Patience), []bus.GroupOffset{{Group: "g", Topic: "t"}})
	if err != nil || got[0] == nil || got[0].Offset != 7 {
		t.Errorf("got %v, %v, want offset 7", got, err)
	}
}

// TestChangesReachProducers: every node knows of a change on which appends depend by the time it is acknowledged.
func TestChangesReachProducers(t *testing.T) { virtual(t, testChangesReachProducers) }
func testChangesReachProducers(t *testing.T) {
	g := startWithLeader(t)
	leader, follower, ctx := g.nodes[0], g.nodes[1], within(t, testenv.Patience)
	for name, change := range map[string]func(topic string) error{
		"partitions": func(topic string) error {
			_, err := leader.GrowTopic(ctx, topic, 2)
			return err
		},
		"deletion": func(topic string) error { return leader.DeleteTopic(ctx, topic) },
		"settings": func(topic string) error {
			return leader.ChangeSettings(ctx, topic, bus.AnyPartition, func(own *bus.TopicSettings) error {
				own.Named["max.message.bytes"] = "100"
				return nil
			})
		},
	} {
		g.createTopic(name, 1)
		other := leader.peers.Members().Others[follower.ID()]
		testenv.Eventually(t, "the leader sees that the follower has caught up", func() bool {
			status := other.Status()
			return status != nil && status.Applied[bus.MetaShard] >= other.MissedIndex.Load()
		})
		time.AfterFunc(200*time.Millisecond, follower.hold(t, bus.MetaShard))
		must(t, change(name))
		if follower.shards.Meta().Store.Applied() < leader.shards.Meta().Store.Applied() {
			t.Errorf("%s: the change is acknowledged before the follower has it", name)
		}
	}
}

// TestTransferToTheLeader: a follower does not answer a leader transfer from its own, possibly outdated, knowledge of
// the leader.
func TestTransferToTheLeader(t *testing.T) { virtual(t, testTransferToTheLeader) }
func testTransferToTheLeader(t *testing.T) {
	g := startWithLeader(t)
	leader, follower, ctx := g.nodes[0], g.nodes[1], within(t, testenv.Patience)
	must(t, follower.Confirm(ctx, firstDataShard))
	must(t, follower.Transfer(ctx, firstDataShard, leader.ID()))
	if !leader.shards.Get(firstDataShard).IsPinned() {
		t.Error("the leader has not been told to remain it")
	}
}
