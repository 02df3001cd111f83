// Package memory divides the memory of a node among its uses.
//
// Each use has a Pool. The limit of a pool is what the pools of the same or a higher priority leave, but never less
// than a small minimum, so that small work always continues. When memory gets short, the limits therefore fall in the
// order of priority: caches shrink, then state spills, and then new work waits or is refused.
//
// Pools count estimates. Budget.Run counts the rest of the live heap as Other, and package headroom checks large
// allocations against the real memory of the process.
package memory

import (
	"context"
	"sync"
	"time"
)

const (
	// The pools share livePercent of the budget. The rest is for garbage, and for pools that have yet to shrink.
	livePercent = 72
	// The minimum of a pool is the budget divided by minimumDivisor, and at most maxMinimum bytes.
	minimumDivisor = 96
	maxMinimum     = 64 << 20

	balanceInterval = 250 * time.Millisecond
)

// Budget is the memory that a node has for its heap. It is safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	total, shared, minimum int64 // bytes
	pools                  [numUses]Pool
	pressure               chan struct{} // has an element if Run should call Balance

	mu sync.Mutex // serializes reservations
}

// NewBudget returns a budget of total bytes.
func NewBudget(total int64) *Budget {
	b := &Budget{
		total: total, shared: total / 100 * livePercent, minimum: min(total/minimumDivisor, maxMinimum),
		pressure: make(chan struct{}, 1),
	}
	for use := range numUses {
		p, policy := &b.pools[use], use.policy()
		p.budget, p.use, p.priority, p.max = b, use, policy.priority, min(total/policy.divisor, b.shared)
	}
	return b
}

// Total returns the size of the budget in bytes.
func (b *Budget) Total() int64 {
	if b == nil {
		return Unlimited
	}
	return b.total
}

// Pool returns the pool of a use. That of a nil Budget is nil.
func (b *Budget) Pool(use Use) *Pool {
	if b == nil {
		return nil
	}
	return &b.pools[use]
}

// Usage describes a pool at one moment.
type Usage struct {
	Use          Use
	Bytes, Limit int64
	Refusals     int64     // since the start
	LastRefusal  time.Time // valid if there are refusals
}

// Usage describes all pools.
func (b *Budget) Usage() (all []Usage) {
	if b == nil {
		return nil
	}
	for i := range b.pools {
		p := &b.pools[i]
		all = append(all, Usage{
			Use: p.use, Bytes: p.Used(), Limit: p.Limit(), Refusals: p.refusals.Load(),
			LastRefusal: time.UnixMilli(p.refusedMs.Load()),
		})
	}
	return all
}

func (b *Budget) used() (bytes int64) {
	for i := range b.pools {
		bytes += b.pools[i].Used()
	}
	return bytes
}

// Run balances the budget until ctx ends. heap returns the memory that was live at the last garbage collection, and the
// number of collections so far.
func (b *Budget) Run(ctx context.Context, heap func() (liveBytes, collections int64)) error {
	ticker := time.NewTicker(balanceInterval)
	defer ticker.Stop()
	var estimate uncounted
	other := b.Pool(Other)
	for {
		b.Balance()
		live, collections := heap()
		other.used.Store(estimate.update(b.used()-other.Used(), live, collections))
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-b.pressure:
		}
	}
}

// Balance reads the gauges, and asks the pools that exceed their limits to shrink.
func (b *Budget) Balance() {
	for i := range b.pools {
		b.pools[i].readGauges()
	}
	for i := range b.pools {
		b.pools[i].shrink()
	}
}

// uncounted estimates the live memory that no pool has counted.
type uncounted struct {
	collections int64
	peak        int64    // the most that the pools have counted since the last collection
	recent      [3]int64 // the estimates of the last collections
}

// update returns the lowest of the recent estimates, because a collection counts all that is allocated while it runs
// as live.
func (u *uncounted) update(counted, live, collections int64) int64 {
	u.peak = max(u.peak, counted)
	if collections != u.collections {
		u.recent = [...]int64{u.recent[1], u.recent[2], max(0, live-u.peak)}
		u.collections, u.peak = collections, counted
	}
	return min(u.recent[0], u.recent[1], u.recent[2])
}
