package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"leat/log"
	"leat/log/bus"
)

// TestRoundRobinPartitioning: appends without a key are distributed round-robin. Sequential appends change the
// partition each time, and concurrent ones with each batch.
func TestRoundRobinPartitioning(t *testing.T) { virtual(t, testRoundRobinPartitioning) }
func testRoundRobinPartitioning(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), DataShards: 2})
	ctx := within(t, 60*time.Second)
	const partitions, clients, each = 4, 16, 50
	if _, err := r.CreateTopic(ctx, "turns", partitions); err != nil {
		t.Fatal(err)
	}
	anywhere := bus.Append{Topic: "turns", Partition: bus.AnyPartition, Block: block("a")}
	last := int32(-1)
	for i := range 4 * partitions {
		done, err := r.Append(ctx, anywhere)
		if err != nil || last >= 0 && done.Partition != (last+1)%partitions {
			t.Fatalf("append %d went to %d after %d: %v", i, done.Partition, last, err)
		}
		last = done.Partition
	}
	var load sync.WaitGroup
	for range clients {
		load.Go(func() {
			for range each {
				if _, err := r.Append(ctx, anywhere); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	load.Wait()
	total := log.Offset(0)
	for p := range int32(partitions) {
		got, err := r.Partition("turns", p)
		if err != nil || got.Next <= 4 {
			t.Errorf("partition %d ends at %d: %v", p, got.Next, err)
		}
		total += got.Next
	}
	if total != clients*each+4*partitions {
		t.Errorf("%d records in all", total)
	}
}

// TestKeylessWritesKeepTheirOrder: ordered by append time and then by partition, the records of each client are in the
// order in which it wrote them. That costs little time, and the partitions get equal shares.
func TestKeylessWritesKeepTheirOrder(t *testing.T) {
	const partitions = 4
	for _, c := range []struct {
		clients int
		latency time.Duration // of a write
		writes  int           // of all clients
	}{{1, 50 * time.Microsecond, 2000}, {1, 400 * time.Microsecond, 1000}, {4, 300 * time.Microsecond, 16000}} {
		runVirtual(t, fmt.Sprint(c), func(t *testing.T) {
			r, ctx := start(t, Config{Dir: t.TempDir(), DataShards: 2}), within(t, time.Minute)
			topic, err := r.CreateTopic(ctx, "t", partitions)
			must(t, err)
			write := func(client, i int) error {
				a := bus.Append{Topic: "t", Partition: bus.AnyPartition, Block: block(fmt.Sprint(client, i))}
				if c.clients > 1 || i%3 == 0 { // as a statement does
					var stored func()
					a.Partition, stored = r.KeylessPartition(topic)
					defer stored()
				}
				time.Sleep(c.latency)
				_, err := r.Append(ctx, a)
				return err
			}
			each, began := c.writes/c.clients, time.Now()
			var load sync.WaitGroup
			for client := range c.clients {
				load.Go(func() {
					time.Sleep(time.Duration(client) * c.latency / time.Duration(c.clients))
					for i := range each {
						if err := write(client, i); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			load.Wait()
			busy := time.Duration(each) * c.latency
			if waited := time.Since(began) - busy; waited > savedPauses*pauseLength+busy/25 {
				t.Errorf("a client has waited for %v in %v", waited, busy)
			}

			wantOrderAndShares(t, r, partitions, c.writes)
		})
	}
}

// wantOrderAndShares checks the records of topic t, whose values are the number of a client and that of its write.
func wantOrderAndShares(t *testing.T, r *running, partitions int32, writes int) {
	type record struct {
		ms    int64
		value string
	}
	var all []record
	for p := range partitions {
		frames, err := r.Read("t", p, 0, 1<<20, nil)
		must(t, err)
		cursor := frames.Records(0)
		for _, ms, value, ok := cursor.NextValue(); ok; _, ms, value, ok = cursor.NextValue() {
			all = append(all, record{ms, string(value)})
		}
		if percent := 100 * int(frames.Next()) * int(partitions) / writes; percent < 80 || percent > 120 {
			t.Errorf("partition %d has %d%% of its share", p, percent)
		}
	}
	if len(all) != writes {
		t.Errorf("%d records", len(all))
	}
	slices.SortStableFunc(all, func(a, b record) int { return cmp.Compare(a.ms, b.ms) })
	next := make(map[int]int)
	for _, record := range all {
		var client, i int
		if _, err := fmt.Sscan(record.value, &client, &i); err != nil || i != next[client] {
			t.Fatalf("write %d of client %d comes in place of write %d: %v", i, client, next[client], err)
		}
		next[client]++
	}
}
