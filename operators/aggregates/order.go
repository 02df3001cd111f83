package aggregates

import (
	"bytes"
	"slices"
)

// order has the values of a tally in ascending order, in blocks that are not empty, so that a value is added and a rank
// is found without passing all values.
type order struct {
	blocks  []block
	counted []uint64    // by slot: the count that the blocks include, 0 for a value that they do not have
	count   uint64      // of all values
	starts  []orderMark // by block; empty until whole needs them
}

type block struct {
	slots []uint32
	count uint64
}

const maxBlock = 512

// newOrder returns the order of all values.
func newOrder(t *tally) *order {
	o := &order{counted: slices.Clone(t.words)}
	slots := t.slots()
	slices.SortFunc(slots, func(x, y uint32) int { return bytes.Compare(t.Key(x), t.Key(y)) })
	for part := range slices.Chunk(slots, maxBlock/2) {
		b := block{slots: slices.Clone(part)}
		for _, slot := range part {
			b.count += t.words[slot]
		}
		o.blocks = append(o.blocks, b)
		o.count += b.count
	}
	return o
}

// update takes in the values that are Dirty. Their counts must not have fallen.
func (o *order) update(t *tally) {
	for _, slot := range t.Dirty.List() {
		for int(slot) >= len(o.counted) {
			o.counted = append(o.counted, 0)
		}
		if o.counted[slot] == t.words[slot] {
			continue
		}
		o.starts = o.starts[:0]
		key := t.Key(slot)
		at, found := slices.BinarySearchFunc(o.blocks, key, func(b block, key []byte) int {
			return bytes.Compare(t.Key(b.slots[0]), key)
		})
		if !found {
			at = max(0, at-1)
		}
		if len(o.blocks) == 0 {
			o.blocks = append(o.blocks, block{})
		}
		b, more := &o.blocks[at], t.words[slot]-o.counted[slot]
		i, _ := slices.BinarySearchFunc(b.slots, key, func(x uint32, key []byte) int { return bytes.Compare(t.Key(x), key) })
		if o.counted[slot] == 0 {
			b.slots = slices.Insert(b.slots, i, slot)
		}
		b.count += more
		o.count += more
		o.counted[slot] = t.words[slot]
		if len(b.slots) > maxBlock {
			o.split(at)
		}
	}
}

func (o *order) split(at int) {
	b := &o.blocks[at]
	upper := block{slots: slices.Clone(b.slots[maxBlock/2:])}
	for _, slot := range upper.slots {
		upper.count += o.counted[slot]
	}
	b.slots, b.count = b.slots[:maxBlock/2], b.count-upper.count
	o.blocks = slices.Insert(o.blocks, at+1, upper)
}

// at returns the key of the value with a rank, from 1.
func (o *order) at(t *tally, rank uint64) []byte {
	for i := range o.blocks {
		if b := &o.blocks[i]; rank > b.count {
			rank -= b.count
			continue
		}
		for _, slot := range o.blocks[i].slots {
			if rank <= o.counted[slot] {
				return t.Key(slot)
			}
			rank -= o.counted[slot]
		}
	}
	return nil
}

// from returns the slot of the first value that is not below a key. There must be one.
func (o *order) from(t *tally, key []byte) uint32 {
	below := func(x uint32, key []byte) int { return bytes.Compare(t.Key(x), key) }
	at, _ := slices.BinarySearchFunc(o.blocks, key, func(b block, key []byte) int {
		return below(b.slots[len(b.slots)-1], key)
	})
	i, _ := slices.BinarySearchFunc(o.blocks[at].slots, key, below)
	return o.blocks[at].slots[i]
}

// slots returns the slots of all values in order.
func (o *order) slots() (all []uint32) {
	for i := range o.blocks {
		all = append(all, o.blocks[i].slots...)
	}
	return all
}

// orderBytes is the approximate memory of a value in an order.
const orderBytes = 16
