package aggregates

import (
	"errors"
	"slices"

	"leat/codecs"
	"leat/dataflow/keyed"
)

// Stored is a List for groups that are entries of the keyed store. Such a group is decoded into slots, changed there,
// and encoded again. So its entry has to be small: the values of large bags are kept in sets, see set.go.
//
// The accumulators of a group are divided among its slots. One slot has the common ones, whose results do not depend on
// the order of the rows. The others are ordered, and have a further slot for each partial. Result takes the common slot
// first, and then those of the partials.
type Stored struct {
	*List
	sets *sets
}

// NewStored takes over a list. An aggregate that an edit has added then counts the rows since that edit.
func NewStored(l *List) *Stored {
	l.marksMissed = false
	s := &Stored{l, &sets{setSpaces: &setSpaces{members: keyed.NewMultimap()}}}
	for _, space := range s.Spaces() {
		space.GroupByFirstByte()
	}
	for i := range l.all {
		a := &l.all[i]
		a.sets, a.common, a.straight = s.sets, l.table || a.InAnyOrder, a.isDistinct()
	}
	return s
}

// ForOwner is like List.Fork, for the groups of one of the owners among which the spaces are divided.
func (s *Stored) ForOwner(owner int) *Stored {
	fork := &Stored{s.Fork(), &sets{setSpaces: s.sets.setSpaces, owner: owner}}
	for i := range fork.all {
		fork.all[i].sets = fork.sets
	}
	return fork
}

// UseKeyGroup has to be called with the hash of a group's key before Encode and Result, which may create sets.
func (s *Stored) UseKeyGroup(hash uint64) { s.sets.keyGroup = byte(hash) }

// Spaces returns the spaces of the sets.
func (s *Stored) Spaces() []*keyed.Space {
	return []*keyed.Space{&s.sets.members.Space, &s.sets.unused.Space, &s.sets.counter.Space}
}

// NewCommon returns Groups that are only for common slots. They leave out the words after those of the last common
// accumulator.
func (s *Stored) NewCommon() *Groups {
	size := layout{bags: s.size.bags}
	for i := range s.all {
		if a := &s.all[i]; a.common && a.size > 0 {
			size.words = a.at + a.size
		}
	}
	return newGroups(size)
}

// placesIn returns the indexes of the words that are places, and none if the slots of p leave the words out.
func (a *accumulator) placesIn(p *Groups) []int {
	if a.at >= p.width {
		return nil
	}
	return a.places
}

// HasOrdered reports whether the partials of a group need slots.
func (s *Stored) HasOrdered() bool {
	return slices.ContainsFunc(s.all, func(a accumulator) bool { return !a.common })
}

// HasSets reports whether an accumulator has a bag, which may become a set.
func (s *Stored) HasSets() bool { return s.size.bags > 0 }

// AddTo adds a row to a group. ordered is not used unless HasOrdered.
func (s *Stored) AddTo(common, ordered Partial, in Operands) {
	for i := range s.all {
		switch a, in := &s.all[i], &in[i]; {
		case !a.common:
			a.add(ordered.Groups, ordered.Slot, in)
		case a.straight && common.bag(a).set != nil && !a.skips(in) && len(in.v.Str) <= maxWaitingBytes &&
			!s.sets.onDisk():
			s.sets.addToSet(common.bag(a).set, in.v)
		default:
			a.add(common.Groups, common.Slot, in)
		}
	}
}

// Encode appends the common or the ordered accumulators of a slot, and updates their sets.
func (s *Stored) Encode(dst []byte, p Partial, common bool) []byte {
	for i := range s.all {
		switch a := &s.all[i]; {
		case a.common != common:
		case a.bag == nil:
			dst = a.words.append(dst, p.Groups, p.words(a))
		default:
			a.settle(p)
			dst = a.encodeBag(dst, p.bag(a))
		}
	}
	return dst
}

func (a *accumulator) encodeBag(dst []byte, b *bag) []byte {
	switch {
	case b.lost:
		return append(dst, bagLost)
	case b.set != nil:
		return b.set.append(append(dst, bagSet))
	case b.uniques != nil:
		return appendSized(append(dst, bagListed), b.uniques.list)
	}
	return a.bag.append(append(dst, bagWhole), b)
}

