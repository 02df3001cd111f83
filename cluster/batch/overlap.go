package batch

import "time"

// overlap is the state of the proposals that a Coalescer makes in addition to those of its workers, while the network
// is the limit. Together they are no larger than one full batch.
type overlap struct {
	pacer pacer
	bytes int         // in flight
	timer *time.Timer // runs proposeOverlapping
	armed bool        // timer is set, or its function has not yet taken the lock
}

// SetRoundTrip sets the time that a proposal spends in the network, 0 if it is unknown.
func (c *Coalescer) SetRoundTrip(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.overlap.pacer.roundTrip = d
}

// overlapDelay returns the time until the first batch may overlap with those in flight. If ok is false, waiting is not
// enough. The caller holds mu.
func (c *Coalescer) overlapDelay() (wait time.Duration, ok bool) {
	if c.inFlight == 0 || c.blocked() || c.overlap.bytes+len(c.queue[0].buf) > maxBytes {
		return 0, false
	}
	return c.overlap.pacer.delay(c.inFlight)
}

// scheduleOverlap sets the timer for the first batch, if that may overlap. The caller holds mu.
func (c *Coalescer) scheduleOverlap() {
	if c.overlap.armed {
		return
	}
	if wait, ok := c.overlapDelay(); ok {
		c.overlap.armed = true
		c.overlap.timer.Reset(wait)
	}
}

// proposeOverlapping proposes the first batch if it is due, and waits for its result.
func (c *Coalescer) proposeOverlapping() {
	if b := c.takeOverlapping(); b != nil {
		defer c.direct.Done()
		c.propose(c.life, b)
	}
}

// takeOverlapping removes the first batch from the queue if it is due, and otherwise returns nil.
func (c *Coalescer) takeOverlapping() *batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.overlap.armed = false
	if c.life.Err() != nil {
		return nil
	}
	if wait, ok := c.overlapDelay(); !ok || wait > 0 {
		c.scheduleOverlap()
		return nil
	}
	c.direct.Add(1)
	c.drain.overlapped = true
	b := c.dequeue()
	b.overlapBytes = len(b.buf)
	c.overlap.bytes += b.overlapBytes
	return b
}
