package cluster

import (
	"context"
	"time"

	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

// A query with a backlog saves its state only every few seconds, and after a crash reads the records since then again.
// Retention, compaction and DeleteBefore leave these records alone until the next save. They do not protect records
// that a query has not read yet.

// Replays returns the records of some topics that queries would have to read again if they crashed now.
type Replays func(ctx context.Context, topics []string) map[bus.TopicPartition][]bus.OffsetRange

// KeepForReplays sets how the node learns of these records; without it, there are none. Call it before Run.
func (n *Node) KeepForReplays(r Replays) { n.Storage.replays, n.Forwarding.Storage.replays = r, r }

const (
	// maxReplayWait limits how long DeleteBefore waits for a query to save its state. A running query needs half of it.
	// One that has crashed and does not run again must not keep an operator from deleting records.
	maxReplayWait = 10 * time.Second
	// replayCheckEvery is how often it looks meanwhile.
	replayCheckEvery = 100 * time.Millisecond
)

// replayed calls s.replays if there is one.
func (s *Storage) replayed(ctx context.Context, topics ...string) map[bus.TopicPartition][]bus.OffsetRange {
	if s.replays == nil || len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return s.replays(ctx, topics)
}

// beforeReplays lowers the offset before which records are to be deleted, so that the replays keep theirs. It ignores a
// replay if records after it are to be deleted too. That query loses records in any case, and saves its state when it
// finds out. So a query that is always behind cannot hold back retention.
func beforeReplays(before log.Offset, replays []bus.OffsetRange) log.Offset {
	kept := before
	for _, r := range replays {
		if before <= r.To {
			kept = min(kept, r.From)
		}
	}
	return kept
}

// awaitReplays waits, for a limited time, until no replay needs the records of a partition before an offset.
func (s *Storage) awaitReplays(ctx context.Context, at bus.TopicPartition, before log.Offset) {
	limit := maxReplayWait
	if deadline, ok := ctx.Deadline(); ok { // leave time for the deletion
		limit = min(limit, time.Until(deadline)*4/5)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for beforeReplays(before, s.replayed(ctx, at.Topic)[at]) < before && tick.Sleep(ctx, replayCheckEvery) == nil {
	}
}