// Decode reads what Encode has appended into an empty slot, and returns the rest of src. edit is what Edit returned for
// the list that has encoded it.
func (s *Stored) Decode(src []byte, p Partial, common bool, edit int) (rest []byte, err error) {
	r := &s.sets.reader
	*r = readerOf(src)
	for i := range s.all {
		switch a := &s.all[i]; {
		case a.common != common, a.edit > edit:
		case a.bag == nil:
			a.words.restore(r, p.Groups, p.words(a))
		case len(r.Src) > 0 && r.Src[0] == bagSet:
			r.Byte()
			p.bag(a).set = r.set()
			p.Groups.bagBytes += p.bag(a).memory()
		case len(r.Src) > 0 && r.Src[0] == bagListed && a.isDistinct():
			r.Byte()
			p.bag(a).uniques = decodeUniques(r)
			p.Groups.bagBytes += p.bag(a).memory()
		default:
			a.restoreBag(r, p.Groups, p.Slot)
		}
	}
	rest, r.Src = r.Src, nil
	if r.Bad {
		return nil, errors.New("damaged accumulators")
	}
	return rest, nil
}

// Move adds the common or the ordered accumulators of a slot to those of another one, as if its rows had come later.
// from has to be reset afterwards.
func (s *Stored) Move(into, from Partial, common bool) {
	for i := range s.all {
		a := &s.all[i]
		if a.common != common {
			continue
		}
		if a.bag != nil {
			a.joinSets(into, from)
		}
		a.join(into.Groups, into.Slot, from)
	}
}

// joinSets leaves from without a set. The smaller set is moved if the order of the values does not matter.
func (a *accumulator) joinSets(into, from Partial) {
	a.sets.addWaiting()
	b, other := into.bag(a), from.bag(a)
	defer into.Groups.recount(b, b.memory())
	defer from.Groups.recount(other, other.memory())
	if b.lost || other.lost {
		a.sets.discard(b)
		a.sets.discard(other)
	}
	if other.set == nil {
		return
	}
	if a.common && (b.set == nil || b.set.members < other.set.members) {
		b.set, other.set = other.set, b.set
	}
	if other.set != nil {
		all := bag{}
		a.bag.(storable).load(a, other.set, &all)
		a.bag.join(a, &all, other)
		a.sets.discard(other)
		*other = all
	}
}

// Discard is called for the slots of a group that has ended, before they are reset. Reclaim deletes their sets.
func (s *Stored) Discard(p Partial) {
	for i := range p.Groups.bagWidth {
		b := p.Groups.bag(p.Slot, i)
		memory := b.memory()
		s.sets.discard(b)
		p.Groups.recount(b, memory)
	}
}

// settle moves the values of a bag to its set, if it has one or has become large.
func (a *accumulator) settle(p Partial) {
	a.sets.addWaiting()
	b := p.bag(a)
	contents, ok := a.bag.(storable)
	if !ok || b.set == nil && !b.outgrowsEntry() ||
		b.tally == nil && b.uniques == nil && b.items == 0 && b.sketch == nil {
		return
	}
	memory := b.memory()
	if b.set == nil {
		b.set = a.sets.create()
	}
	contents.store(a, b.set, b)
	*b = bag{set: b.set}
	p.Groups.recount(b, memory)
}

// storedResult is result for the slots of a Stored group.
func (a *accumulator) storedResult(parts []Partial) (codecs.Value, error) {
	if a.common {
		parts = parts[:1]
	} else {
		parts = parts[1:]
	}
	if a.bag == nil {
		return a.words.result(a, parts)
	}
	inSets := false
	for _, p := range parts {
		if p.bag(a).lost {
			return a.mergeBags(parts)
		}
		if _, isList := a.bag.(items); !isList { // its result reads all values anyway, wherever they are
			a.settle(p)
		}
		inSets = inSets || p.bag(a).set != nil
	}
	if inSets {
		return a.bag.(storable).resultOfSets(a, parts)
	}
	return a.mergeBags(parts)
}

// Variable returns the memory of the texts and bags of the groups.
func (p *Groups) Variable() int64 { return p.bagBytes + int64(p.text.len()-p.unused) }
