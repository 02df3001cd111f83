package batch

import (
	"context"
	"time"

	"leat/internal/arrival"
)

const (
	// A batch waits for expected commands at most waitFactor times as long as the last batch took, up to shortWait, or
	// for many clients perClient for each, which a busy processor needs to answer them, up to maxWait.
	waitFactor = 4
	shortWait  = 5 * time.Millisecond
	perClient  = 50 * time.Microsecond
	maxWait    = 20 * time.Millisecond
	// burstWait limits the wait for the other commands of a burst, which may be for other shards.
	burstWait = time.Millisecond
	// maxSkip is how many batches do not wait after waiting has failed again and again.
	maxSkip = 127
)

// patience decides whether a batch waits for the clients of the last one, which are likely to send their next commands
// at once. Waiting pays if hardly anything comes while the batch is in flight: then it holds the commands of all
// clients. Where clients do not wait for answers, commands come all the time, and nearly no batch waits.
type patience struct {
	skip   int // batches that are not going to wait
	misses int // how many were skipped last
}

// learn takes into account that a batch of some commands has waited, and how many came while it was in flight.
func (p *patience) learn(commands, came int) {
	if 4*came > commands {
		p.miss()
		return
	}
	p.misses /= 2
}

// miss has twice as many batches not wait as the last time.
func (p *patience) miss() {
	p.misses = min(2*p.misses+1, maxSkip)
	p.skip = p.misses
}

// waits reports whether the next batch is to wait.
func (p *patience) waits() bool {
	if p.skip == 0 {
		return true
	}
	p.skip--
	return false
}

// longestWait is how long a batch waits for so many commands after one that took a time.
func longestWait(took time.Duration, commands int) time.Duration {
	return max(min(waitFactor*took, shortWait), min(time.Duration(commands)*perClient, maxWait))
}

// expectClients decides how many commands the next batch waits for, after one has ended. It needs mu.
func (c *Coalescer) expectClients(ended *batch) {
	if c.inFlight > 0 || c.overlap.pacer.networkBound() {
		return
	}
	came := 0
	if len(c.queue) > 0 {
		came = c.queue[0].count
	}
	if ended.waited {
		c.patience.learn(ended.count, came)
	}
	if ended.count+came < 2 || !c.patience.waits() {
		return
	}
	c.expect(ended.count+came, longestWait(ended.endedAt.Sub(ended.sentAt), ended.count+came))
}

// expectBurst makes the next batch wait if the request of its first command has arrived together with others. It needs
// mu.
func (c *Coalescer) expectBurst(ctx context.Context) {
	if stamp := arrival.FromContext(ctx); stamp != nil && stamp.Burst > 1 {
		c.expect(stamp.Burst, burstWait)
		c.inBurst = true
	}
}

func (c *Coalescer) expect(commands int, longest time.Duration) {
	c.expected, c.inBurst, c.waitFor = commands, false, c.taken.Load()
	c.timer.Reset(longest)
}

// stopWaiting has the next batch proposed without the commands that it expected.
func (c *Coalescer) stopWaiting() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.expected > 0 && c.waitFor == c.taken.Load() {
		c.expected = 0
		if !c.inBurst {
			c.patience.miss()
		}
		c.wakeWorker()
	}
}
