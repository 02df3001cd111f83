package sessions

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// owner has the sessions of some key groups. It adds their rows, lists them when they end, and encodes them. Different
// owners can do that at the same time.
type owner struct {
	number  uint8
	gap     int64
	scratch *grouping.Scratch
	stores  []*store // by source partition; nil until it has a row of the owner
	used    []*store // those that are not nil, in the same order

	sum     totals // of the stores
	counted bool   // sum is current

	closing  []closedSession // by end and key; those before at have been removed
	at       int
	partials []aggregates.Partial // of the sessions in closing
	cursors  []cursor

	lacking [][]byte // buffer for readBackAll
	largest int64    // size of the largest key that has been read back since the last spill
}

// owner returns an owner. It may be called concurrently for different ones.
func (a *Aggregate) owner(number int) *owner {
	if a.owners[number] == nil {
		a.owners[number] = &owner{number: uint8(number), gap: a.gap, scratch: a.Scratch(number),
			stores: make([]*store, a.sources)}
	}
	return a.owners[number]
}

// each calls a task for the owners that have had rows. They handle about so many sessions together.
func (a *Aggregate) each(sessions int, task func(*owner)) {
	_ = a.Workers().Each(len(a.owners), sessions, func(number int) error { // no task fails
		if o := a.owners[number]; o != nil {
			task(o)
		}
		return nil
	})
}

// stores yields the stores of all owners.
func (a *Aggregate) stores(yield func(*store) bool) {
	for _, o := range a.owners {
		if o != nil && slices.ContainsFunc(o.used, func(s *store) bool { return !yield(s) }) {
			return
		}
	}
}

// store returns the store of a source partition.
func (o *owner) store(source int) *store {
	if o.stores[source] == nil {
		o.stores[source] = newStore(source, o.gap, o.scratch.List)
		at, _ := slices.BinarySearchFunc(o.used, source, func(s *store, source int) int {
			return cmp.Compare(int(s.source), source)
		})
		o.used = slices.Insert(o.used, at, o.stores[source])
	}
	return o.stores[source]
}

// totals has the figures that a job asks for after each batch. An owner keeps their sums, because there may be a store
// for each of many workers and many partitions.
type totals struct {
	bytes, written int64
	due            dataflow.Time // no timer is earlier
}

func (t *totals) add(other totals) {
	t.bytes, t.written, t.due = t.bytes+other.bytes, t.written+other.written, min(t.due, other.due)
}

func (s *store) totals() totals { return totals{s.bytes(), s.written, s.timers.first()} }

func (o *owner) totals() totals {
	if !o.counted {
		o.sum, o.counted = totals{due: dataflow.MaxTime}, true
		for _, s := range o.used {
			o.sum.add(s.totals())
		}
	}
	return o.sum
}

// recount updates the sums after a store has changed.
func (o *owner) recount(s *store, before totals) {
	o.sum.add(s.totals())
	o.sum.bytes, o.sum.written = o.sum.bytes-before.bytes, o.sum.written-before.written
}

func (a *Aggregate) totals() totals {
	sum := totals{due: dataflow.MaxTime}
	for _, o := range a.owners {
		if o != nil {
			sum.add(o.totals())
		}
	}
	return sum
}
