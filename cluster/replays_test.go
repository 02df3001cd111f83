package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// replayingQuery simulates a query that would replay offsets 2 to 10 of the topic "in" after a crash.
type replayingQuery struct {
	saved atomic.Bool  // it has saved its state, and needs no records
	asked atomic.Int64 // calls of replays
}

func (q *replayingQuery) replays(context.Context, []string) map[bus.TopicPartition][]bus.OffsetRange {
	defer q.asked.Add(1)
	if q.saved.Load() {
		return nil
	}
	return map[bus.TopicPartition][]bus.OffsetRange{{Topic: "in"}: {{From: 2, To: 10}}}
}

// TestReplaysKeepTheirRecords: every way of removing records waits until the query has saved its state.
func TestReplaysKeepTheirRecords(t *testing.T) {
	t.Parallel()
	setPolicy := func(p bus.Retention) func(context.Context, *running) error {
		return func(ctx context.Context, r *running) error { return r.SetRetention(ctx, "in", bus.AnyPartition, p) }
	}
	for name, remove := range map[string]func(context.Context, *running) error{
		"retention":  setPolicy(bus.Retention{MaxBytes: 1}),
		"compaction": setPolicy(bus.Retention{Cleanup: bus.CleanupCompact}),
		"delete-before": func(ctx context.Context, r *running) error {
			_, _, err := r.Storage.DeleteBefore(ctx, "in", 0, 9)
			return err
		},
	} {
		runVirtual(t, name, func(t *testing.T) {
			n, err := Open(t.Context(), Config{Dir: t.TempDir(), CheckpointEvery: 20 * time.Millisecond})
			must(t, err)
			var q replayingQuery
			n.KeepForReplays(q.replays)
			r, ctx := serve(t, n), within(t, testenv.Patience)
			_, err = r.CreateTopic(ctx, "in", 1)
			must(t, err)
			for range 10 {
				var b log.Block
				b.Add([]byte("key"), []byte(strings.Repeat("x", 512<<10))) // an eighth of the threshold of compaction
				_, err := r.Append(ctx, bus.Append{Topic: "in", Block: b})
				must(t, err)
			}
			firstFrom2 := func() log.Offset { // -1 if that offset has been trimmed
				frames, err := r.Read("in", 0, 2, 1, nil)
				if err != nil {
					return -1
				}
				records := frames.Records(2)
				record, _ := records.Next()
				return record.Offset
			}
			removed := make(chan error, 1)
			go func() { removed <- remove(ctx, r) }()
			testenv.Eventually(t, "the node has asked twice", func() bool { return q.asked.Load() >= 2 })
			if got := firstFrom2(); got != 2 {
				t.Fatalf("a replay from offset 2 gets offset %d", got)
			}
			q.saved.Store(true)
			must(t, <-removed)
			testenv.Eventually(t, "the records are removed", func() bool { return firstFrom2() != 2 })
		})
	}
}

// TestDeleteBeforeIsRefusedDuringAReplay: if the query does not save its state in time, nothing is deleted.
func TestDeleteBeforeIsRefusedDuringAReplay(t *testing.T) {
	virtual(t, testDeleteBeforeIsRefusedDuringAReplay)
}
func testDeleteBeforeIsRefusedDuringAReplay(t *testing.T) {
	n, err := Open(t.Context(), Config{Dir: t.TempDir()})
	must(t, err)
	n.KeepForReplays(new(replayingQuery).replays)
	r, ctx := serve(t, n), within(t, testenv.Patience)
	_, err = r.CreateTopic(ctx, "in", 1)
	must(t, err)
	var b log.Block
	for range 10 {
		b.Add(nil, []byte("x"))
	}
	_, err = r.Append(ctx, bus.Append{Topic: "in", Block: b})
	must(t, err)
	if _, _, err := r.Storage.DeleteBefore(within(t, 2*time.Second), "in", 0, 9); !strings.Contains(fmt.Sprint(err), "offset 2 on") {
		t.Errorf("deleting the records of a replay: %v", err)
	}
	if deleted, _, err := r.Storage.DeleteBefore(ctx, "in", 0, 2); err != nil || deleted != 2 {
		t.Errorf("%d of the 2 records before the replay were deleted: %v", deleted, err)
	}
}
