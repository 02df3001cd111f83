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
// save again. That range of offsets is called its replay range. Retention, compaction and DeleteBefore keep these
// records until the next save, however long that takes. They do not protect records that a running query has not read
// yet.

// Replays returns the ranges of the given topics that queries would have to read again if they crashed now.
type Replays func(ctx context.Context, topics []string) map[bus.TopicPartition][]bus.OffsetRange

// UseReplays sets the function that reports which records queries would read again after a crash. Without it, retention
// does not protect those records. Call it before the node runs.
func (s *Storage) UseReplays(r Replays) { s.replays = r }

const (
	// maxReplayWait is how long DeleteBefore waits for a query to save its state. It is twice the longest interval between
	// the saves of a running query.
	maxReplayWait = 10 * time.Second
	// replayCheckEvery is the interval at which a waiting DeleteBefore checks whether queries still need the records.
	replayCheckEvery = 100 * time.Millisecond
)

// replayed returns the offset ranges of the given topics that queries would read again after a crash. It returns nil if
// UseReplays was not called.
func (s *Storage) replayed(ctx context.Context, topics ...string) map[bus.TopicPartition][]bus.OffsetRange {
	if s.replays == nil || len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	return s.replays(ctx, topics)
}

// beforeReplays returns trimOffset, lowered if necessary to keep the records that queries need for crash recovery. Each
// element of replays is the range of offsets that one query would replay.
//
// Ranges that end below the trim offset are ignored, so that a lagging query cannot block retention forever. Such a
// query loses unread records anyway, and saves its state when it detects the loss. The range of a stopped query has no
// end, so it is never ignored.
func beforeReplays(trimOffset log.Offset, replays []bus.OffsetRange) log.Offset {
	kept := trimOffset
	for _, r := range replays {
		if trimOffset <= r.To {
			kept = min(kept, r.From)
		}
	}
	return kept
}

// awaitReplays waits until no query needs the records in the range [startOffset, endOffset) for crash recovery. On
// timeout, it returns an Unavailable error.
func (s *Storage) awaitReplays(ctx context.Context, at bus.TopicPartition, startOffset, endOffset log.Offset) error {
	limit := maxReplayWait
	if deadline, ok := ctx.Deadline(); ok { // stop waiting early, so that the caller has time to delete the records
		limit = min(limit, time.Until(deadline)*4/5)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		needed := max(startOffset, beforeReplays(endOffset, s.replayed(ctx, at.Topic)[at]))
		if needed >= endOffset {
			return nil
		}
		if tick.Sleep(ctx, replayCheckEvery) != nil {
			return fault.New(fault.Unavailable, "not_ready", "nothing was deleted, because a query that has not saved its "+
				"state needs the records of %s/%d from offset %d on; try again later, and if the query has failed or is "+
				"paused, first resume, restart or delete it", at.Topic, at.Partition, needed)
		}
	}
}
