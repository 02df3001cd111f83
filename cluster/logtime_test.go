package cluster

import (
	"testing"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// TestQuietPartition: a partition is quiet once the given span of log time has passed since its last append, or since
// the creation of its topic if it has no records. Log time advances even without other writes.
func TestQuietPartition(t *testing.T) { virtual(t, testQuietPartition) }
func testQuietPartition(t *testing.T) {
	clock := newWallClock()
	c := Config{Dir: t.TempDir(), Clock: clock.now, DataShards: 1}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	const hour = 3_600_000
	// Each shard has its own clock, so a topic's creation time may be ahead of the log time of its partitions.
	r.shards.Meta().Clock.Follow(clock.now().Add(10 * time.Second).UnixMilli())
	if _, err := r.CreateTopic(ctx, "t", 2); err != nil {
		t.Fatal(err)
	}
	quiet := func(p int32, want bool, end log.Offset) {
		t.Helper()
		left, next, err := r.Quiet(ctx, "t", p, hour)
		if err != nil || (left <= 0) != want || left > hour || next != end {
			t.Fatalf("partition %d: %d ms left, end %d, %v; want quiet %v, end %d", p, left, next, err, want, end)
		}
	}
	quiet(0, false, 0)
	clock.advance(59 * time.Minute)
	if _, err := r.Append(ctx, bus.Append{Topic: "t", Block: block("a", "b")}); err != nil {
		t.Fatal(err)
	}
	quiet(1, false, 0)
	clock.advance(2 * time.Minute)
	quiet(1, true, 0) // created 61 minutes ago
	quiet(0, false, 2)
	clock.advance(57 * time.Minute)
	quiet(0, false, 2)
	clock.advance(2 * time.Minute)
	quiet(0, true, 2)
	// A trimmed record still counts as the last append.
	if _, err := r.Append(ctx, bus.Append{Topic: "t", Block: block("c")}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := r.DeleteBefore(ctx, "t", 0, 3); err != nil {
		t.Fatal(err)
	}
	quiet(0, false, 3)
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, c)
	quiet(0, false, 3)
	clock.advance(61 * time.Minute)
	quiet(0, true, 3)
	if _, _, err := r.Quiet(ctx, "none", 0, hour); fault.KindOf(err) != fault.NotFound {
		t.Errorf("a topic that is not there: %v", err)
	}
}

// TestLogTimes: LogTimes advances log time only when the caller needs it, and also returns the end offsets of the
// partitions.
func TestLogTimes(t *testing.T) { virtual(t, testLogTimes) }
func testLogTimes(t *testing.T) {
	clock := newWallClock()
	r, ctx := start(t, Config{Dir: t.TempDir(), Clock: clock.now, DataShards: 1}), within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "t", 2); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Append(ctx, bus.Append{Topic: "t", Block: block("a", "b")}); err != nil {
		t.Fatal(err)
	}
	ask := func(wantMs int64) bus.PartitionTime {
		t.Helper()
		times, err := r.LogTimes(ctx, "t", wantMs)
		if err != nil || len(times) != 2 || times[0].End != 2 || times[1].End != 0 {
			t.Fatal(times, err)
		}
		return times[0]
	}
	const hour = 3_600_000
	began := ask(0).LogMs
	clock.advance(time.Hour)
	if at := ask(began + 2*hour); at.LogMs >= began+hour || at.ClockMs < began+hour {
		t.Errorf("before the wanted time: %+v, from %d", at, began)
	}
	if at := ask(began + hour); at.LogMs < began+hour {
		t.Errorf("at the wanted time: %+v, from %d", at, began)
	}
}
