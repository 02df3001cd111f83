package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"sync"
	"testing"
	"time"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// SetRetention replaces the bounds of a policy, and its other fields if they are set.
func (s services) SetRetention(ctx context.Context, topic string, partition int32, r bus.Retention) error {
	return s.ChangeSettings(ctx, topic, partition, func(own *bus.TopicSettings) error {
		r.Cleanup, r.DeletionsMs = cmp.Or(r.Cleanup, own.Retention.Cleanup), cmp.Or(r.DeletionsMs, own.Retention.DeletionsMs)
		own.Retention = r
		return nil
	})
}

// TestConcurrentSettings creates and changes a topic through all nodes at once. One creation wins with its settings, no
// change is lost, and the settings are the same after a restart and in a backup.
func TestConcurrentSettings(t *testing.T) { virtual(t, testConcurrentSettings) }
func testConcurrentSettings(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	ctx := within(t, testenv.Patience)
	var running sync.WaitGroup
	created := make(chan bus.TopicSettings, len(g.nodes))
	for i, n := range g.nodes {
		running.Go(func() {
			own := bus.TopicSettings{Retention: bus.Retention{TTLMs: bus.NoBound}, Named: bus.NamedSettings{"by": strconv.Itoa(i)}}
			own.Intake = bus.Intake{EnforceSchema: true, KeyField: "id", Webhook: &bus.Webhook{SecretEnv: []string{"S"}}}
			if _, err := n.Forwarding().CreateTopicWith(ctx, "t", 2, bus.Murmur2, own); err == nil {
				created <- own
			} else if fault.KindOf(err) != fault.Conflict {
				t.Error(err)
			}
		})
	}
	running.Wait()
	if len(created) != 1 {
		t.Fatalf("%d nodes have created the topic", len(created))
	}
	want := <-created
	for i := range 12 {
		name := fmt.Sprint("setting", i)
		want.Named[name], want.Retention.MaxBytes = "set", want.Retention.MaxBytes+1
		running.Go(func() {
			err := g.nodes[i%3].Forwarding().ChangeSettings(ctx, "t", bus.AnyPartition, func(own *bus.TopicSettings) error {
				own.Named[name], own.Retention.MaxBytes = "set", own.Retention.MaxBytes+1
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	backup := g.nodes[0].backUp(t)
	g.stop(1)
	g.restart(1)
	restored := start(t, Config{Dir: t.TempDir(), Restore: backup})
	for i, n := range append(g.nodes[:3:3], restored) {
		must(t, n.Confirm(ctx, bus.MetaShard))
		if got, err := n.Storage.Settings("t"); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("node %d has %+v, %v, want %+v", i, got, err, want)
		}
	}
	must(t, restored.DeleteTopic(ctx, "t"))
	if left := restored.docs(bus.MetaShard, "retention/"); len(left) > 0 {
		t.Errorf("the deleted topic has left %+v", left)
	}
}

// TestCompactionBeginsAndEnds: a partition requires keys while its topic is compacted, and only then.
func TestCompactionBeginsAndEnds(t *testing.T) { virtual(t, testCompactionBeginsAndEnds) }
func testCompactionBeginsAndEnds(t *testing.T) {
	c := Config{Dir: t.TempDir(), CheckpointEvery: time.Hour} // so that only the calls change the partitions
	r, ctx := start(t, c), within(t, testenv.Patience)
	check := func(when string, n *running, partitions int32, compacted bool) {
		t.Helper()
		for p := range partitions {
			_, err := n.Append(ctx, bus.Append{Topic: "t", Partition: p, Block: block("no key")})
			if refused := fault.KindOf(err) == fault.Invalid; refused != compacted || !refused && err != nil {
				t.Errorf("%s, a record without a key for partition %d: %v", when, p, err)
			}
		}
	}
	_, err := r.CreateTopicWith(ctx, "t", 1, bus.XXHash, bus.TopicSettings{Retention: bus.Retention{Cleanup: bus.CleanupCompact}})
	must(t, err)
	check("after the creation", r, 1, true)
	_, err = r.GrowTopic(ctx, "t", 3)
	must(t, err)
	check("with more partitions", r, 3, true)
	for _, cleanup := range []bus.Cleanup{bus.CleanupDelete, bus.CleanupBoth, bus.CleanupCompact, bus.CleanupNone} {
		must(t, r.SetRetention(ctx, "t", bus.AnyPartition, bus.Retention{Cleanup: cleanup}))
		check("with the cleanup "+string(cleanup), r, 3, cleanup.Compacts())
	}
	r = start(t, Config{Dir: t.TempDir(), Restore: r.backUp(t), CheckpointEvery: 20 * time.Millisecond})
	check("in a backup", r, 3, false)

	// Release 0.3 changed only the policy when a topic went back to "delete".
	topic := r.shards.Topic("t")
	id, shard := state.PartitionID{Topic: topic.ID}, r.shards.Get(topic.Shards[0])
	must(t, proposeCompact(ctx, r.Documents.router, shard, id, 0, 0))
	testenv.Succeeds(t, "the partition follows the policy", func() error {
		_, err := r.Append(ctx, bus.Append{Topic: "t", Block: block("no key")})
		return err
	})
}

// TestCompactionLags runs the compaction manually, at chosen times.
func TestCompactionLags(t *testing.T) {
	t.Parallel()
	const hour, day, written = "3600000", "86400000", 100
	for name, test := range map[string]struct {
		named     bus.NamedSettings
		deletions time.Duration
		large     int           // extra records of 1 MiB each, which exceed the threshold of compaction
		kept, due time.Duration // at age kept all records still exist, and at age due they are compacted
	}{
		"neither":              {nil, 24 * time.Hour, 0, 23 * time.Hour, 25 * time.Hour},
		"a minimum":            {bus.NamedSettings{bus.MinCompactionLag: day}, time.Minute, 0, 23 * time.Hour, 25 * time.Hour},
		"a minimum, many new":  {bus.NamedSettings{bus.MinCompactionLag: day}, 24 * time.Hour, 5, 23 * time.Hour, 25 * time.Hour},
		"a maximum":            {bus.NamedSettings{bus.MaxCompactionLag: hour}, 24 * time.Hour, 0, 50 * time.Minute, 2 * time.Hour},
		"a minimum above that": {bus.NamedSettings{bus.MinCompactionLag: day, bus.MaxCompactionLag: hour}, time.Minute, 0, 23 * time.Hour, 25 * time.Hour},
	} {
		runVirtual(t, name, func(t *testing.T) {
			clock, ctx := newWallClock(), within(t, testenv.Patience)
			c := &table{rng: rand.New(rand.NewPCG(1, 1)), values: map[string]string{}}
			c.group = startGroup(t, 1, func(c *Config) { c.DataShards, c.Clock, c.CheckpointEvery = 1, clock.now, time.Hour })
			n := c.nodes[0]
			_, err := n.CreateTopicWith(ctx, "prices", 1, bus.XXHash, bus.TopicSettings{
				Retention: bus.Retention{Cleanup: bus.CleanupCompact, DeletionsMs: test.deletions.Milliseconds()}, Named: test.named,
			})
			must(t, err)
			c.write(written)
			for range test.large {
				var b log.Block
				c.values["0"] = string(make([]byte, 1<<20))
				b.Add([]byte("0"), []byte(c.values["0"]))
				_, err := n.Append(ctx, bus.Append{Topic: "prices", Block: b})
				must(t, err)
			}
			compactor := n.NewCompactor()
			recordsAfter := func(d time.Duration) int {
				clock.advance(d)
				for range 3 {
					must(t, compactor.CompactAll(ctx))
				}
				values, records, _ := n.read(t)
				if !reflect.DeepEqual(values, c.values) {
					t.Errorf("the table is %.20q, want %.20q", values, c.values)
				}
				return records
			}
			if got := recordsAfter(test.kept); got != written+test.large {
				t.Errorf("after %s, %d of %d records are left", test.kept, got, written+test.large)
			}
			if got := recordsAfter(test.due - test.kept); got > 21 {
				t.Errorf("after %s, %d records are left for 20 keys", test.due, got)
			}
		})
	}
}
