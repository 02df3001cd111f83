package cluster

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestTopicDeletedWhileItMoves: a topic, or the log of a query, is deleted at each step of a move. Its files are
// removed from both shards on every node, without waiting for the periodic reconciliation.
func TestTopicDeletedWhileItMoves(t *testing.T) { virtual(t, testTopicDeletedWhileItMoves) }
func testTopicDeletedWhileItMoves(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.CompareEvery, c.CheckpointEvery = time.Hour, 50*time.Millisecond })
	const old, next = firstDataShard, firstDataShard + 1
	// The leader of the metadata shard checks its own shards when it is elected, so another node has to lead these.
	for shard, leader := range map[uint64]uint64{bus.MetaShard: 1, old: 2, next: 2} {
		g.do(shard, func(n *running) error { return n.Transfer(within(t, testenv.Patience), shard, leader) })
	}
	r, ctx := g.nodes[0], within(t, testenv.Patience)
	call := func(shard uint64, encode func([]byte) []byte) {
		_, err := r.Node.Topics.forwarding.Call(ctx, r.shards.Get(shard), 64, encode)
		must(t, err)
	}
	steps := []func(id state.PartitionID){
		func(id state.PartitionID) {
			call(next, func(dst []byte) []byte { return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id}}) })
			call(next, (&proposal.Import{Partition: id, Runs: []proposal.Run{{TimeMs: 1, Block: block("x")}}}).Encode)
		},
		func(id state.PartitionID) {
			call(old, func(dst []byte) []byte {
				return proposal.EncodeSetMoveState(dst, state.Fenced, []state.PartitionID{id})
			})
		},
		func(id state.PartitionID) {
			call(next, func(dst []byte) []byte {
				return proposal.EncodeSetMoveState(dst, state.Settled, []state.PartitionID{id})
			})
		},
		func(id state.PartitionID) {
			call(bus.MetaShard, (&proposal.Reassign{From: old, To: next, Partitions: []state.PartitionID{id}}).Encode)
		},
	}
	for before := range len(steps) + 1 {
		for _, internal := range []bool{false, true} {
			name := fmt.Sprint("topic", before, internal)
			topic, err := r.Node.Forwarding.Topics.create(ctx, state.Topic{Name: name, Internal: internal, Shards: []uint64{old}})
			must(t, err)
			_, err = r.Forwarding().Append(ctx, bus.Append{Topic: name, Block: block("x")})
			must(t, err)
			for _, step := range steps[:before] {
				step(state.PartitionID{Topic: topic.ID})
			}
			must(t, r.Node.Forwarding.Topics.DeleteTopic(ctx, name))
			for _, step := range steps[before:] {
				step(state.PartitionID{Topic: topic.ID})
			}
		}
	}
	g.createTopic("kept", 1)
	g.append("kept", 0, "x")
	testenv.Succeeds(t, "only the files of the remaining topic are left", func() error {
		for _, c := range g.configs {
			if dirs, _ := filepath.Glob(filepath.Join(c.Dir, "shards", "*", "p", "*")); len(dirs) != 1 {
				return fmt.Errorf("node %s has %v", c.NodeID, dirs)
			}
		}
		return nil
	})
	g.wantValues(0, "kept", 0, []string{"x"})
}
