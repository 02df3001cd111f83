// Package logtime computes log time, the timestamp of raft entries, by which everything expires. What has expired
// cannot be restored, so no single wall clock may move log time forward.
//
// A NodeClock keeps the node's time. It advances with the machine's uptime, which cannot be set and includes sleep.
// It is moved only by these rules:
//
//  1. At the start, a lone node takes its wall clock. A member of a cluster first asks the others, see startDistance.
//  2. If the wall clocks of a majority of the members are all ahead of it, or all behind it, it moves to the nearest
//     of them at once.
//  3. If that is true only of most of the reachable nodes, or of a lone node, it moves by the smallest distance that
//     they have had during the last BelieveAfter.
//
// A ShardClock derives the log time of a shard from the node's time. Log time never decreases. While it is ahead of
// the node's time, it advances at half speed, so that timeouts still end and the distance shrinks.
package logtime

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// BelieveAfter is how long a jump of the wall clock has to last if no majority shares it.
const BelieveAfter = 10 * time.Minute

const (
	// minJump is the smallest change of the wall clock that counts as a jump. The node's time follows smaller ones.
	minJump = 100 * time.Millisecond
	// tolerance is how far two clocks may differ and still agree.
	tolerance = time.Second
	// precision is the error of a comparison of two clocks. Clocks are exchanged in milliseconds.
	precision = 2 * time.Millisecond
	// startWait is how long a starting node waits for more answers while the clocks disagree. It covers two polls.
	startWait = time.Second
	// maxAwait bounds the wait of AwaitSet, because raft may work while polls fail.
	maxAwait = 2 * startWait
)

// NodeClock keeps the time of a node, as the package comment describes. It is safe for concurrent use.
type NodeClock struct {
	wall   func() time.Time
	uptime func() time.Duration
	logger *slog.Logger

	last     atomic.Pointer[state]     // written under mu
	set      chan struct{}             // closed when state.isSet becomes true
	awaitEnd atomic.Pointer[time.Time] // when AwaitSet gives up; nil before its first wait

	mu       sync.Mutex
	answered *time.Duration // the uptime at the first answer of another member; nil before it
	guessed  bool           // no majority has confirmed the time that was chosen at the start
	doubt    doubt
	lasting  lasting
}

// state is the result of the last comparison of the wall clock with the uptime.
type state struct {
	wall       time.Time
	uptime     time.Duration
	correction time.Duration // the node's time minus the wall clock
	isSet      bool          // false until rule 1 has been applied; the node's time is then the wall clock
	maybeSlow  bool          // a move forward is waiting for rule 2 or 3
}

// doubt is a distance from the node's time to the wall clocks that is not believed yet. The zero value is none.
type doubt struct {
	distance time.Duration
	since    time.Duration // an uptime
}

// NewNodeClock returns a clock that is not set until Compare has been called. uptime has to include the time in which
// the machine sleeps; if it is nil, the monotonic reading of wall is used.
func NewNodeClock(wall func() time.Time, uptime func() time.Duration, logger *slog.Logger) *NodeClock {
	if uptime == nil {
		began := wall()
		uptime = func() time.Duration { return wall().Sub(began) }
	}
	c := &NodeClock{wall: wall, uptime: uptime, logger: logger, set: make(chan struct{})}
	var first state
	first.wall, first.uptime = c.readBoth()
	c.last.Store(&first)
	return c
}

// Now returns the node's time. Its monotonic reading is that of the machine, so it can be used like time.Now.
func (c *NodeClock) Now() time.Time {
	wall, s := c.read()
	return ShiftWall(wall, s.correction)
}

// Uptime returns the clock by which the times in a Sample are measured.
func (c *NodeClock) Uptime() time.Duration { return c.uptime() }

// Report returns what the node tells the other members about its clocks.
func (c *NodeClock) Report() Report {
	wall, s := c.read()
	return Report{WallMs: wall.UnixMilli(), NodeMs: wall.Add(s.correction).UnixMilli(), IsSet: s.isSet}
}

// AwaitSet waits until the clock is set or ctx ends. All calls give up maxAwait after the first one.
func (c *NodeClock) AwaitSet(ctx context.Context) {
	if c.last.Load().isSet {
		return
	}
	c.awaitEnd.CompareAndSwap(nil, new(time.Now().Add(maxAwait)))
	select {
	case <-c.set:
	case <-ctx.Done():
	case <-time.After(time.Until(*c.awaitEnd.Load())):
	}
}

