package windows

import (
	"slices"

	"leat/operators/aggregates"
)

// owner has the groups of a range of key groups. Receive accesses no other state, except spares.
type owner struct {
	number    int
	parts     map[place]*part
	touched   []*part // parts that have got rows since the last call of gather
	deferring []*part // parts for which HasDeferred was true when they were last settled
	bytes     int64   // memory of the parts, without Aggregate.tableBytes
	written   int64   // bytes the next incremental snapshot will take

	closing  window // the parts of the open segments
	changes  window // the parts of the window whose changes are being emitted
	changing bool   // it has changes in the current round

	rows        []int32  // of the batch, which have yet to be added
	slots, bags []uint32 // their groups, in the part of their source and in that with the bags
}

// place identifies a part among those of its owner.
type place struct {
	pane
	source int
}

// part has the groups of an owner in one pane, from one source partition or from all.
type part struct {
	place
	*aggregates.Groups
	owner     int
	segment   *segment // nil until it has been gathered
	touched   bool     // listed in owner.touched
	deferring bool     // listed in owner.deferring
	bagSlots  []uint32 // by slot: 1 + that of the same group in the part with the bags, 0 if unknown; see commonBags
	counted   int      // groups that are included in segment.groups
	settled   int64    // memory that is included in owner.bytes
}

// owner returns an owner, and creates it if necessary.
func (a *Aggregate) owner(number int) *owner {
	if a.owners[number] == nil {
		a.owners[number] = &owner{number: number, parts: map[place]*part{}}
	}
	return a.owners[number]
}

// use returns a part to which groups are about to be added, and creates it if necessary.
func (a *Aggregate) use(o *owner, at place) *part {
	p := o.parts[at]
	if p == nil {
		p = a.spares.take(a.List)
		p.place, p.owner = at, o.number
		if a.commonBags && at.source > 0 {
			p.OmitBags()
		}
		o.parts[at] = p
	}
	if !p.touched {
		p.touched, o.touched = true, append(o.touched, p)
	}
	return p
}

// find returns the slot of a group that is about to change, and creates it if necessary.
func (o *owner) find(p *part, hash uint64, key []byte) uint32 {
	slot := p.Find(hash, key)
	o.mark(p, slot, key)
	return slot
}

// findBags is like find for the part with the bags of a group that is in a slot of words.
func (o *owner) findBags(words *part, slot uint32, bags *part, key []byte) uint32 {
	for int(slot) >= len(words.bagSlots) {
		words.bagSlots = append(words.bagSlots, 0)
	}
	known := &words.bagSlots[slot]
	if *known == 0 {
		*known = 1 + bags.Find(words.Hash(slot), key)
	}
	o.mark(bags, *known-1, key)
	return *known - 1
}

// mark is called before a group changes.
func (o *owner) mark(p *part, slot uint32, key []byte) {
	if !p.Changed.Has(slot) {
		o.written += p.MarkChanged(slot, stateKeyBytes+len(key))
	}
}

// settle compacts a part after rows have been added, and updates the sizes of the owner.
func (o *owner) settle(list *aggregates.List, p *part) {
	list.Compact(p.Groups)
	o.written += p.MarkGrown()
	o.recount(p)
	if p.HasDeferred() && !p.deferring {
		p.deferring, o.deferring = true, append(o.deferring, p)
	}
}

// Flush adds the values that the aggregates have deferred. It has to be called before groups are read. They do not
// count as cached, because StateBytes includes them.
func (a *Aggregate) Flush() {
	if !slices.ContainsFunc(a.owners, func(o *owner) bool { return o != nil && len(o.deferring) > 0 }) {
		return
	}
	_ = a.Workers().Each(len(a.owners), int(a.ChangedBytes()/stateKeyBytes), func(number int) error { // no task fails
		if o := a.owners[number]; o != nil {
			o.deferring = slices.DeleteFunc(o.deferring, func(p *part) bool {
				a.Scratch(number).List.AddDeferred(p.Groups)
				o.settle(a.List, p)
				p.deferring = p.HasDeferred()
				return !p.deferring
			})
		}
		return nil
	})
}

// Release implements dataflow.Cacher.
func (*Aggregate) Release() {}

// Cached implements dataflow.Cacher. It counts the partials that a closing window has read from disk.
func (a *Aggregate) Cached() (memory, unflushed int64) {
	if a.merging == nil {
		return 0, 0
	}
	return a.merging.cells.Capacity(), 0
}

// recount updates the memory of the owner after the size of a part has changed.
func (o *owner) recount(p *part) {
	n := p.GroupBytes()
	o.bytes += n - p.settled
	p.settled = n
}

// remove removes a part that has been gathered.
func (o *owner) remove(p *part) {
	delete(o.parts, p.place)
	if p.deferring {
		o.deferring = slices.DeleteFunc(o.deferring, func(other *part) bool { return other == p })
	}
	o.written -= p.ChangedBytes()
	o.bytes -= p.settled
}
