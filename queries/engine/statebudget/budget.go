// Package statebudget limits the memory of query state.
//
// A Budget is shared by all jobs of a node. Each job has an Account, which its operators charge while they work. State
// that must stay in memory fails its query at a limit. State that can spill to disk gets a fair share of the rest.
package statebudget

import (
	"sync"

	"leat/internal/memory"
)

// Budget limits the state of all jobs that share it. A job may yield: then the other jobs can take its memory, and it
// fails. Budget is safe for concurrent use.
//
// It is a part of the node's budget. State that can spill gets only what the node has left. Other state is counted
// there, but fails only at max, or when the process really runs out of memory.
//
// Invariant: reserved is the sum of all reservations, and lent the sum of those of yielding jobs. reserved - lent never
// grows beyond max.
type Budget struct {
	max               int64
	pinned, spillable *memory.Pool

	mu             sync.Mutex
	reserved, lent int64
	requests       []*shareRequest // of keyed state, which is not part of reserved
	wanted         int64           // sum over claims
	ahead          int             // jobs that read ahead
}

// New returns a budget of at most max bytes within that of a node, which may be nil.
func New(max int64, node *memory.Budget) *Budget {
	b := &Budget{max: max, pinned: node.Pool(memory.PinnedState), spillable: node.Pool(memory.SpillableState)}
	b.spillable.OnPressure(func(int64) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.divide(nil)
	})
	return b
}

// isOverdrawn reports whether the state that cannot spill takes more than the node has left for it.
func (b *Budget) isOverdrawn() bool { return b != nil && b.pinned.Used() > b.pinned.Limit() }

// admitAhead counts a job among those that read ahead, unless there are most already. A nil budget admits all.
func (b *Budget) admitAhead(most int) bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ahead >= most {
		return false
	}
	b.ahead++
	return true
}

// releaseAhead undoes admitAhead.
func (b *Budget) releaseAhead() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ahead--
}

// reservation is the part of a budget that a job has reserved. Without a budget there is no
// limit.
type reservation struct {
	budget  *Budget
	bytes   int64
	lent    int64         // part of bytes that the job yields
	yields  func() bool   // nil = never
	request *shareRequest // nil before the first call of share
}

// resize changes the reservation. It fails, and changes nothing, if the reservation would grow by
// more than the budget has left.
func (r *reservation) resize(bytes int64) (others int64, ok bool) {
	b := r.budget
	if b == nil {
		return 0, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	others = b.reserved - r.bytes
	lent, lend := b.lent-r.lent, int64(0)
	switch {
	case r.yields != nil && r.yields():
		lend = bytes
		if bytes > 0 && others+bytes > b.max {
			return others, false
		}
	case bytes > r.bytes && others-lent+bytes > b.max:
		return others - lent, false
	}
	b.pinned.Add(bytes - r.bytes)
	b.reserved, r.bytes = others+bytes, bytes
	b.lent, r.lent = lent+lend, lend
	if b.wanted > b.shared() {
		b.divide(r.request)
	}
	return others, true
}

// HalfFree reports whether at least half of the budget is free.
func (r *reservation) HalfFree() bool {
	b := r.budget
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reserved <= b.max/2
}
