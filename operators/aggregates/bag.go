package aggregates

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"strings"

	"leat/codecs"
)

// bag keeps the values of a group for an aggregate that needs them: as counts by value, as uniques, as a list of items,
// or as a sketch. Its size is limited only by the state that the query may have.
//
// A snapshot has small bags in the entry of their group. The values of a large one have entries of their own, and only
// new and changed ones are written. Then the bag is apart, for good.
type bag struct {
	// These are all that adding to a sketch or to uniques reads, so they are next to each other.
	sketch  *sketch
	uniques *uniques
	changes int // rows since the last snapshot
	apart   bool
	written bool // the state log has entries of all values but the changed ones; only if apart
	lost    bool // an older version has dropped the values, because there were more than it could keep

	tally *tally
	list  []byte // items, see collect.go
	items int
	set   *set // only in a Stored list, or if values have spilled

	saved   place // end of the items in the state log; only if apart
	pending int   // approximate bytes of the changed counts in the next snapshot; only if apart
	reading int64 // memory of what is kept for the next result
}

// place is a position in a list of items.
type place struct{ items, bytes int }

// contents is how a function uses a bag.
type contents interface {
	add(a *accumulator, p *Groups, b *bag, in *operand)
	// join adds the values of another bag as if they had come later.
	join(a *accumulator, b, from *bag)
	// result merges parts in this order.
	result(a *accumulator, parts []Partial) codecs.Value
	append(dst []byte, b *bag) []byte
	restore(a *accumulator, r *reader, b *bag)
}

// divisible contents can be apart.
type divisible interface {
	contents
	restoreValue(a *accumulator, key, value []byte, b *bag) (ok bool)
}

// valueWriter is implemented by all divisible contents except distincts, whose values are written in a uniquesBlock.
type valueWriter interface {
	// write calls put for each value that has changed since the last call, or for all. name starts that of each entry.
	write(p *Groups, b *bag, all bool, name []byte, put func(name, value []byte))
	// rewrite calls put for the values from a place on, and moves the place, until put returns false without taking one.
	rewrite(p *Groups, b *bag, at *place, name []byte, put func(name, value []byte) bool) (done bool)
}

// The largest bags that the state log has in the entry of their group.
const (
	maxWholeValues = 10_000
	maxWholeBytes  = 256 << 10
)

// A bag stays in the entry of its group if it is small. One of medium size does as long as so much of it changes in
// each epoch that entries for the changed values would take more.
const (
	smallBagBytes  = 1 << 10
	mediumBagBytes = 16 << 10
)

// valueEntryBytes is the approximate size of a value's entry besides the value.
const valueEntryBytes = 48

// size returns the approximate size of the bag in the next snapshot.
func (b *bag) size() int {
	switch {
	case b.sketch != nil && b.apart:
		return bits.OnesCount64(b.sketch.changed) * (blockRegisters + valueEntryBytes)
	case b.sketch != nil:
		return b.sketch.size()
	case b.uniques != nil && b.apart:
		return b.uniques.size() - b.uniques.saved
	case b.uniques != nil:
		return b.uniques.size()
	case b.apart:
		return b.pending + len(b.list) - b.saved.bytes
	}
	n := len(b.list)
	if b.tally != nil {
		n += len(b.tally.keys) + 4*b.tally.Len()
	}
	return n
}

// memory returns the bytes that the bag counts for in Groups.Bytes. Writing the bag to a snapshot does not change them.
func (b *bag) memory() int64 {
	n := int64(len(b.list)) + b.reading
	if b.tally != nil {
		n += b.tally.liveBytes()
	}
	if b.sketch != nil {
		n += int64(b.sketch.memory())
	}
	if b.uniques != nil {
		n += b.uniques.memory()
	}
	if b.set != nil {
		n += int64(setBytes + len(b.set.summary))
	}
	return n
}

// bag returns bag i of a slot.
func (p *Groups) bag(slot uint32, i int) *bag {
	if p.bagless {
		return &p.bags[i]
	}
	return &p.bags[int(slot)*p.bagWidth+i]
}

// grown updates the sizes after a change of a bag. memory and size are those of the bag before the change.
func (p *Groups) grown(b *bag, memory int64, size int) {
	p.bagBytes += b.memory() - memory
	p.growth += int64(max(0, b.size()-size))
}

// recount is like grown for a change that no snapshot of the state log writes.
func (p *Groups) recount(b *bag, memory int64) { p.bagBytes += b.memory() - memory }

