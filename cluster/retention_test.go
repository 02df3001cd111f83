package cluster

import (
	"fmt"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// wallClock is a wall clock that the test advances.
type wallClock struct{ offset chan time.Duration }

func newWallClock() *wallClock {
	c := &wallClock{offset: make(chan time.Duration, 1)}
	c.offset <- 0
	return c
}

func (c *wallClock) now() time.Time {
	d := <-c.offset
	c.offset <- d
	return time.Now().Add(d)
}

func (c *wallClock) advance(d time.Duration) { c.offset <- <-c.offset + d }

func TestRetentionByAge(t *testing.T) { virtual(t, testRetentionByAge) }
func testRetentionByAge(t *testing.T) {
	clock := newWallClock()
	c := Config{Dir: t.TempDir(), Clock: clock.now}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	for _, topic := range []string{"short", "long"} {
		if _, err := r.CreateTopic(ctx, topic, 1); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Append(ctx, bus.Append{Topic: topic, Block: block("old", "old")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.SetRetention(ctx, "*", bus.AnyPartition, bus.Retention{TTLMs: 10 * 3600_000}); err != nil {
		t.Fatal(err)
	}
	if err := r.SetRetention(ctx, "short", bus.AnyPartition, bus.Retention{TTLMs: 3600_000}); err != nil {
		t.Fatal(err)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	clock.advance(2 * time.Hour)
	r = start(t, c)
	if _, err := r.Append(ctx, bus.Append{Topic: "short", Block: block("new")}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the old records go", func() bool { p, err := r.Partition("short", 0); return err == nil && p.First == 2 })
	if got := r.values(t, "short", 0); len(got) != 1 || got[0] != "new" {
		t.Fatalf("kept %v", got)
	}
	if p, err := r.Partition("long", 0); err != nil || p.First != 0 {
		t.Fatalf("the other topic: %+v, %v", p, err)
	}
}

// TestUnlimitedRetention: an explicitly unlimited topic or partition keeps its records, whatever the broader policies
// say. Policies in the format of release 0.1 inherit the limits that they do not set.
func TestUnlimitedRetention(t *testing.T) { virtual(t, testUnlimitedRetention) }
func testUnlimitedRetention(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	set := func(topic string, partition int32, p bus.Retention) {
		t.Helper()
		if err := r.SetRetention(ctx, topic, partition, p); err != nil {
			t.Fatal(err)
		}
	}
	for _, topic := range []string{"kept", "half", "old", "plain"} {
		if _, err := r.CreateTopic(ctx, topic, 2); err != nil {
			t.Fatal(err)
		}
		for p := range int32(2) {
			for range 3 {
				if _, err := r.Append(ctx, bus.Append{Topic: topic, Partition: p, Block: block(string(make([]byte, 1000)))}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	set("kept", bus.AnyPartition, bus.Retention{TTLMs: bus.NoBound, MaxBytes: bus.NoBound})
	set("half", bus.AnyPartition, bus.Retention{TTLMs: 7})
	set("half", 1, bus.Retention{TTLMs: bus.NoBound, MaxBytes: bus.NoBound})
	old := bus.Doc{Key: fmt.Sprint("retention/", r.shards.Topic("old").ID), Value: []byte(`{"ttl_ms":3600000}`)}
	if _, err := r.Transact(ctx, bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{old}}); err != nil {
		t.Fatal(err)
	}
	set("*", bus.AnyPartition, bus.Retention{TTLMs: 7200_000, MaxBytes: 10})
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, c)
	for _, want := range []struct {
		topic     string
		partition int32
		policy    bus.Retention
	}{
		{"kept", 0, bus.Retention{}}, {"half", 0, bus.Retention{TTLMs: 7, MaxBytes: 10}}, {"half", 1, bus.Retention{}},
		{"old", 0, bus.Retention{TTLMs: 3600_000, MaxBytes: 10}}, {"plain", 0, bus.Retention{TTLMs: 7200_000, MaxBytes: 10}},
	} {
		if got, err := r.PartitionRetention(want.topic, want.partition); err != nil || got != want.policy {
			t.Errorf("%s/%d: %+v, %v, want %+v", want.topic, want.partition, got, err, want.policy)
		}
	}
	first := func(topic string, partition int32) int64 {
		p, err := r.Partition(topic, partition)
		if err != nil {
			t.Fatal(err)
		}
		return int64(p.First)
	}
	testenv.Eventually(t, "the others shrink to their last frame", func() bool {
		return first("plain", 0) == 2 && first("old", 1) == 2 && first("half", 0) == 3
	})
	if a, b := first("kept", 0), first("half", 1); a != 0 || b != 0 {
		t.Errorf("what is kept for ever begins at %d and %d", a, b)
	}
	set("kept", bus.AnyPartition, bus.Retention{})
	testenv.Eventually(t, "a policy that is taken away exempts nothing", func() bool { return first("kept", 0) == 2 })
}

func TestRetentionBySizeAndDeleteBefore(t *testing.T) { virtual(t, testRetentionBySizeAndDeleteBefore) }
func testRetentionBySizeAndDeleteBefore(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 2); err != nil {
		t.Fatal(err)
	}
	record := block(string(make([]byte, 1000)))
	for range 100 {
		if _, err := r.Append(ctx, bus.Append{Topic: "orders", Partition: 1, Block: record}); err != nil {
			t.Fatal(err)
		}
	}
	records, _, err := r.DeleteBefore(ctx, "orders", 1, 10)
	if err != nil || records != 10 {
		t.Fatalf("deleted %d, %v", records, err)
	}
	records, _, err = r.DeleteBefore(ctx, "orders", 1, 5)
	if err != nil || records != 0 {
		t.Fatalf("deleted again: %d, %v", records, err)
	}
	_, err = r.Read("orders", 1, 9, 100, nil)
	wantFault(t, err, fault.OutOfRange, "offset_out_of_range")
	if err := r.SetRetention(ctx, "orders", 1, bus.Retention{MaxBytes: 30_000}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the partition shrinks", func() bool { p, err := r.Partition("orders", 1); return err == nil && p.First > 60 })
	if p, err := r.Partition("orders", 1); err != nil || p.First > 75 || p.Next != 100 {
		t.Fatalf("kept too little: %+v, %v", p, err)
	}
	wantFault(t, r.SetRetention(ctx, "nothing", bus.AnyPartition, bus.Retention{TTLMs: 1}), fault.NotFound, "unknown_topic")
	if err := r.DeleteTopic(ctx, "orders"); err != nil {
		t.Fatal(err)
	}
	if docs := r.docs(bus.MetaShard, "retention/"); len(docs) != 0 {
		t.Fatalf("policies outlive their topic: %v", docs)
	}
	records, _, err = r.DeleteBefore(ctx, "orders", 1, 5)
	wantFault(t, err, fault.NotFound, "unknown_topic")
	_ = records
}
