package cluster

import (
	"slices"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log/bus"
)

// gaps returns those of the first partition of topic t, after a write to it.
func (r *running) gaps(t *testing.T) bus.Gaps {
	t.Helper()
	testenv.Succeeds(t, "a record is written", func() error {
		ctx := within(t, 5*time.Second)
		if _, err := r.Forwarding().Append(ctx, bus.Append{Topic: "t", Block: block("a")}); err != nil {
			return err
		}
		return r.Barrier(ctx, bus.MetaShard, "t")
	})
	gaps, err := r.Gaps("t", 0)
	must(t, err)
	return gaps
}

// wantLastGap checks the beginning and the end of the last gap, each to three seconds.
func wantLastGap(t *testing.T, gaps bus.Gaps, from time.Time, length time.Duration) {
	t.Helper()
	isNear := func(ms int64, want time.Time) bool { return time.UnixMilli(ms).Sub(want).Abs() < 3*time.Second }
	last := len(gaps) - 1
	if last < 0 || !isNear(gaps[last].FromMs, from) || !isNear(gaps[last].UntilMs, from.Add(length)) {
		t.Fatalf("the gaps are %v, want one of %v from %d", gaps, length, from.UnixMilli())
	}
}

// TestGapsOfLoneNode: a gap lasts from the stop to the start, however long the node is idle before and after that.
func TestGapsOfLoneNode(t *testing.T) { virtual(t, testGapsOfLoneNode) }
func testGapsOfLoneNode(t *testing.T) {
	clock := newWallClock()
	c := Config{Dir: t.TempDir(), Clock: clock.now, DataShards: 1}
	r := start(t, c)
	_, err := r.CreateTopic(within(t, testenv.Patience), "t", 1)
	must(t, err)
	restart := func(outage time.Duration) (stopped time.Time) {
		stopped = clock.now()
		must(t, r.stop())
		time.Sleep(outage)
		r = start(t, c)
		return stopped
	}
	clock.advance(time.Hour)
	stopped := restart(8 * time.Second)
	time.Sleep(30 * time.Second)
	wantLastGap(t, r.gaps(t), stopped, 16*time.Second)
	stopped = restart(9 * time.Minute)
	two := r.gaps(t)
	wantLastGap(t, two, stopped, 10*time.Minute)

	restart(11 * time.Minute)
	if got := r.gaps(t); len(got) != 2 || !slices.Equal(got, two) {
		t.Errorf("after a long outage, the gaps are %v", got)
	}
	r.shards.Get(firstDataShard).Clock.Follow(clock.now().Add(time.Hour).UnixMilli())
	r.gaps(t)
	restart(8 * time.Second)
	if got := r.gaps(t); !slices.Equal(got, two) {
		t.Errorf("with a log time that is ahead of the clock, the gaps are %v", got)
	}
}

// TestGapOfIdleShard: the time for which an idle shard had a working leader is not part of its outage.
func TestGapOfIdleShard(t *testing.T) { virtual(t, testGapOfIdleShard) }
func testGapOfIdleShard(t *testing.T) {
	g := startAt(t, feature.Latest, feature.Latest, feature.Latest)
	g.createTopic("t", 1)
	time.Sleep(2 * time.Minute)
	leader, failed := g.leader(firstDataShard), time.Now()
	g.stop(leader)
	gaps := g.anyNode().gaps(t)
	wantLastGap(t, gaps, failed.Add(-15*time.Second), 30*time.Second)
	g.restart(leader)
	if got := g.nodes[leader].gaps(t); len(got) == 0 || got[len(got)-1].FromMs != gaps[len(gaps)-1].FromMs {
		t.Errorf("the former leader has the gaps %v, the others had %v", got, gaps)
	}
}

// TestGapOfRefusedProducer: a producer that is refused for lack of memory causes a gap, and other writes do not.
func TestGapOfRefusedProducer(t *testing.T) { virtual(t, testGapOfRefusedProducer) }
func testGapOfRefusedProducer(t *testing.T) {
	c, ctx := Config{Dir: t.TempDir(), DataShards: 1}, within(t, time.Hour)
	r := start(t, c)
	_, err := r.CreateTopic(ctx, "t", 1)
	must(t, err)
	produce := func(key string) error {
		_, err := r.Append(ctx, bus.Append{Topic: "t", Block: block("a"), IdempotencyKey: key})
		return err
	}
	must(t, produce("first"))
	must(t, r.stop())
	c.Memory = memory.NewBudget(1000)
	r = start(t, c)
	before := r.gaps(t)
	time.Sleep(time.Minute)
	_, err = r.Transact(ctx, putPage(firstDataShard, "new"))
	wantFault(t, err, fault.Exhausted, "quota_exceeded")
	if got := r.gaps(t); !slices.Equal(got, before) {
		t.Fatalf("a refused value has changed the gaps from %v to %v", before, got)
	}
	began := time.Now()
	for range 10 {
		wantFault(t, produce("second"), fault.Exhausted, "quota_exceeded")
		time.Sleep(time.Second)
	}
	wantLastGap(t, r.gaps(t), began, 20*time.Second)
}

// TestGapsAreCopied: a restored backup, a new replica and a partition in a new shard all have the earlier gaps.
func TestGapsAreCopied(t *testing.T) { virtual(t, testGapsAreCopied) }
func testGapsAreCopied(t *testing.T) {
	const partitions = 6
	c := Config{Dir: t.TempDir(), DataShards: 1}
	alone := start(t, c)
	_, err := alone.CreateTopic(within(t, testenv.Patience), "t", partitions)
	must(t, err)
	must(t, alone.stop())
	time.Sleep(8 * time.Second)
	alone = start(t, c)
	want := alone.gaps(t)
	file := alone.backUp(t)
	must(t, alone.stop())
	time.Sleep(time.Hour)

	g := startGroup(t, 3, func(c *Config) { c.Restore = file })
	g.addShards(3)
	if shards := g.nodes[0].shardsOf(t, "t"); len(want) != 1 || countDistinct(shards) != 3 {
		t.Fatalf("the gaps are %v, and the partitions are in %v", want, shards)
	}
	joined := g.add("d")
	for _, r := range []*running{g.nodes[0], g.nodes[joined]} {
		r.awaitReady(t)
		for p := range int32(partitions) {
			if got, err := r.Gaps("t", p); err != nil || len(got) == 0 || got[0] != want[0] {
				t.Errorf("partition %d has the gaps %v, want %v first: %v", p, got, want, err)
			}
		}
	}
}
