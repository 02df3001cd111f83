package batch

import (
	"sync/atomic"
	"time"
)

// clockSlack is how far log time may be behind the agreed time of the nodes before CatchUp moves it forward.
const clockSlack = time.Second

// followSlack keeps the clocks of shards from pushing each other forward, see Follow.
const followSlack = 20 * time.Millisecond

// A new leader waits up to agreementWait for an agreed time, and looks for one every agreementPoll. Nodes ask for each
// other's clocks twice in that time.
const (
	agreementWait = time.Second
	agreementPoll = 10 * time.Millisecond
)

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
	// guessed is when the clock was anchored without an agreed time. It is zero once there has been one.
	guessed time.Time
}

// NewClock returns a clock that is anchored to a log time. agreed returns the time that the clocks of the nodes agree
// on; ok is false while no other node has answered.
func NewClock(wall func() time.Time, agreed func(now time.Time) (ms int64, ok bool), logTimeMs int64) *Clock {
	c := &Clock{wall: wall, agreed: agreed}
	c.Anchor(logTimeMs)
	return c
}

// Anchor resets the clock to the later of logTimeMs and the agreed time. If there is a log time but no agreed time, the
// clock continues from log time, which is behind by as long as the shard has had no write.
func (c *Clock) Anchor(logTimeMs int64) {
	a := &clockAnchor{baseMs: logTimeMs, at: c.wall()}
	if ms, ok := c.agreed(a.at); ok || logTimeMs == 0 {
		a.baseMs = max(ms, logTimeMs)
	} else {
		a.guessed = time.Now()
	}
	c.anchor.Store(a)
}

// CatchUp moves the clock forward to the first agreed time, and whenever it is more than clockSlack behind.
func (c *Clock) CatchUp() {
	from, now := c.anchor.Load(), c.wall()
	if ms, ok := c.agreed(now); ok && (!from.guessed.IsZero() || ms > from.timeMs(now)+clockSlack.Milliseconds()) {
		c.anchor.CompareAndSwap(from, &clockAnchor{baseMs: max(ms, from.timeMs(now)), at: now})
	}
}

// Follow moves the clock forward to the log time of its shard if that is more than followSlack ahead. A shard gets such
// a time from another one, with a commit or for a moment. Log time would otherwise stand still until the clock is
// there.
func (c *Clock) Follow(logTimeMs int64) {
	from, now := c.anchor.Load(), c.wall()
	if logTimeMs > from.timeMs(now)+followSlack.Milliseconds() {
		c.anchor.CompareAndSwap(from, &clockAnchor{baseMs: logTimeMs, at: now, guessed: from.guessed})
	}
}

// ProposalMs is NowMs, after waiting for an agreed time. Writes with a time that is behind would expire early when the
// clock catches up.
func (c *Clock) ProposalMs() int64 {
	for {
		if guessed := c.anchor.Load().guessed; guessed.IsZero() || time.Since(guessed) > agreementWait {
			return c.NowMs()
		}
		<-time.After(agreementPoll)
		c.CatchUp()
	}
}

// NowMs returns the current log time.
func (c *Clock) NowMs() int64 { return c.anchor.Load().timeMs(c.wall()) }

func (a *clockAnchor) timeMs(now time.Time) int64 { return a.baseMs + now.Sub(a.at).Milliseconds() }
