package joins

import (
	"bytes"

	"leat/dataflow"
)

// fewPartners is the number of right rows that a left row is tested with before the ranks of its key are used.
const fewPartners = 16

// reached has what a Comparison needs of the right rows of a hot key. It follows the reach of the left rows, whose ends
// never decrease, so each right row is ranked once. It is not stored.
type reached struct {
	last   int64                  // slot of the last row that has been added; -1 for none
	latest [Classes]dataflow.Time // of the rows of each class
	// deciding has the accepted rows of each class that may decide now or later, in the order of time. Their ranks
	// ascend, or for != are the last two different ones.
	deciding [Classes][]rankedRow
}

func newReached() *reached {
	x := &reached{last: -1}
	for class := range x.latest {
		x.latest[class] = dataflow.MinTime
	}
	return x
}

type rankedRow struct {
	t    dataflow.Time
	rank []byte
}

// rankOf returns the rank of the row in a slot. It is valid until the next call.
func (o *owner) rankOf(side int, slot int64) []byte {
	r := o.sides[side].row(slot)
	return o.rankOfCells(side, r.t, r.chunk.cells(r.i))
}

// rankOfCells is rankOf for the time and the cells of a row.
func (o *owner) rankOfCells(side int, t dataflow.Time, cells []byte) []byte {
	var both [2][]byte
	both[side] = cells
	o.fillPair(&o.tested, t, both)
	o.rank = o.comparison.AppendRank(o.rank[:0], side, &o.tested)
	return o.rank
}

// compareRanks reports whether a left row has a partner between two times. first is the slot of the first right row
// there. known is false if the pairs have to be tested.
func (o *owner) compareRanks(left, first int64, from, to dataflow.Time) (found, known bool) {
	x := o.reachedUntil(o.sides[Left].row(left).key, first, to)
	return x.decide(o.comparison, o.rankOf(Left, left), from)
}

// decide is compareRanks for the rank of a left row. It drops the right rows before from.
func (x *reached) decide(c *Comparison, rank []byte, from dataflow.Time) (found, known bool) {
	for class := range x.deciding {
		for rows := &x.deciding[class]; len(*rows) > 0 && (*rows)[0].t < from; {
			*rows = (*rows)[1:]
		}
	}
	if IsAccepted(rank) {
		rows := x.deciding[rank[0]]
		for _, r := range rows[:min(len(rows), c.Deciding())] {
			if c.Matches(rank, r.rank) {
				return true, true
			}
		}
	}
	for class := range Classes {
		if x.latest[class] >= from && NeedsTest(rank[0], class) {
			return false, false
		}
	}
	return false, true
}

// reachedUntil adds the right rows of a key from a slot on, up to a time.
func (o *owner) reachedUntil(key uint32, slot int64, to dataflow.Time) *reached {
	x, right := o.index.reached[key], &o.sides[Right]
	if x == nil {
		x = newReached()
		if o.index.reached == nil {
			o.index.reached = map[uint32]*reached{}
		}
		o.index.reached[key] = x
	}
	if x.last >= slot {
		slot = right.row(x.last).next
	}
	for ; slot >= 0 && right.row(slot).t <= to; slot = right.row(slot).next {
		x.add(o.comparison, right.row(slot).t, o.rankOf(Right, slot))
		x.last = slot
	}
	return x
}

// add adds a right row that is not earlier than the others.
func (x *reached) add(c *Comparison, t dataflow.Time, rank []byte) {
	x.latest[rank[0]] = t
	if !IsAccepted(rank) {
		return
	}
	rows := x.deciding[rank[0]]
	for ; len(rows) > 0; rows = rows[:len(rows)-1] {
		if order := bytes.Compare(rows[len(rows)-1].rank, rank); order < 0 || order > 0 && c.Deciding() == 2 {
			break
		}
	}
	if c.Deciding() == 2 {
		rows = rows[max(0, len(rows)-1):]
	}
	x.deciding[rank[0]] = append(rows, rankedRow{t, bytes.Clone(rank)})
}
