package logtime

import (
	"context"
	"sync/atomic"
	"time"
)

// ShardClock gives the proposals of a shard their log time. That is the node's time, unless the shard's log time is
// ahead of it. It is safe for concurrent use.
type ShardClock struct {
	node  *NodeClock
	floor atomic.Pointer[floor]
}

// floor is a lower bound of the clock, which continues from a log time of the shard.
type floor struct {
	baseMs int64 // 0 if the shard has no log time
	at     time.Time
	// halfSpeed lets the node's time catch up. It is false while the node's time may be slow: time that is lost then
	// would have to be skipped later, which ends locks early.
	halfSpeed bool
}

func (f *floor) timeMs(now time.Time) int64 {
	elapsed := now.Sub(f.at)
	if f.halfSpeed {
		elapsed /= 2
	}
	return f.baseMs + elapsed.Milliseconds()
}

// NewShardClock returns the clock of a shard that has reached a log time, which is 0 for a new shard.
func NewShardClock(node *NodeClock, logTimeMs int64) *ShardClock {
	c := &ShardClock{node: node}
	c.floor.Store(new(floor))
	c.Follow(logTimeMs)
	return c
}

// Follow keeps the clock from lagging behind the shard's log time, which another leader, a commit or a moment may have
// moved. Call it several times a second, and before the node leads the shard.
func (c *ShardClock) Follow(logTimeMs int64) {
	for logTimeMs != 0 {
		old := c.floor.Load()
		wall, s := c.node.read()
		next := &floor{baseMs: logTimeMs, at: wall, halfSpeed: s.isSet && !s.maybeSlow}
		if reachedMs := old.timeMs(wall); old.baseMs != 0 && reachedMs >= logTimeMs {
			if old.halfSpeed == next.halfSpeed {
				return
			}
			next.baseMs = reachedMs
		}
		if c.floor.CompareAndSwap(old, next) {
			return
		}
	}
}

// FollowedMs returns a time that the clock has reached without relying on a wall clock, or 0.
func (c *ShardClock) FollowedMs() int64 { return c.floor.Load().baseMs }

// NowMs returns the log time that a write would get now. Until the node's clock is set, it continues from the shard's
// log time, which is behind by as long as the shard has had no write.
func (c *ShardClock) NowMs() int64 {
	nowMs, _ := c.read()
	return nowMs
}

// ProposalMs is NowMs, after waiting for the node's clock to be set. What is written with a time that is behind would
// expire early when the clock catches up.
func (c *ShardClock) ProposalMs() int64 {
	c.node.AwaitSet(context.Background())
	return c.NowMs()
}

// Offset returns how far NowMs is ahead of the wall clock.
func (c *ShardClock) Offset() time.Duration {
	nowMs, wall := c.read()
	return time.Duration(nowMs-wall.UnixMilli()) * time.Millisecond
}

func (c *ShardClock) read() (nowMs int64, wall time.Time) {
	f := c.floor.Load()
	wall, s := c.node.read()
	nodeMs := wall.Add(s.correction).UnixMilli()
	switch {
	case f.baseMs == 0:
		return nodeMs, wall
	case !s.isSet:
		return f.timeMs(wall), wall
	}
	return max(nodeMs, f.timeMs(wall)), wall
}
