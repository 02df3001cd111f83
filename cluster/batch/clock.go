package batch

import (
	"sync/atomic"
	"time"
)

// clockSlack is how far log time may be behind the agreed time of the nodes before CatchUp moves it forward.
const clockSlack = time.Second

// followSlack keeps the clocks of shards from pushing each other forward, see Follow.
const followSlack = 20 * time.Millisecond

// Clock provides log time, the timestamps of proposals. When this node becomes the leader, the clock continues from the
// later of the shard's log time and the time that the nodes agree on, and is monotonic from then on. In a cluster it
// never relies on the wall clock of a single node: if that clock were ahead, documents and records would expire too
// early once the node becomes the leader. It is safe for concurrent use.
type Clock struct {
	wall   func() time.Time
	agreed func(now time.Time) (ms int64, ok bool)
	anchor atomic.Pointer[clockAnchor]
}

type clockAnchor struct {
	baseMs int64
	at     time.Time
}

// NewClock returns a clock that is anchored to a log time. agreed returns the time that the clocks of the nodes agree
// on; ok is false while no other node has answered.
func NewClock(wall func() time.Time, agreed func(now time.Time) (ms int64, ok bool), logTimeMs int64) *Clock {
	c := &Clock{wall: wall, agreed: agreed}
	c.Anchor(logTimeMs)
	return c
}

// Anchor resets the clock to the later of logTimeMs and the agreed time. If there is a log time but no agreed time, the
// clock continues from log time: documents and records may then expire later, never sooner.
func (c *Clock) Anchor(logTimeMs int64) {
	now, base := c.wall(), logTimeMs
	if ms, ok := c.agreed(now); ok || logTimeMs == 0 {
		base = max(ms, logTimeMs)
	}
	c.anchor.Store(&clockAnchor{baseMs: base, at: now})
}

// CatchUp moves the clock forward if it is more than clockSlack behind the agreed time.
func (c *Clock) CatchUp() {
	from, now := c.anchor.Load(), c.wall()
	if ms, ok := c.agreed(now); ok && ms > from.timeMs(now)+clockSlack.Milliseconds() {
		c.anchor.CompareAndSwap(from, &clockAnchor{baseMs: ms, at: now})
	}
}

// Follow moves the clock forward to the log time of its shard if that is more than followSlack ahead. A shard gets such
// a time from another one, with a commit or for a moment. Log time would otherwise stand still until the clock is
// there.
func (c *Clock) Follow(logTimeMs int64) {
	from, now := c.anchor.Load(), c.wall()
	if logTimeMs > from.timeMs(now)+followSlack.Milliseconds() {
		c.anchor.CompareAndSwap(from, &clockAnchor{baseMs: logTimeMs, at: now})
	}
}

// NowMs returns the current log time.
func (c *Clock) NowMs() int64 { return c.anchor.Load().timeMs(c.wall()) }

func (a *clockAnchor) timeMs(now time.Time) int64 { return a.baseMs + now.Sub(a.at).Milliseconds() }
