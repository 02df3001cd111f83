// Package statebudget limits the memory of query state.
//
// A Budget is shared by all jobs of a node. Each job has an Account, which its operators charge while they work. If
// state that must stay in memory exceeds a limit, its query fails. State that can spill to disk gets a fair share of
// the remaining memory.
package statebudget

import (
	"sync"

	"leat/internal/memory"
)

// Budget limits the total state of all jobs that share it. It is safe for concurrent use. A job can be preemptible:
// other jobs may then take its memory, which makes the preemptible job fail.
//
// A Budget is part of the node's overall memory budget. Spillable state gets only the memory that the node has left.
// Unspillable state also counts against the node's budget, but may exceed it. Unspillable state is refused only when
// its total exceeds b.max, or when the process runs out of memory.
//
// Invariants: b.reserved is the sum of all reservations, and b.lent is the part that preemptible jobs hold. The
// non-preemptible part, b.reserved - b.lent, never grows beyond b.max.
type Budget struct {
	max               int64
	pinned, spillable *memory.Pool

	mu             sync.Mutex
	reserved, lent int64
	requests       []*shareRequest // the jobs' memory requests for keyed state, which do not count as reservations
	wanted         int64           // total bytes requested for keyed state
	borrowed       int64           // the sum of shareRequest.borrowed
	ahead          int             // the number of jobs that are prefetching input batches
}

// New returns a budget of at most max bytes. node is the node's memory budget, and may be nil.
func New(max int64, node *memory.Budget) *Budget {
	b := &Budget{max: max, pinned: node.Pool(memory.PinnedState), spillable: node.Pool(memory.SpillableState)}
	b.spillable.OnPressure(func(int64) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.divide(nil)
	})
	return b
}

// isOverdrawn reports whether the state that cannot spill to disk exceeds its share of the node's memory budget.
func (b *Budget) isOverdrawn() bool { return b != nil && b.pinned.Used() > b.pinned.Limit() }

// admitAhead registers a job that wants to prefetch input batches. It returns false if maxJobs jobs are prefetching
// already. A nil Budget admits every job.
func (b *Budget) admitAhead(maxJobs int) bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ahead >= maxJobs {
		return false
	}
	b.ahead++
	return true
}

// releaseAhead unregisters a job that has stopped prefetching input batches.
func (b *Budget) releaseAhead() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ahead--
}

// reservation is the part of a budget that one job has reserved. If budget is nil, there is no limit.
type reservation struct {
	budget      *Budget
	bytes       int64
	lent        int64         // the reserved bytes that other jobs may take: all if the job is preemptible, otherwise 0
	preemptible func() bool   // reports whether other jobs may take this memory; nil means never
	request     *shareRequest // the job's request for memory for keyed state; nil until Share is called
	givesWay    bool          // see GiveWay
}

// resize sets the size of the reservation, in bytes, and returns the total that other jobs have reserved. If the budget
// has too little left, resize changes nothing and ok is false.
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
	case r.preemptible != nil && r.preemptible():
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
	if b.wanted+b.borrowed > b.shared() {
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
