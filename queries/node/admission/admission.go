// Package admission lets queries take turns when the node has too little memory for the buffers of all.
//
// Work that needs large buffers holds a Lease. While there is room, every lease is granted at once. Otherwise leases
// wait in two FIFO queues, for brief and for long work, which get equal time. Holders are not interrupted: they poll
// ShouldYield, free their buffers, and queue again.
//
// Invariants:
//
//  1. One lease is granted however low the limit is, and a lease never waits while it is held.
//  2. A holder may be stuck, for example in a commit without a quorum. Up to maxOverdue of these do not count towards
//     the limit, so the others continue, and memory stays bounded even if all get stuck.
package admission

import (
	"slices"
	"sync"
	"time"

	"leat/internal/memory"
	"leat/log/bus"
)

// Work classifies what a query is about to do.
type Work uint8

// The classes of work.
const (
	Small Work = iota // needs no lease
	Brief             // probably ends within one turn
	Long
)

// The most input that is Small or Brief work.
const (
	SmallBytes = 64 << 10
	briefBytes = 2 << 20
)

// WorkFor classifies work by the size of its input.
func WorkFor(bytes int64) Work {
	switch {
	case bytes <= SmallBytes:
		return Small
	case bytes <= briefBytes:
		return Brief
	}
	return Long
}

const (
	// A turn lasts turnTime, or shortTurnTime if Brief work is next.
	turnTime      = 400 * time.Millisecond
	shortTurnTime = 100 * time.Millisecond
	// A holder is overdue if it has kept others waiting for overdueTime.
	overdueTime = 2 * time.Second
	maxOverdue  = 2
	// reviewInterval is how often waiters look for overdue holders and for a higher limit.
	reviewInterval = 500 * time.Millisecond
	// crowdedBytes is the memory for each open lease below which a controller is crowded.
	crowdedBytes = 2 << 20
)

// Controller grants leases on a part of a pool. It is safe for concurrent use. A nil Controller has no limit.
type Controller struct {
	pool         *memory.Pool
	divisor, max int64
	clock        bus.Clock

	mu        sync.Mutex
	open      int64 // leases
	holders   []*Lease
	queues    [Long + 1][]*Lease // by Work
	held      int64              // bytes of the holders
	kept      int64              // bytes of the other leases, see Lease.Keep
	briefLead time.Duration      // how much more time Brief work has recently had than Long work
}

// NewController returns a controller whose holders share the limit of a pool divided by divisor, and at most max bytes.
// It returns nil for a nil pool.
func NewController(pool *memory.Pool, divisor, max int64, clock bus.Clock) *Controller {
	if pool == nil {
		return nil
	}
	return &Controller{pool: pool, divisor: divisor, max: max, clock: clock}
}

func (c *Controller) limit() int64 { return min(c.pool.Limit()/c.divisor, c.max) }

// next returns the lease that is granted next, or nil if none waits. It needs mu, like the methods below.
func (c *Controller) next() *Lease {
	brief, long := c.queues[Brief], c.queues[Long]
	switch {
	case len(brief) > 0 && (len(long) == 0 || c.briefLead <= 0):
		return brief[0]
	case len(long) > 0:
		return long[0]
	}
	return nil
}

// fits reports whether there is room for another holder.
func (c *Controller) fits(bytes int64) bool {
	held, limit := c.held, c.limit()
	for i, overdue := 0, 0; i < len(c.holders) && overdue < maxOverdue && held+bytes > limit; i++ {
		if l := c.holders[i]; c.clock.Now().Sub(l.renewed) >= overdueTime {
			held -= l.held
			overdue++
		}
	}
	return held == 0 || held+bytes <= limit
}

// admit grants the waiting leases that fit.
func (c *Controller) admit() {
	for l := c.next(); l != nil && c.fits(l.wanted); l = c.next() {
		c.dequeue(l)
		c.grant(l)
		close(l.granted)
	}
}

func (c *Controller) enqueue(l *Lease, work Work) {
	l.work = work
	c.queues[work] = append(c.queues[work], l)
}

func (c *Controller) dequeue(l *Lease) { c.queues[l.work] = without(c.queues[l.work], l) }

func (c *Controller) grant(l *Lease) {
	c.holders = append(c.holders, l)
	l.began = c.clock.Now()
	l.renewed = l.began
	c.resize(l, l.wanted, 0)
}

// release ends the turn of a lease if it has one, and sets the bytes that it keeps.
func (c *Controller) release(l *Lease, kept int64) {
	if l.held > 0 {
		used, most := c.clock.Now().Sub(l.began), time.Duration(len(c.holders))*turnTime
		if l.work == Long {
			c.briefLead = max(c.briefLead-used, -most)
		} else if len(c.queues[Long]) > 0 {
			c.briefLead = min(c.briefLead+used, most)
		}
		c.holders = without(c.holders, l)
	}
	c.resize(l, 0, kept)
	c.admit()
}

func (c *Controller) resize(l *Lease, held, kept int64) {
	c.pool.Add(held + kept - l.held - l.kept)
	c.held += held - l.held
	c.kept += kept - l.kept
	l.held, l.kept = held, kept
}

func without(list []*Lease, l *Lease) []*Lease {
	return slices.DeleteFunc(list, func(other *Lease) bool { return other == l })
}
