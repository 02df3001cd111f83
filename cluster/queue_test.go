package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

func (s services) queueOf(topic, group string) work.Queue {
	t, _ := s.Topic(topic)
	return work.Queue{Topic: topic, TopicID: t.ID, Group: group}
}

// take claims jobs, and leases them with the options in x.
func (s services) take(ctx context.Context, topic, group string, limit int, x work.Exchange) (work.Exchanged, error) {
	return s.takeUnless(ctx, work.Demand{Queue: s.queueOf(topic, group), Limit: limit}, x)
}

func (s services) takeUnless(ctx context.Context, d work.Demand, x work.Exchange) (work.Exchanged, error) {
	claim, unclaimed := s.Claim(d)
	x.Queue, x.Parts = d.Queue, claim.Parts
	done, err := s.Exchange(ctx, x)
	s.Release(claim, err == nil)
	done.Blocked = cmp.Or(done.Blocked, claim.Blocked)
	return done, cmp.Or(unclaimed, err)
}

// lease leases jobs of one partition.
func (s services) lease(ctx context.Context, g bus.GroupOffset, limit int, forMs int64) ([]work.Job, error) {
	d := work.Demand{Queue: s.queueOf(g.Topic, g.Group), First: g.Partition, Limit: limit}
	d.Idle = slices.Repeat([]bool{true}, 100)
	d.Idle[g.Partition] = false
	done, err := s.takeUnless(ctx, d, work.Exchange{LeaseMs: forMs})
	return done.Leased, err
}

// queue is a work queue under test.
type queue struct {
	t testing.TB
	g bus.GroupOffset
	r services // of any node
}

func (q *queue) lease(limit int, forMs int64) []work.Job {
	q.t.Helper()
	records, err := q.r.lease(within(q.t, 10*time.Second), q.g, limit, forMs)
	if err != nil {
		q.t.Fatal(err)
	}
	return records
}

func (q *queue) end(o work.Outcome, delayMs int64, records ...work.Job) int {
	q.t.Helper()
	done, err := q.r.Exchange(within(q.t, 10*time.Second), work.Exchange{
		Queue: q.r.queueOf(q.g.Topic, q.g.Group), Outcome: o, DelaysMs: []int64{delayMs}, Ended: records,
	})
	if err != nil {
		q.t.Fatal(err)
	}
	return done.Settled
}

