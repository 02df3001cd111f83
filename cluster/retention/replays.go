package retention

import (
	"context"
	"time"

	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

// A query with a backlog saves its state only every few seconds, and after a crash reads the records since then again.
// Retention, compaction and DeleteBefore leave these records alone until the next save, however long that takes.
// They do not protect records that a running query has not read yet.

// Replays returns the records of some topics that queries would have to read again if they crashed now.
type Replays func(ctx context.Context, topics []string) map[bus.TopicPartition][]bus.OffsetRange

// UseReplays sets how the Storage learns of these records; without it, there are none. Call it before any other method.
func (s *Storage) UseReplays(r Replays) { s.replays = r }

const (
	// maxReplayWait limits how long DeleteBefore waits for a query to save its state. A running query needs half of it.
	maxReplayWait = 10 * time.Second
	// replayCheckEvery is how often it looks meanwhile.
	replayCheckEvery = 100 * time.Millisecond
)

// replayed calls s.replays if there is one.
func (s *Storage) replayed(ctx context.Context, topics ...string) map[bus.TopicPartition][]bus.OffsetRange {
	if s.replays == nil || len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	return s.replays(ctx, topics)
}

// beforeReplays lowers the offset before which records are to be deleted, so that the replays keep theirs. It ignores a
// replay if records after it are to be deleted too. That query loses records in any case, and saves its state when it
// finds out. So a query that is always behind cannot hold back retention. A query that is not running has a replay
// without an end.
func beforeReplays(before log.Offset, replays []bus.OffsetRange) log.Offset {
	kept := before
	for _, r := range replays {
		if before <= r.To {
			kept = min(kept, r.From)
		}
	}
	return kept
}

// awaitReplays waits until no replay needs the records of a partition from first up to before. The error is Unavailable
// if that takes too long.
func (s *Storage) awaitReplays(ctx context.Context, at bus.TopicPartition, first, before log.Offset) error {
	limit := maxReplayWait
	if deadline, ok := ctx.Deadline(); ok { // leave time for the deletion
		limit = min(limit, time.Until(deadline)*4/5)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		needed := max(first, beforeReplays(before, s.replayed(ctx, at.Topic)[at]))
		if needed >= before {
			return nil
		}
		if tick.Sleep(ctx, replayCheckEvery) != nil {
			return fault.New(fault.Unavailable, "not_ready", "nothing was deleted, because a query that has not saved its "+
				"state needs the records of %s/%d from offset %d on; try again later, and if the query has failed or is "+
				"paused, first resume, restart or delete it", at.Topic, at.Partition, needed)
		}
	}
}
