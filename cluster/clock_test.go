package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestClockSkewOfOneNode: a node starts with a wall clock that is an hour off. Whichever node then leads the shard, no
// document or record expires early, and log time follows the clocks of the other nodes.
func TestClockSkewOfOneNode(t *testing.T) {
	t.Parallel()
	const odd = 1
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		runVirtual(t, jump.String(), func(t *testing.T) {
			var off atomic.Int64
			i := 0
			g := startGroup(t, 3, func(c *Config) {
				c.DataShards = 1
				if i == odd {
					c.Clock = func() time.Time { return time.Now().Add(time.Duration(off.Load())) }
				}
				i++
			})
			const shard = firstDataShard
			g.createTopic("orders", 1)
			g.do(bus.MetaShard, func(n *running) error { // its leader knows the topic now, the other nodes soon
				return n.SetRetention(within(t, 10*time.Second), "orders", 0, bus.Retention{TTLMs: 10 * time.Minute.Milliseconds()})
			})
			g.append("orders", 0, "a record")
			g.do(shard, func(n *running) error {
				_, err := n.Transact(within(t, 10*time.Second), bus.Txn{Shard: shard, Puts: []bus.Doc{{Key: "k", Value: []byte("v"), TTLMs: 10 * time.Minute.Milliseconds()}}})
				return err
			})
			lead := func(node int) {
				t.Helper()
				testenv.Eventually(t, fmt.Sprintf("node %d leads", node), func() bool {
					err := g.nodes[g.leader(shard)].Transfer(within(t, 5*time.Second), shard, g.nodes[node].ID())
					return err == nil && g.nodes[node].shards.Get(shard).Leads()
				})
			}
			check := func(when string) {
				t.Helper()
				g.append("orders", 0, when)
				leader := g.nodes[g.leader(shard)]
				must(t, leader.NewTrimmer().TrimAll(within(t, 10*time.Second)))
				if ahead := time.Duration(leader.shards.Get(shard).Store.LogTimeMs()-time.Now().UnixMilli()) * time.Millisecond; ahead.Abs() > 30*time.Second {
					t.Errorf("%s: log time is %s ahead", when, ahead)
				}
				p, err := leader.Partition("orders", 0)
				must(t, err)
				if p.First != 0 {
					t.Errorf("%s: records before %d are gone", when, p.First)
				}
				if _, ok := leader.doc(shard, "k"); !ok {
					t.Errorf("%s: the document is gone", when)
				}
			}
			lead(odd)
			check("before")
			g.stop(odd)
			off.Store(int64(jump))
			g.restart(odd)
			check("another one leads")
			lead(odd)
			check("it leads")
			g.stop(0)
			check("it leads with one other")
			g.restart(0)
			lead(0)
			check("in the end")
		})
	}
}

// TestLogTimesAfterFailover: no record gets an append time before a time that LogTimes has returned. Log time keeps
// advancing on every node, although the next leader's clock is an hour behind it.
func TestLogTimesAfterFailover(t *testing.T) { virtual(t, testLogTimesAfterFailover) }
func testLogTimesAfterFailover(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	g.createTopic("orders", 1)
	var promised int64
	check := func(when string) {
		t.Helper()
		g.append("orders", 0, when)
		read := func(id state.PartitionID) reads.Silence { return reads.Silence{ID: id} }
		last, _, err := shards.ReadPartition(t.Context(), g.nodes[g.leader(firstDataShard)].shards, "orders", 0, read)
		if err != nil || last.LastMs < promised {
			t.Fatalf("%s: a record was appended %d ms before the log time: %v", when, promised-last.LastMs, err)
		}
		promised = last.LastMs
		for _, n := range g.nodes {
			if n == nil {
				continue
			}
			wanted := promised + 50
			testenv.Eventually(t, when+": log time moves", func() bool {
				if times, err := n.LogTimes(within(t, time.Second), "orders", wanted); err == nil {
					promised = max(promised, times[0].LogMs)
				}
				return promised >= wanted
			})
		}
	}
	check("at first")
	g.do(firstDataShard, func(n *running) error { // as if the clocks had been an hour ahead until now
		ahead := func(dst []byte) []byte { return proposal.EncodeAdvance(dst, promised+time.Hour.Milliseconds()) }
		_, err := n.Topics.forwarding.Call(within(t, 10*time.Second), n.shards.Get(firstDataShard), 32, ahead)
		return err
	})
	check("after the jump")
	leader := g.leader(firstDataShard)
	g.stop(leader)
	check("after the failover")
	g.restart(leader)
	check("after the restart")
}