func (q *queue) want(what string, got []work.Job, want ...work.Job) {
	q.t.Helper()
	if !slices.EqualFunc(got, want, func(a, b work.Job) bool { return a.Offset == b.Offset && a.Attempt == b.Attempt }) {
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
	q.want("new records", q.lease(4, 60_000), work.Job{Offset: 0, Attempt: 1}, work.Job{Offset: 1, Attempt: 1},
		work.Job{Offset: 2, Attempt: 1}, work.Job{Offset: 3, Attempt: 1})
	if n := q.end(work.Processed, 0, work.Job{Offset: 0, Attempt: 2}, work.Job{Offset: 2}, work.Job{Offset: 5}); n != 1 {
		t.Errorf("%d records are acknowledged instead of 1", n)
	}
	if records, attempts := q.r.leased(q.g); records != 3 || attempts != 1 {
		t.Errorf("%d records are leased, after up to %d attempts", records, attempts)
	}
	if at, ok := q.r.committed(q.g); ok {
		t.Errorf("the group has committed %d before the oldest record is acknowledged", at)
	}
	if names, lags := q.r.groups("jobs", "", 9), q.r.groupLags(9, nil); !slices.Equal(names, []string{"g"}) ||
		!slices.Equal(lags, []bus.GroupLag{{Topic: "jobs", Group: "g", Records: 5}}) {
		t.Errorf("the groups are %v with %v before that", names, lags)
	}
	for range 2 { // as if the answer to the first call were lost
		if n := q.end(work.Processed, 0, work.Job{Offset: 0, Attempt: 1}, work.Job{Offset: 2}); n != 2 {
			t.Errorf("%d records are acknowledged instead of 2", n)
		}
	}
	if n := q.end(work.Failed, 0, work.Job{Offset: 0}, work.Job{Offset: 2}); n != 0 {
		t.Errorf("%d acknowledged records have failed", n)
	}
	q.end(work.Failed, 0, work.Job{Offset: 3})
	q.end(work.Failed, 60_000, work.Job{Offset: 1})
	for round := range 3 {
		if at, _ := q.r.committed(q.g); at != 0 {
			t.Errorf("round %d: the group has committed %d instead of 0", round, at)
		}
		q.want("a failed record", q.lease(1, 1), work.Job{Offset: 3, Attempt: round + 2})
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
	q.end(work.Returned, 0, work.Job{Offset: 3})
	q.want("a returned record", q.lease(1, 60_000), work.Job{Offset: 3, Attempt: 4})
	q.want("the rest", q.lease(9, 60_000), work.Job{Offset: 4, Attempt: 1}, work.Job{Offset: 5, Attempt: 1})
	q.end(work.Processed, 0, work.Job{Offset: 1}, work.Job{Offset: 3}, work.Job{Offset: 4}, work.Job{Offset: 5})
	if at, _ := q.r.committed(q.g); at != 5 {
		t.Errorf("the group has committed %d instead of 5", at)
	}
	if n, _ := q.r.leased(q.g); n != 0 {
		t.Errorf("%d records are kept after all were acknowledged", n)
	}
}

// TestQueueLeaseExtension: a worker can extend the leases of its records, unless another worker has leased them since.
func TestQueueLeaseExtension(t *testing.T) { virtual(t, testQueueLeaseExtension) }
func testQueueLeaseExtension(t *testing.T) {
	q := startQueue(t, start(t, Config{Dir: t.TempDir()}), 1)
	q.want("a short lease", q.lease(1, 1), work.Job{Offset: 0, Attempt: 1})
	testenv.Succeeds(t, "the record is handed out again", func() error {
		if got := q.lease(1, 1); len(got) == 0 {
			return errors.New("its lease has not ended")
		}
		return nil
	})
	for _, c := range []struct{ attempt, extended int }{{1, 0}, {2, 1}, {2, 1}} {
		if n := q.end(work.Extended, 60_000, work.Job{Offset: 0, Attempt: c.attempt}); n != c.extended {
			t.Errorf("attempt %d: %d leases are extended instead of %d", c.attempt, n, c.extended)
		}
	}
	q.want("while the lease is extended", q.lease(1, 1))
	if n := q.end(work.Processed, 0, work.Job{Offset: 0, Attempt: 2}); n != 1 {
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
		q.end(work.Processed, 0, work.Job{Offset: c.ended})
		if err := r.ResetGroup(within(t, 10*time.Second), q.g, c.to, nil); err != nil {
			t.Fatal(err)
		}
		var want []work.Job
		for offset := c.to + 1; offset < 4; offset++ {
			want = append(want, work.Job{Offset: offset, Attempt: 1})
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

// produce appends records with a delay, which may be 0, to a partition of the queue's topic.
func (q *queue) produce(partition int32, records int, delayMs int64) {
	q.t.Helper()
	var headers log.Headers
	if delayMs > 0 {
		headers = headers.Set([]byte(work.DelayHeader), fmt.Append(nil, delayMs))
	}
	for ; records > 0; records -= 20_000 {
		var b log.Block
		for range min(records, 20_000) {
			b.AddWithHeaders(headers, nil, []byte("job"))
		}
		_, err := q.r.Append(within(q.t, testenv.Patience), bus.Append{Topic: q.g.Topic, Partition: partition, Block: b})
		must(q.t, err)
	}
}

// drain leases jobs until the queue does not change any more, and returns them with the reason why it stops.
func (q *queue) drain() (leased []work.Job, blocked string) {
	q.t.Helper()
	for {
		done, err := q.r.take(within(q.t, testenv.Patience), q.g.Topic, q.g.Group, 1000, work.Exchange{LeaseMs: 3_600_000})
		must(q.t, err)
		leased = append(leased, done.Leased...)
		if !done.Moved {
			return leased, done.Blocked
		}
	}
}

// TestQueueWindow: only jobs that are leased count towards the limit of a partition.
func TestQueueWindow(t *testing.T) { virtual(t, testQueueWindow) }
func testQueueWindow(t *testing.T) {
	q := startQueue(t, start(t, Config{Dir: t.TempDir()}), state.QueueWindow+10)
	records, blocked := q.drain()
	if len(records) != state.QueueWindow || blocked != work.BlockedByWindow {
		t.Fatalf("%d records are handed out, and then the queue is blocked by %q", len(records), blocked)
	}
	q.end(work.Failed, 3_600_000, records[0])
	q.end(work.Processed, 0, records[1:4]...)
	if got, _ := q.drain(); len(got) != 4 {
		t.Errorf("then %d records instead of 4", len(got))
	}
}

// TestQueueWrites: leasing jobs of many partitions takes one raft write, and so does acknowledging them.
func TestQueueWrites(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int32{8, 64} {
		runVirtual(t, fmt.Sprint(partitions), func(t *testing.T) {
			r := start(t, Config{Dir: t.TempDir()})
			_, err := r.CreateTopic(within(t, testenv.Patience), "jobs", partitions)
			must(t, err)
			q := &queue{t, bus.GroupOffset{Group: "g", Topic: "jobs"}, r.services}
			for i := range int32(64) {
				q.produce(i%partitions, 1, 0)
			}
			store := r.shards.Store(q.shard())
			settled := func() uint64 {
				must(t, r.Confirm(within(t, testenv.Patience), q.shard()))
				return store.Applied()
			}
			before := settled()
			jobs, _ := q.drain()
			if n := q.end(work.Processed, 0, jobs...); n != 64 || settled()-before != 2 {
				t.Errorf("%d jobs took %d writes", n, settled()-before)
			}
		})
	}
}

// TestClaimsInAnyOrder: requests at one node claim different jobs, and get them in whatever order their commands arrive.
// The jobs of a claim that is given up go to the next one.
func TestClaimsInAnyOrder(t *testing.T) { virtual(t, testClaimsInAnyOrder) }
func testClaimsInAnyOrder(t *testing.T) {
	q := startQueue(t, start(t, Config{Dir: t.TempDir()}), 4)
	claim := func(want int) *work.Claim {
		t.Helper()
		c, err := q.r.Claim(work.Demand{Queue: q.r.queueOf("jobs", "g"), Limit: 1})
		if err != nil || c.Jobs != want {
			t.Fatalf("%d jobs are claimed, not %d: %v", c.Jobs, want, err)
		}
		return c
	}
	claims := []*work.Claim{claim(1), claim(1), claim(1), claim(1)}
	q.r.Release(claim(0), false)
	for i, c := range slices.Backward(claims[:3]) {
		done, err := q.r.Exchange(within(t, testenv.Patience), work.Exchange{Queue: c.Queue, Parts: c.Parts, LeaseMs: 60_000})
		must(t, err)
		q.want(fmt.Sprint("claim ", i), done.Leased, work.Job{Offset: log.Offset(2 - i), Attempt: 1})
	}
	q.r.Release(claims[3], false)
	q.want("the last job", q.lease(1, 60_000), work.Job{Offset: 3, Attempt: 1})
	for _, c := range claims[:3] {
		q.r.Release(c, true)
	}
	if open := q.r.Topics.shared.claims.open; len(open) > 0 {
		t.Errorf("claims are left: %v", open)
	}
}

// TestQueueAtItsMemoryLimit: a queue stops at half of the memory that is left. It still leases the jobs that are due, and
// another queue still takes delayed jobs.
func TestQueueAtItsMemoryLimit(t *testing.T) { virtual(t, testQueueAtItsMemoryLimit) }
func testQueueAtItsMemoryLimit(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), Memory: memory.NewBudget(smallMemory)})
	q := startQueue(t, r, 0)
	fit := int(r.admitter.MetadataLeft(q.shard()) / state.JobBytes)
	q.produce(0, 1, 1000)
	q.produce(0, fit, 3_600_000)
	for _, q.g.Group = range []string{"first", "second"} {
		_, blocked := q.drain()
		if jobs, _ := q.r.leased(q.g); blocked != work.BlockedByMemory || jobs < fit/4 || jobs >= fit {
			t.Errorf("%s: blocked by %q at %d jobs, where %d would fit", q.g.Group, blocked, jobs, fit)
		}
	}
	time.Sleep(time.Second)
	due, _ := q.drain()
	q.want("the job that is due", due, work.Job{Offset: 0, Attempt: 1})
}

// TestQueueBeyondItsRoom: when others have taken the memory, a queue with many delayed jobs still leases those without
// a delay, unless its own workers keep delaying jobs.
func TestQueueBeyondItsRoom(t *testing.T) {
	testenv.Slow(t)
	virtual(t, testQueueBeyondItsRoom)
}
func testQueueBeyondItsRoom(t *testing.T) {
	q := startQueue(t, start(t, Config{Dir: t.TempDir()}), 0)
	want := func(jobs int, blocked string) {
		t.Helper()
		q.produce(0, 1, 0)
		d := work.Demand{Queue: q.r.queueOf("jobs", "g"), Limit: 1}
		k := claimer{
			Consumers: q.r.Consumers, Demand: d, claim: &work.Claim{Queue: d.Queue},
			rooms: map[uint64]int{q.shard(): -2 * state.QueueWindow},
		}
		_, err := k.partition(0)
		must(t, err)
		q.r.Release(k.claim, false)
		if k.claim.Jobs != jobs || k.claim.Blocked != blocked {
			t.Errorf("%d jobs, blocked by %q; want %d, %q", k.claim.Jobs, k.claim.Blocked, jobs, blocked)
		}
	}
	q.produce(0, state.QueueWindow+1, 3_600_000)
	q.drain()
	want(1, "")
	q.produce(0, state.QueueWindow, 0)
	for range 2 {
		jobs, _ := q.drain()
		q.end(work.Failed, 3_600_000, jobs...)
	}
	want(0, work.BlockedByMemory)
}

// TestQueueDuringAnUpgrade: a queue works while a node of the last release is left, and keeps its leases and attempts
// when its window is converted.
func TestQueueDuringAnUpgrade(t *testing.T) { virtual(t, testQueueDuringAnUpgrade) }
func testQueueDuringAnUpgrade(t *testing.T) {
	g := startAt(t, feature.Latest, feature.Latest, feature.Oldest)
	q := startQueue(t, &running{Node: g.nodes[0].Node, services: g.nodes[0].Forwarding()}, 6)
	begun := func() bool {
		status, err := q.r.QueueStatus(q.g)
		must(t, err)
		return status.Begun
	}
	jobs := q.lease(4, 3_600_000)
	q.end(work.Processed, 0, jobs[1], jobs[3])
	q.end(work.Failed, 0, jobs[2])
	q.want("a failed job", q.lease(1, 1), work.Job{Offset: 2, Attempt: 2})
	err := q.r.ChangeSettings(within(t, testenv.Patience), "jobs", bus.AnyPartition, func(own *bus.TopicSettings) error {
		own.Queues = map[string]bus.QueueSettings{"g": {Ordered: true}}
		return nil
	})
	if fault.CodeOf(err) != "not_ready" || begun() {
		t.Fatalf("settings get %v; the queue has a cursor: %t", err, begun())
	}
	g.restartAt(2, feature.Latest)
	g.wantVersion(feature.Latest)
	rest := q.lease(9, 3_600_000)
	q.want("after the upgrade", rest, work.Job{Offset: 2, Attempt: 3}, work.Job{Offset: 4, Attempt: 1}, work.Job{Offset: 5, Attempt: 1})
	if n := q.end(work.Processed, 0, append(rest, jobs[0])...); n != 4 || !begun() {
		t.Errorf("%d jobs are acknowledged; the queue has a cursor: %t", n, begun())
	}
	if at, _ := q.r.committed(q.g); at != 5 {
		t.Errorf("the group has committed %d instead of 5", at)
	}
}

// TestMillionDelayedJobs: delayed jobs survive a failover, and do not make a lease more expensive.
func TestMillionDelayedJobs(t *testing.T) {
	testenv.Slow(t)
	virtual(t, testMillionDelayedJobs)
}
func testMillionDelayedJobs(t *testing.T) {
	const delayed, delayMs = 1_000_000, 600_000
	g := startGroup(t, 3, func(c *Config) { c.DataShards, c.Memory = 1, memory.NewBudget(4<<30) })
	q := startQueue(t, &running{Node: g.nodes[0].Node, services: g.nodes[0].Forwarding()}, 0)
	shard := q.shard()
	q.r = g.nodes[g.leader(shard)].Forwarding()
	cost := func() (writes uint64, offered int) { // of one job
		q.produce(0, 1, 0)
		before := q.r.Consumers.shards.Store(shard).Applying()
		c, err := q.r.Claim(work.Demand{Queue: q.r.queueOf("jobs", "g"), Limit: 1})
		must(t, err)
		q.r.Release(c, false)
		q.end(work.Processed, 0, q.lease(1, 60_000)[0])
		return q.r.Consumers.shards.Store(shard).Applying() - before, len(c.Parts[0].Entries)
	}
	writes, offered := cost()
	q.produce(0, 1, 60_000)
	q.produce(0, delayed-1, delayMs)
	if early, blocked := q.drain(); len(early) > 0 || blocked != "" {
		t.Fatalf("%d jobs are leased early; blocked by %q", len(early), blocked)
	}
	g.stop(g.leader(shard))
	q.r = g.nodes[g.leader(shard)].Forwarding()
	must(t, q.r.Confirm(within(t, testenv.Patience), shard))
	if status, err := q.r.QueueStatus(q.g); status.Delayed != delayed {
		t.Fatalf("after the failover: %+v, %v", status, err)
	}
	if w, o := cost(); w != writes || o != offered {
		t.Errorf("a job takes %d writes and %d entries, but %d and %d without delayed jobs", w, o, writes, offered)
	}
	time.Sleep(time.Minute)
	due, _ := q.drain()
	q.want("the job that is due", due, work.Job{Offset: 1, Attempt: 1})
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
		leased, err := q.r.lease(within(t, 10*time.Second), q.g, 1+rng.IntN(8), leaseMs)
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
		if _, err := q.r.Exchange(within(t, 10*time.Second), work.Exchange{Queue: q.r.queueOf("jobs", "g"), Ended: leased}); err == nil {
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
