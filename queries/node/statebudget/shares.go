package statebudget

import (
	"math"
	"slices"

	"leat/internal/tick"
)

// Keyed state can spill to disk, so a query never fails because its keyed state lacks memory. The keyed state of all
// queries shares the part of a Budget that other state leaves free. A third of that part is set aside for the caches
// and buffers of the on-disk stores (Pebble). The rest is divided by max-min fairness: queries that want little get all
// they want, and the others get equal shares.
//
// A job that gives way asks for only a part of what it needs. It borrows the rest from what no other job wants.

// minShare is the memory that the keyed state of a query gets even if the budget is used up.
const minShare = 256 << 10

// A job that gives way still asks for a keptDivisor-th of its state, or for minKept bytes if that is more.
const (
	keptDivisor = 16
	minKept     = 8 << 20
)

// shareRequest is the memory that a job wants and holds for its keyed state, in bytes. Budget.mu guards it.
type shareRequest struct {
	wanted, held int64
	borrowed     int64         // what a job that gives way holds beyond wanted
	pressure     chan struct{} // signaled when the job's memory use may exceed its share
}

// GiveWay sets whether other jobs come first in the next calls of Share.
func (r *reservation) GiveWay(gives bool) { r.givesWay = gives }

// Share records that the job's keyed state needs wantedBytes of memory and currently uses heldBytes. It returns how
// many bytes that state may use.
func (r *reservation) Share(wantedBytes, heldBytes int64) int64 {
	b := r.budget
	if b == nil {
		return math.MaxInt64
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.request == nil {
		r.request = &shareRequest{pressure: make(chan struct{}, 1)}
		b.requests = append(b.requests, r.request)
	}
	var borrowed int64
	if r.givesWay {
		wantedBytes = min(wantedBytes, max(wantedBytes/keptDivisor, minKept))
		borrowed = max(0, heldBytes-wantedBytes)
	}
	b.wanted += wantedBytes - r.request.wanted
	b.borrowed += borrowed - r.request.borrowed
	b.spillable.Add(heldBytes - r.request.held)
	r.request.wanted, r.request.held, r.request.borrowed = wantedBytes, heldBytes, borrowed
	spare := b.shared() - b.wanted
	share := wantedBytes + spare
	if spare < b.borrowed {
		fair := b.divide(r.request)
		if spare < 0 {
			share = fair
		}
	}
	if r.givesWay {
		share = min(share, wantedBytes+max(0, spare-(b.borrowed-borrowed)))
	}
	return max(share, minShare)
}

// shared returns the memory that is available for the keyed state of all jobs together.
func (b *Budget) shared() int64 { return min(max(0, b.max-b.reserved), b.spillable.Limit()) / 3 * 2 }

// divide returns the max-min fair share, which limits each job's keyed state when demand exceeds the available memory.
// It signals memory pressure to every job that holds more than this share or has to return borrowed memory, except the
// calling job. The parameter caller identifies that job's request, and may be nil.
func (b *Budget) divide(caller *shareRequest) (share int64) {
	wanted := make([]int64, len(b.requests))
	for i, c := range b.requests {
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
	recalls := b.wanted+b.borrowed > b.shared()
	for _, c := range b.requests {
		if c != caller && (c.held > share || recalls && c.borrowed > 0) {
			tick.Signal(c.pressure)
		}
	}
	return share
}

// Pressure returns a channel that is signaled when the job's keyed state may be using more than its share of memory.
// The job should then call Share again. The channel is nil before the first call of Share.
func (r *reservation) Pressure() <-chan struct{} {
	if r.request == nil {
		return nil
	}
	return r.request.pressure
}

// Release returns all memory of the job to the budget.
func (r *reservation) Release() {
	r.resize(0)
	b := r.budget
	if r.request != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.wanted -= r.request.wanted
		b.borrowed -= r.request.borrowed
		b.spillable.Release(r.request.held)
		b.requests = slices.DeleteFunc(b.requests, func(c *shareRequest) bool { return c == r.request })
		r.request = nil
	}
}
