package engine

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"leat/queries/plan"
	"leat/queries/spec"
)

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
}

// NewBudget returns a budget of max bytes.
func NewBudget(max int64) *Budget { return &Budget{max: max} }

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
		if lend = bytes; bytes > 0 && others+bytes > b.max {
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

const codeStateLimit = "state_limit"

// stateLimit returns the bytes of state that a query may hold.
func (o *Options) stateLimit(of *plan.Plan) int64 {
	switch {
	case of.Tables: // its default is the usual limit
		return of.MaxStateBytes
	case of.MaxStateBytes > 0:
		return min(o.StateLimit, of.MaxStateBytes)
	}
	return o.StateLimit
}

// fullState begins the warning about a state that takes more than fullPercent of its limit.
const (
	fullState   = "the state takes more than "
	fullPercent = 80
)

// withFullState adds the warning, or removes it when the state has become smaller.
func withFullState(all spec.Warnings, held, most int64) spec.Warnings {
	full := held > most/100*fullPercent
	text := fmt.Sprintf("%s%d %% of the %d bytes that it may take; at the limit the query fails", fullState, fullPercent,
		most)
	outdated := func(w string) bool { return strings.HasPrefix(w, fullState) && (w != text || !full) }
	if slices.ContainsFunc(all, outdated) {
		all = slices.DeleteFunc(slices.Clone(all), outdated)
	}
	if full {
		all = withWarning(all, text)
	}
	return all
}

// stateBytes returns the size of the state, in memory and on disk. A restored state may have entries that had
// expired, because the state log does not record that. They do not count, and the first watermark removes them.
func (j *Job) stateBytes() int64 {
	held := j.graph.StateBytes()
	return max(held-j.expired, min(held, j.store.saved.StateBytes))
}

// residentBytes returns the size of the state that counts against its limits: all that cannot be moved to disk.
func (j *Job) residentBytes() int64 {
	if j.spills() {
		return max(0, j.stateBytes()-j.keyed.store.Usage().Bytes)
	}
	_, unflushed := j.graph.Cached()
	return j.stateBytes() + unflushed
}

// hasRoom reports whether the state may grow further than the watermark requires, without the risk that this query or
// another one of the node fails.
func (j *Job) hasRoom() bool {
	return j.residentBytes() < j.options.stateLimit(j.plan)/100*fullPercent && j.account.budget.halfFree()
}

// checkStateLimit fails if the state takes more memory than the query may use, or than all
// queries of the node may use together. The epoch is then not committed, so a resumed query
// continues from the one before.
func (j *Job) checkStateLimit() error {
	return j.account.settle(j.residentBytes())
}
