package running

import (
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// owner has the groups of a range of key groups. The methods of different owners may run at the same time.
type owner struct {
	*shared
	*grouping.Scratch
	number int
	stored *aggregates.Stored // o.List
	// err is set if an entry is damaged or could not be read. The state must not be used after that.
	err error
	cache
	deferred deferred

	fresh    newTimers
	gotRows  bool    // since prepareLast has looked
	taken    []fired // for listEnded
	stop     *timer  // the first of taken for whose group the cache had no room; nil = none
	listed   []due   // the sessions to emit next, in order
	moved    []due   // see listSession
	buffer   []due   // memory for listed
	probe    timer   // buffer
	startKey [1]byte // buffer

	_ [64]byte // keeps another owner out of the last cache line
}

// Divide implements dataflow.Divider.
func (a *Aggregate) Divide(w dataflow.Workers) (owners int) {
	if a.Width() == a.List.Len() { // without keys there is only one group
		return 1
	}
	owners = w.Len()
	a.UseWorkers(diskWorkers{w})
	a.owners = make([]*owner, owners)
	a.limit /= int64(owners)
	for _, s := range a.Spaces() {
		if s != &a.timers.blocks.Space && s != &a.emitted.Space {
			s.Divide(owners)
		}
	}
	return owners
}

// diskWorkers run tasks that use spaces. A failure of the disk continues in the caller as if it had happened there.
type diskWorkers struct{ dataflow.Workers }

func (w diskWorkers) Each(tasks, rows int, task func(number int) error) error {
	return keyed.Reraise(w.Workers.Each(tasks, rows, func(number int) (err error) {
		defer keyed.Recover(&err)
		return task(number)
	}))
}

// owner returns an owner. It may be called concurrently for different numbers.
func (a *Aggregate) owner(number int) *owner {
	if a.owners[number] == nil {
		o := &owner{shared: &a.shared, Scratch: a.Scratch(number), number: number, stored: a.root.ForOwner(number)}
		o.List = o.stored.List
		o.release()
		a.owners[number] = o
	}
	return a.owners[number]
}

func (a *Aggregate) ownerOf(hash uint64) *owner {
	return a.owner(dataflow.OwnerOf(hash, len(a.owners)))
}

// used iterates over the owners that exist.
func (a *Aggregate) used(yield func(*owner) bool) {
	for _, o := range a.owners {
		if o != nil && !yield(o) {
			return
		}
	}
}

// each calls task for the owners that exist, at the same time if they have enough rows together.
func (a *Aggregate) each(rows int, task func(*owner)) {
	_ = a.Workers().Each(len(a.owners), rows, func(number int) error { // errors are in owner.err
		if o := a.owners[number]; o != nil {
			task(o)
		}
		return nil
	})
}

// all is like each, and also calls task for the owners that have not been used yet.
func (a *Aggregate) all(rows int, task func(*owner)) {
	for number := range a.owners {
		a.owner(number)
	}
	a.each(rows, task)
}

// failure returns the first error of an owner.
func (a *Aggregate) failure() error {
	for o := range a.used {
		if o.err != nil {
			return o.err
		}
	}
	return nil
}

// Flush implements dataflow.Cacher.
func (a *Aggregate) Flush() {
	rows := 0
	for o := range a.used {
		rows += len(o.heads.Changed.List()) + len(o.fresh.list)
	}
	a.each(rows, func(o *owner) {
		o.flush()
		o.fresh.seal()
		if !o.hasChanges() {
			o.fit()
		}
		o.compact()
	})
	a.collectTimers(&a.timers.queue)
	a.timers.flush()
	a.findOldestStart()
	a.flushOutput()
	if a.entries.Len() == 0 {
		a.Release()
	}
}

// Release implements dataflow.Cacher.
func (a *Aggregate) Release() {
	for o := range a.used {
		o.release()
	}
	a.ends.sorted, a.chunk = nil, chunk{}
}

// Cached implements dataflow.Cacher.
func (a *Aggregate) Cached() (memory, unflushed int64) {
	timers := a.timers.bytes
	for o := range a.used {
		memory, unflushed, timers = memory+o.capacity(), unflushed+o.unflushed, timers+o.fresh.bytes
	}
	return memory + int64(timers), unflushed + int64(timers)
}