func (a *accumulator) addToBag(p *Groups, slot uint32, in *operand) {
	b := p.bag(slot, a.bagAt)
	if b.lost {
		return
	}
	memory, size := b.memory(), b.size()
	a.bag.add(a, p, b, in)
	b.changes++
	p.grown(b, memory, size)
}

func (a *accumulator) joinBags(p *Groups, into uint32, from Partial) {
	b, other := p.bag(into, a.bagAt), from.bag(a)
	memory, size := b.memory(), b.size()
	if b.lost || other.lost {
		*b = bag{lost: true}
	} else {
		if a.spilled != nil && other.set != nil {
			names := a.setsOf([]Partial{p.Partial(into, 0), from})
			b.set = &set{summary: []byte(strings.Join(names, ""))}
		}
		a.bag.join(a, b, other)
		b.changes += max(other.changes, 1) // MarkChanged relies on a changed bag having changes
	}
	p.grown(b, memory, size)
}

// mergeBags returns the result over the bags of all parts.
func (a *accumulator) mergeBags(parts []Partial) (codecs.Value, error) {
	hasSet := false
	for _, part := range parts {
		b := part.bag(a)
		if b.lost {
			return codecs.NullValue(), fmt.Errorf("an older version dropped the more than %d values of %s: restart the query",
				maxWholeValues, a.text)
		}
		hasSet = hasSet || b.set != nil
	}
	if hasSet && a.spilled != nil {
		return a.spilledResult(parts), nil
	}
	return a.bag.result(a, parts), nil
}

// Flags at the beginning of a bag in the entry of its group.
const (
	bagWhole   = iota // the contents follow
	bagLost           // only read: the bag had too many values to keep
	bagApart          // the values have entries of their own, see values.go
	bagSet            // the values are in a set, see set.go
	bagListed         // a list of uniques follows, see distinctlog.go
	bagSpilled        // a length and the names of sets follow, see spilled.go; then the flag for the values in memory
)

// isLarge reports whether the values should have entries of their own.
func (b *bag) isLarge() bool {
	size := b.size()
	if b.uniques != nil {
		size += tallyEntryBytes * int(b.uniques.n)
	}
	return size > mediumBagBytes || b.changes > 0 && size > smallBagBytes+b.changes*valueEntryBytes
}

// appendBag encodes a bag for the state log.
func (a *accumulator) appendBag(dst []byte, b *bag) []byte {
	if !b.apart && b.isLarge() {
		_, b.apart = a.bag.(divisible)
	}
	b.changes = 0
	if a.spilled != nil && b.set != nil {
		dst = appendSized(append(dst, bagSpilled), b.set.summary)
	}
	switch {
	case b.lost:
		return append(dst, bagLost)
	case b.apart:
		return append(dst, bagApart)
	case b.uniques != nil:
		return b.uniques.appendList(binary.AppendUvarint(append(dst, bagListed), uint64(b.uniques.size())))
	}
	return a.bag.append(append(dst, bagWhole), b)
}

func (a *accumulator) restoreBag(r *reader, p *Groups, slot uint32) {
	if p.bagless {
		if bytes.HasPrefix(r.Src, []byte{bagWhole, 0}) { // an empty tally, sketch or list of ranked values
			r.Take(2)
			return
		}
		p.ownBags()
	}
	b := p.bag(slot, a.bagAt)
	memory := b.memory()
	flag := r.Byte()
	var spilled *set
	if flag == bagSpilled && a.spilled != nil {
		spilled = &set{summary: bytes.Clone(r.Sized())}
		r.Bad = r.Bad || len(spilled.summary) == 0 || len(spilled.summary)%setNameBytes != 0
		flag = r.Byte()
	}
	if flag != bagApart || !b.apart { // when a bag becomes apart, entries of all its values follow
		*b = bag{}
	}
	b.set = spilled
	switch _, divides := a.bag.(divisible); {
	case flag == bagListed && a.isDistinct():
		ok := a.restoreListed(r.Sized(), b)
		r.Bad = r.Bad || !ok
	case flag > bagApart, flag != bagWhole && !divides, flag == bagApart && a.sets != nil:
		r.Bad = true
	case flag == bagApart:
		b.apart, b.written = true, true
		b.saved = place{b.items, len(b.list)}
	case flag == bagLost:
		b.lost = true
	default:
		a.bag.restore(a, r, b)
	}
	if r.Bad {
		*b = bag{}
	}
	p.bagBytes += b.memory() - memory
}
