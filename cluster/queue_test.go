package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// queue is a work queue under test.
type queue struct {
	t testing.TB
	g bus.GroupOffset
	r services // of any node
}

func (q *queue) lease(limit int, forMs int64) []bus.Leased {
	q.t.Helper()
	records, err := q.r.Lease(within(q.t, 10*time.Second), q.g, limit, forMs)
	if err != nil {
		q.t.Fatal(err)
	}
	return records
}

func (q *queue) end(o bus.Outcome, delayMs int64, records ...bus.Leased) int {
	q.t.Helper()
	n, err := q.r.EndLeases(within(q.t, 10*time.Second), q.g, bus.Settlement{Outcome: o, DelayMs: delayMs, Records: records})
	if err != nil {
		q.t.Fatal(err)
	}
	return n
}

func (q *queue) want(what string, got []bus.Leased, want ...bus.Leased) {
	q.t.Helper()
	if !slices.Equal(got, want) {
		q.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// startQueue creates a topic with one partition and the given number of records.
func startQueue(t *testing.T, r *running, records int) *queue {
	t.Helper()
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "jobs", 1); err != nil {
		t.Fatal(err)
	}
	if records > 0 {
		if _, err := r.Append(ctx, bus.Append{Topic: "jobs", Block: block(slices.Repeat([]string{"job"}, records)...)}); err != nil {
			t.Fatal(err)
		}
	}
	return &queue{t, bus.GroupOffset{Group: "g", Topic: "jobs"}, r.services}
}

// TestQueue: a record is delivered once per lease. It is delivered again after a failure or the end of its lease, but
// never after it is acknowledged. This also holds after restarts, with and without an image of the state.
func TestQueue(t *testing.T) { virtual(t, testQueue) }
func testQueue(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	q := startQueue(t, r, 6)
	q.want("new records", q.lease(4, 60_000), bus.Leased{Offset: 0, Attempt: 1}, bus.Leased{Offset: 1, Attempt: 1},
		bus.Leased{Offset: 2, Attempt: 1}, bus.Leased{Offset: 3, Attempt: 1})
	if n := q.end(bus.Processed, 0, bus.Leased{Offset: 0, Attempt: 2}, bus.Leased{Offset: 2}, bus.Leased{Offset: 5}); n != 1 {
		t.Errorf("%d records are acknowledged instead of 1", n)
	}
	if records, attempts := q.r.leased(q.g); records != 3 || attempts != 1 {
		t.Errorf("%d records are leased, after up to %d attempts", records, attempts)
	}
	if at, ok := q.r.committed(q.g); ok {
		t.Errorf("the group has committed %d before the oldest record is acknowledged", at)
	}
	if names, lags := q.r.groups("jobs", "", 9), q.r.groupLags(9, nil); !slices.Equal(names, []string{"g"}) ||
		!slices.Equal(lags, []bus.GroupLag{{Topic: "jobs", Group: "g", Records: 6}}) {
		t.Errorf("the groups are %v with %v before that", names, lags)
	}
	for range 2 { // as if the answer to the first call were lost
		if n := q.end(bus.Processed, 0, bus.Leased{Offset: 0, Attempt: 1}, bus.Leased{Offset: 2}); n != 2 {
			t.Errorf("%d records are acknowledged instead of 2", n)
		}
	}
	if n := q.end(bus.Failed, 0, bus.Leased{Offset: 0}, bus.Leased{Offset: 2}); n != 0 {
		t.Errorf("%d acknowledged records have failed", n)
	}
	q.end(bus.Failed, 0, bus.Leased{Offset: 3})
	q.end(bus.Failed, 60_000, bus.Leased{Offset: 1})
	for round := range 3 {
		if at, _ := q.r.committed(q.g); at != 0 {
			t.Errorf("round %d: the group has committed %d instead of 0", round, at)
		}
		q.want("a failed record", q.lease(1, 1), bus.Leased{Offset: 3, Attempt: round + 2})
		if round == 1 {
			if err := r.shards.FindLocal(q.shard()).Machine.SaveImage(nil); err != nil {
				t.Fatal(err)
			}
		}
		if err := r.stop(); err != nil {
			t.Fatal(err)
		}
		r = start(t, c)
		q.r = r.services
	}
	q.end(bus.Returned, 0, bus.Leased{Offset: 3})
	q.want("a returned record", q.lease(1, 60_000), bus.Leased{Offset: 3, Attempt: 4})
	q.want("the rest", q.lease(9, 60_000), bus.Leased{Offset: 4, Attempt: 1}, bus.Leased{Offset: 5, Attempt: 1})
	q.end(bus.Processed, 0, bus.Leased{Offset: 1}, bus.Leased{Offset: 3}, bus.Leased{Offset: 4}, bus.Leased{Offset: 5})
	if at, _ := q.r.committed(q.g); at != 5 {
		t.Errorf("the group has committed %d instead of 5", at)
	}
	if n := r.shards.Store(q.shard()).LeaseCount(); n != 0 {
		t.Errorf("%d records are kept after all were acknowledged", n)
	}
}

// TestQueueLeaseExtension: a worker can extend the leases of its records, unless another worker has leased them since.
func TestQueueLeaseExtension(t *testing.T) { virtual(t, testQueueLeaseExtension) }
func testQueueLeaseExtension(t *testing.T) {
	q := startQueue(t, start(t, Config{Dir: t.TempDir()}), 1)
	q.want("a short lease", q.lease(1, 1), bus.Leased{Offset: 0, Attempt: 1})
	testenv.Succeeds(t, "the record is handed out again", func() error {
		if got := q.lease(1, 1); len(got) == 0 {
			return errors.New("its lease has not ended")
		}
		return nil
	})
	for _, c := range []struct{ attempt, extended int }{{1, 0}, {2, 1}, {2, 1}} {
		if n := q.end(bus.Failed, 60_000, bus.Leased{Offset: 0, Attempt: c.attempt}); n != c.extended {
			t.Errorf("attempt %d: %d leases are extended instead of %d", c.attempt, n, c.extended)
		}
	}
	q.want("while the lease is extended", q.lease(1, 1))
	if n := q.end(bus.Processed, 0, bus.Leased{Offset: 0, Attempt: 2}); n != 1 {
		t.Errorf("the worker cannot acknowledge the record after that")
	}
}

// TestQueueReset: after a reset, workers receive all later records again, even those that were acknowledged or are
// leased.
func TestQueueReset(t *testing.T) { virtual(t, testQueueReset) }
func testQueueReset(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	q := startQueue(t, r, 4)
	q.lease(4, 60_000)
	for _, c := range []struct{ ended, to log.Offset }{{1, -1}, {0, 0}, {3, 1}, {2, 0}} {
		q.end(bus.Processed, 0, bus.Leased{Offset: c.ended})
		if err := r.ResetGroup(within(t, 10*time.Second), q.g, c.to, nil); err != nil {
			t.Fatal(err)
		}
		var want []bus.Leased
		for offset := c.to + 1; offset < 4; offset++ {
			want = append(want, bus.Leased{Offset: offset, Attempt: 1})
		}
		q.want(fmt.Sprint("after a reset to ", c.to), q.lease(4, 60_000), want...)
	}
}

func (q *queue) shard() uint64 {
	p, err := q.r.Partition(q.g.Topic, q.g.Partition)
	if err != nil {
		q.t.Fatal(err)
	}
	return p.Shard
}

// TestQueueWindow: a queue stops delivering when it is a full window ahead of its oldest unacknowledged record.
func TestQueueWindow(t *testing.T) { virtual(t, testQueueWindow) }
func testQueueWindow(t *testing.T) {
	const window = 1 << 14
	q := startQueue(t, start(t, Config{Dir: t.TempDir()}), window+10)
	records := q.lease(2*window, 60_000)
	if len(records) != window {
		t.Fatalf("%d records are handed out instead of %d", len(records), window)
	}
	q.end(bus.Processed, 0, records[1:]...)
	q.want("the window is full", q.lease(10, 60_000))
	q.end(bus.Processed, 0, records[0])
	if got := q.lease(100, 60_000); len(got) != 10 {
		t.Errorf("then %d records instead of 10", len(got))
	}
}

// TestQueueDuringLeaderChanges: workers lease, acknowledge and abandon records while the leaders change. No record is
// redelivered after a confirmed acknowledgement, none has two workers at a time, and in the end all are acknowledged.
func TestQueueDuringLeaderChanges(t *testing.T) { virtual(t, testQueueDuringLeaderChanges) }
func testQueueDuringLeaderChanges(t *testing.T) {
	testenv.Slow(t)
	rng := testenv.Rand(t)
	g := startGroup(t, 3)
	const records, leaseMs = 400, 300
	q := startQueue(t, &running{Node: g.nodes[0].Node, services: g.nodes[0].Forwarding()}, records)
	acknowledged, held := make(map[log.Offset]bool), make(map[log.Offset]int64)
	shard := q.shard()
	logTime := func() (ms int64) { // of the node that has applied most
		for _, n := range g.nodes {
			ms = max(ms, n.shards.Store(shard).LogTimeMs())
		}
		return ms
	}
	for step := 0; len(acknowledged) < records; step++ {
		if step > 20*records {
			t.Fatalf("only %d of %d records are acknowledged", len(acknowledged), records)
		}
		node := g.nodes[rng.IntN(3)]
		if step%20 == 19 {
			leader := g.leader(shard)
			err := g.nodes[leader].Transfer(within(t, 10*time.Second), shard, uint64((leader+1)%3+1))
			if err != nil && fault.KindOf(err) != fault.Unavailable && fault.KindOf(err) != fault.NotLeader {
				t.Fatal(err)
			}
		}
		q.r = node.Forwarding()
		asked := logTime()
		leased, err := q.r.Lease(within(t, 10*time.Second), q.g, 1+rng.IntN(8), leaseMs)
		if err != nil { // any records that it has leased are redelivered
			for offset := range maps.Clone(held) {
				delete(held, offset)
			}
			continue
		}
		answered := logTime()
		for _, r := range leased {
			if acknowledged[r.Offset] {
				t.Fatalf("record %d comes again after it was acknowledged", r.Offset)
			}
			if since, ok := held[r.Offset]; ok && answered-since < leaseMs {
				t.Fatalf("record %d has two workers: its lease has ended after %d ms", r.Offset, answered-since)
			}
			held[r.Offset] = asked
		}
		rng.Shuffle(len(leased), func(i, j int) { leased[i], leased[j] = leased[j], leased[i] })
		leased = leased[:rng.IntN(len(leased)+1)]
		if _, err := q.r.EndLeases(within(t, 10*time.Second), q.g, bus.Settlement{Records: leased}); err == nil {
			for _, r := range leased {
				acknowledged[r.Offset] = true
			}
		}
		if len(leased) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if err := q.r.Confirm(within(t, 10*time.Second), shard); err != nil {
		t.Fatal(err)
	}
	if at, _ := q.r.committed(q.g); at != records-1 {
		t.Errorf("the group has committed %d instead of %d", at, records-1)
	}
}
