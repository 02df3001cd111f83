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

// A query with a backlog saves its state only every few seconds. After a crash, it reads the records since the last
// save again: that range is its replay. Retention, compaction and DeleteBefore keep these records until the next save,
// however long that takes. They do not protect records that a running query has not read yet.

// Replays returns the ranges of the given topics that queries would have to read again if they crashed now.
type Replays func(ctx context.Context, topics []string) map[bus.TopicPartition][]bus.OffsetRange

// UseReplays sets the function that reports replays. Without it, no records are kept for them. Call it before the node
// runs.
func (s *Storage) UseReplays(r Replays) { s.replays = r }

const (
	// maxReplayWait limits how long DeleteBefore waits for a query to save its state. A running query saves within half
	// that time.
	maxReplayWait = 10 * time.Second
	// replayCheckEvery is the interval at which DeleteBefore checks the replays while it waits.
	replayCheckEvery = 100 * time.Millisecond
)

// replayed returns the replays in the given topics, or nil if UseReplays was not called.
func (s *Storage) replayed(ctx context.Context, topics ...string) map[bus.TopicPartition][]bus.OffsetRange {
	if s.replays == nil || len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	return s.replays(ctx, topics)
}

// beforeReplays returns the offset up to which records can be deleted without harming a replay, at most before.
//
// It ignores a replay that ends below before. That query loses unread records anyway, and saves its state when it
// notices. So a query that is always behind cannot hold back retention. The replay of a query that is not running has
// no end.
func beforeReplays(before log.Offset, replays []bus.OffsetRange) log.Offset {
	kept := before
	for _, r := range replays {
		if before <= r.To {
			kept = min(kept, r.From)
		}
	}
	return kept
}

// awaitReplays waits until no replay needs any record of a partition in the range [first, before). The error is
// Unavailable if that takes too long.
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
