package engine

import "sync"

// Budget limits the state of all jobs that share it. A job may yield: then the other jobs can take its memory, and it
// fails. Budget is safe for concurrent use.
//
// Invariant: reserved is the sum of all reservations, and lent the sum of those of yielding jobs. reserved - lent never
// grows beyond max.
type Budget struct {
	max int64

	mu             sync.Mutex
	reserved, lent int64
	claims         []*claim // of keyed state, which is not part of reserved
	wanted         int64    // sum over claims
	ahead          int      // jobs that read ahead
}

// NewBudget returns a budget of max bytes.
func NewBudget(max int64) *Budget { return &Budget{max: max} }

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

// resignAhead undoes admitAhead.
func (b *Budget) resignAhead() {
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
	budget *Budget
	bytes  int64
	lent   int64       // part of bytes that the job yields
	yields func() bool // nil = never
	claim  *claim      // nil before the first call of share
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
	b.reserved, r.bytes = others+bytes, bytes
	b.lent, r.lent = lent+lend, lend
	if b.wanted > b.shared() {
		b.divide(r.claim)
	}
	return others, true
}

// halfFree reports whether at least half of the budget is free.
func (r *reservation) halfFree() bool {
	b := r.budget
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reserved <= b.max/2
}
