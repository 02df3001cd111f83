package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// table is the expected latest value of each key of a compacted partition.
type table struct {
	*group
	rng    *rand.Rand
	values map[string]string
}

// write changes and deletes keys.
func (c *table) write(n int) {
	for range n {
		key := strconv.Itoa(c.rng.IntN(20))
		var b log.Block
		if c.rng.IntN(4) == 0 {
			b.Add([]byte(key), nil)
			delete(c.values, key)
		} else {
			c.values[key] = fmt.Sprint(c.rng.Uint32(), strings.Repeat("x", 1000))
			b.Add([]byte(key), []byte(c.values[key]))
		}
		c.do(firstDataShard, func(n *running) error {
			ctx := within(c.t, testenv.Patience)
			if _, err := n.AwaitPartition(ctx, "prices", 0); err != nil { // this node may not know the topic yet
				return err
			}
			_, err := n.Append(ctx, bus.Append{Topic: "prices", Block: b})
			return err
		})
	}
}

// read returns the latest value of each key, the number of records and the number of tombstones.
func (r *running) read(t testing.TB) (values map[string]string, records, deletions int) {
	t.Helper()
	p, err := r.Partition("prices", 0)
	must(t, err)
	values = map[string]string{}
	for from := p.First; from < p.Next; {
		frames, err := r.Read("prices", 0, from, 10_000, nil)
		if fault.KindOf(err) == fault.Unavailable {
			time.Sleep(10 * time.Millisecond) // wait for the repair of damaged records
			continue
		}
		must(t, err)
		c := frames.Records(from)
		for rec, ok := c.Next(); ok; rec, ok = c.Next() {
			records++
			values[string(rec.Key)] = string(rec.Value)
			if rec.Null() {
				delete(values, string(rec.Key))
				deletions++
			}
		}
		must(t, c.Err())
		from = frames.Next()
	}
	return values, records, deletions
}

// awaitValues waits until every node has the expected values.
func (c *table) awaitValues(what string) {
	c.t.Helper()
	for _, n := range c.nodes {
		testenv.Eventually(c.t, what, func() bool {
			got, _, _ := n.read(c.t)
			return reflect.DeepEqual(got, c.values)
		})
	}
}

// compacted waits until no node has more than the given number of records.
func (c *table) compacted(most int) {
	c.t.Helper()
	testenv.Eventually(c.t, "every node has compacted the partition", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *running) bool {
			_, records, _ := n.read(c.t)
			return records > most
		})
	})
}

// TestCompactedTopic: every replica keeps the newest record of each key, also after a restart, damage, a snapshot and a
// backup.
func TestCompactedTopic(t *testing.T) { virtual(t, testCompactedTopic) }
func testCompactedTopic(t *testing.T) {
	testenv.Slow(t)
	clock := newWallClock()
	c := &table{rng: rand.New(rand.NewPCG(1, 1)), values: map[string]string{}}
	c.group = startGroup(t, 3, func(c *Config) {
		c.DataShards, c.Clock, c.CheckpointEvery = 1, clock.now, 50*time.Millisecond
	})
	c.createTopic("prices", 1)
	c.do(bus.MetaShard, func(n *running) error {
		policy := bus.Retention{Cleanup: bus.CleanupCompact, DeletionsMs: 3600_000}
		return n.Forwarding().SetRetention(within(t, testenv.Patience), "prices", bus.AnyPartition, policy)
	})
	dir := t.TempDir()
	c.write(200)
	c.nodes[0].continueBackup(t, filepath.Join(dir, "first"), "")
	c.awaitValues("the first records arrive")
	clock.advance(2 * time.Hour)
	c.compacted(21)
	c.awaitValues("the table after a compaction")

	c.stop(1)
	c.write(100)
	clock.advance(2 * time.Hour)
	c.restart(1)
	c.write(1)
	clock.advance(2 * time.Hour)
	c.compacted(22)
	testenv.Eventually(t, "the deletions go", func() bool {
		clock.advance(2 * time.Hour)
		_, _, deletions := c.nodes[2].read(t)
		return deletions <= 1
	})
	c.awaitValues("the table after a restart")
	for _, value := range c.values {
		flip(t, c.configs[1].Dir, value[:12])
		break
	}
	c.awaitValues("the table after a repair")

	for _, n := range c.nodes {
		n.maintenance.CompactRaftLog(t.Context())
	}
	c.add("d")
	c.awaitMembers("a", "b", "c", "d")
	c.awaitValues("the table of a node that got a snapshot")
	c.nodes[3].continueBackup(t, filepath.Join(dir, "second"), filepath.Join(dir, "first"))
	restored := start(t, Config{Dir: t.TempDir(), Restore: filepath.Join(dir, "second")})
	if got, _, _ := restored.read(t); !reflect.DeepEqual(got, c.values) {
		t.Errorf("restored: %v, want %v", got, c.values)
	}
	_, err := restored.Append(within(t, testenv.Patience), bus.Append{Topic: "prices", Block: block("no key")})
	wantFault(t, err, fault.Invalid, "missing_key")
	_, err = restored.Transact(within(t, testenv.Patience), bus.Txn{Shard: firstDataShard, Appends: []bus.Append{
		{Topic: "prices", Block: block("no key")},
	}})
	wantFault(t, err, fault.Invalid, "missing_key")
}

// TestCompactionThreshold: a partition is compacted once it has 4 MiB of new records, whichever segments they are in. A
// smaller amount waits for a deadline, see TestCompactionLags.
func TestCompactionThreshold(t *testing.T) { virtual(t, testCompactionThreshold) }
func testCompactionThreshold(t *testing.T) {
	n := start(t, Config{Dir: t.TempDir(), DataShards: 1, CheckpointEvery: time.Hour})
	ctx, shard := within(t, testenv.Patience), n.shards.FindLocal(firstDataShard)
	_, err := n.CreateTopicWith(ctx, "prices", 1, bus.XXHash, bus.TopicSettings{
		Retention: bus.Retention{Cleanup: bus.CleanupCompact},
	})
	must(t, err)
	topic, compactor := n.shards.Topic("prices"), n.NewCompactor()
	id := state.PartitionID{Topic: topic.ID}
	var b log.Block
	b.Add([]byte("key"), make([]byte, 1<<20)) // a quarter of the threshold
	for _, step := range []struct {
		appended int
		seal     bool
		want     int
	}{{3, false, 3}, {1, false, 1}, {2, true, 3}, {1, false, 4}, {1, false, 1}} {
		for range step.appended {
			_, err := n.Append(ctx, bus.Append{Topic: "prices", Block: b})
			must(t, err)
		}
		_, p, _, _ := shard.Store.Compaction(id)
		if step.seal { // as if the segment were full
			must(t, p.Seal())
		}
		must(t, shard.Machine.Sync())
		must(t, compactor.CompactAll(ctx))
		if _, records, _ := n.read(t); records != step.want {
			t.Fatalf("step %+v: %d records are left", step, records)
		}
	}
}

// proposeCompact sets the compaction offsets of a partition, as the leader of its shard does.
func proposeCompact(ctx context.Context, r *routing.Router, s *shards.Shard, id state.PartitionID, through, deletions log.Offset) error {
	_, err := r.Call(ctx, s, 64, func(dst []byte) []byte { return proposal.EncodeCompact(dst, id, through, deletions) })
	return err
}