// read returns the wall clock, and a state whose correction applies to it. Reading the uptime is a system call, so
// read does that only if the wall clock has moved against the monotonic clock, by a jump or by sleep.
func (c *NodeClock) read() (time.Time, *state) {
	wall, s := c.wall(), c.last.Load()
	if (wallBetween(s.wall, wall) - wall.Sub(s.wall)).Abs() < minJump {
		return wall, s
	}
	s = c.update(func(*state) {})
	return s.wall, s
}

// readBoth reads the wall clock and the uptime at one moment. A pause between the two would look like a jump.
func (c *NodeClock) readBoth() (time.Time, time.Duration) {
	for {
		before, uptime, after := c.wall(), c.uptime(), c.wall()
		if wallBetween(before, after).Abs() < precision/2 {
			return after, uptime
		}
	}
}

// update cancels a jump of the wall clock since the last update, lets decide change the state under c.mu, and
// publishes the result.
func (c *NodeClock) update(decide func(*state)) *state {
	c.mu.Lock()
	last := c.last.Load()
	s := *last
	s.wall, s.uptime = c.readBoth()
	jump := wallBetween(last.wall, s.wall) - (s.uptime - last.uptime)
	if s.isSet && jump.Abs() >= minJump {
		s.correction -= jump
	}
	undecided := s.correction
	decide(&s)
	if s.correction.Abs() <= precision {
		s.correction = 0
	}
	c.last.Store(&s)
	c.mu.Unlock()

	if s.isSet && !last.isSet {
		close(c.set)
	}
	text := func(d time.Duration) string { return d.Round(time.Millisecond).String() }
	if last.isSet && jump.Abs() >= tolerance {
		c.logger.Warn("the system clock has jumped", "by", text(jump), "clock_ahead", text(-s.correction))
	}
	if moved := s.correction - undecided; moved.Abs() >= tolerance {
		c.logger.Warn("the node's time has been adjusted", "by", text(moved), "clock_ahead", text(-s.correction))
	}
	return &s
}

// Compare applies the rules of the package comment. Call it at least once a second, and after each new sample.
func (c *NodeClock) Compare(survey Survey) {
	c.update(func(s *state) {
		// A guess is revised if log time refutes it, because the replicas may have been outdated when it was made.
		if !s.isSet || c.guessed && !survey.isPlausible(s, 0) {
			c.start(s, &survey)
		} else {
			c.follow(s, &survey)
		}
	})
}

// start applies rule 1. The caller holds c.mu.
func (c *NodeClock) start(s *state, survey *Survey) {
	var waited time.Duration
	if len(survey.Samples) > 0 {
		if c.answered == nil {
			c.answered = new(s.uptime)
		}
		waited = s.uptime - *c.answered
	}
	if distance, ok := survey.startDistance(s, waited); ok {
		s.correction += distance
		s.isSet, c.guessed = true, !agree(survey.walls(s), survey.majority())
		c.doubt, c.lasting = doubt{}, nil
	}
}

// follow applies rules 2 and 3. The caller holds c.mu.
func (c *NodeClock) follow(s *state, survey *Survey) {
	walls := survey.walls(s)
	var distance time.Duration
	// A member that is cut off ignores its own clock, or it would bring a wrong time back to the cluster.
	if survey.isLone() || len(survey.Samples) > 0 {
		distance = sharedDistance(walls, len(walls)/2+1)
	}
	if c.doubt.distance == 0 || (distance-c.doubt.distance).Abs() > tolerance {
		c.doubt = doubt{distance, s.uptime}
	}
	// Only samples from after the doubt count for a majority. An older one may show a jump that has been corrected.
	confirmed := sharedDistance(survey.askedAfter(c.doubt.since).walls(s), survey.majority())
	c.lasting.add(distance, s.uptime)
	switch {
	case distance == 0:
		c.doubt = doubt{}
		c.guessed = c.guessed && !agree(walls, survey.majority())
	case confirmed != 0 && !survey.isLone():
		s.correction, c.doubt, c.lasting = s.correction+confirmed, doubt{}, nil
	default:
		if believed := c.lasting.take(s.uptime - BelieveAfter); believed != 0 {
			s.correction, c.doubt = s.correction+believed, doubt{distance - believed, s.uptime}
		}
	}
	s.maybeSlow = c.doubt.distance > tolerance
}
