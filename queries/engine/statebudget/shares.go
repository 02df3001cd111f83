package statebudget

import (
	"math"
	"slices"
)

// Keyed state shares the part of a Budget that other state leaves. It never fails for lack of memory. A third of that
// part is left for the caches and buffers of the local copies. If the queries want more than the rest, the small ones
// get what they want and the large ones get equal shares.

// minShare is the memory that the keyed state of a query gets even if the budget is used up.
const minShare = 256 << 10

// claim is what a job asks of the budget for its keyed state, in bytes. It is guarded by the mutex of the budget.
type claim struct {
	wanted, held int64
	pressed      chan struct{} // has an element if the job may hold more than its share
}

// Share records the memory that the keyed state wants and holds, and returns what it may hold.
func (r *reservation) Share(wanted, held int64) int64 {
	b := r.budget
	if b == nil {
		return math.MaxInt64
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.claim == nil {
		r.claim = &claim{pressed: make(chan struct{}, 1)}
		b.claims = append(b.claims, r.claim)
	}
	b.wanted += wanted - r.claim.wanted
	b.spillable.Add(held - r.claim.held)
	r.claim.wanted, r.claim.held = wanted, held
	if spare := b.shared() - b.wanted; spare >= 0 {
		return max(wanted+spare, minShare)
	}
	return b.divide(r.claim)
}

// shared returns the memory for the keyed state of all jobs.
func (b *Budget) shared() int64 { return min(max(0, b.max-b.reserved), b.spillable.Limit()) / 3 * 2 }

// divide returns the largest share when the jobs want more than there is. It wakes those that hold more, except one.
func (b *Budget) divide(except *claim) (share int64) {
	wanted := make([]int64, len(b.claims))
	for i, c := range b.claims {
		wanted[i] = c.wanted
	}
	slices.Sort(wanted)
	left := b.shared()
	for i, w := range wanted {
		if share = left / int64(len(wanted)-i); w >= share {
			break
		}
		left -= w
	}
	share = max(share, minShare)
	for _, c := range b.claims {
		if c != except && c.held > share {
			select {
			case c.pressed <- struct{}{}:
			default:
			}
		}
	}
	return share
}

// Pressed returns a channel that gets an element when the job should call share again; nil if it has never called it.
func (r *reservation) Pressed() <-chan struct{} {
	if r.claim == nil {
		return nil
	}
	return r.claim.pressed
}

// Release returns all memory of the job to the budget.
func (r *reservation) Release() {
	r.resize(0)
	b := r.budget
	if r.claim != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.wanted -= r.claim.wanted
		b.spillable.Release(r.claim.held)
		b.claims = slices.DeleteFunc(b.claims, func(c *claim) bool { return c == r.claim })
		r.claim = nil
	}
}
