package aggregates

import (
	"bytes"
	"sort"
)

// orderMark is a position in an order: the number of different values before it, and the sum of their counts.
type orderMark struct {
	values int
	count  uint64
}

// orderRange is the values of an order between two positions.
type orderRange struct {
	order    *order
	tally    *tally
	from     orderMark
	to       int
	at, past orderMark // before and after the last key that was located
}

// whole returns the range of all values.
func (o *order) whole(t *tally) orderRange {
	if len(o.starts) == 0 {
		var at orderMark
		for _, b := range o.blocks {
			o.starts = append(o.starts, at)
			at = orderMark{at.values + len(b.slots), at.count + b.count}
		}
	}
	return orderRange{order: o, tally: t, to: t.live()}
}

// blockOf returns the block that has the value at a position.
func (o *order) blockOf(position int) int {
	return sort.Search(len(o.starts), func(i int) bool { return o.starts[i].values > position }) - 1
}

func (r *orderRange) slot(position int) uint32 {
	b := r.order.blockOf(position)
	return r.order.blocks[b].slots[position-r.order.starts[b].values]
}

// locate sets r.at and r.past. The values before the range must be below the key, and those after it above.
func (r *orderRange) locate(key []byte) {
	o, n := r.order, r.to-r.from.values
	i, found := sort.Find(n, func(i int) int { return bytes.Compare(key, r.tally.Key(r.slot(r.from.values+i))) })
	r.at = r.from
	if i > 0 {
		position := r.from.values + i
		b := o.blockOf(position - 1)
		start := o.starts[b]
		if start.values > r.at.values {
			r.at = start
		}
		for _, slot := range o.blocks[b].slots[r.at.values-start.values : position-start.values] {
			r.at.count += o.counted[slot]
		}
		r.at.values = position
	}
	r.past = r.at
	if found {
		r.past = orderMark{r.at.values + 1, r.at.count + o.counted[r.slot(r.at.values)]}
	}
}

// selectRank returns the key of the value that has a rank, from 1, among the values of all ranges. Each step halves the
// longest range, and shortens the others to match.
func selectRank(ranges []orderRange, rank uint64) []byte {
	for {
		longest := &ranges[0]
		for i := range ranges {
			if r := &ranges[i]; r.to-r.from.values > longest.to-longest.from.values {
				longest = r
			}
		}
		pivot := longest.tally.Key(longest.slot((longest.from.values + longest.to) / 2))
		var below, upTo uint64
		for i := range ranges {
			ranges[i].locate(pivot)
			below, upTo = below+ranges[i].at.count, upTo+ranges[i].past.count
		}
		if below < rank && rank <= upTo {
			return pivot
		}
		for i := range ranges {
			r := &ranges[i]
			if rank <= below {
				r.to = r.at.values
			} else {
				r.from = r.past
			}
		}
	}
}
