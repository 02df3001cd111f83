package over

import "leat/dataflow"

// Frame says which rows of its partition a function reads for a row.
type Frame struct {
	Unit       Unit
	Start, End Bound
	Exclude    Exclusion
}

// Unit is what the offsets of a Frame count.
type Unit uint8

// The units. Rows that are equal in the order are peers, and form a group.
const (
	Range Unit = iota
	Rows
	Groups
)

// Bound is the first or the last row of a Frame. The zero value is the current row, with its peers unless the unit is
// Rows.
type Bound struct {
	Unbounded bool // it is the first or the last row of the partition
	// Offset is the distance from the current row, and is negative before it. In a Range over a stream it is in ms.
	Offset int64
	// Value replaces Offset in a Range over a table, and is compared with the only SortKey. It must be the same for
	// peers, and must not go back from one row to the next.
	Value dataflow.Expr
}

// Exclusion says which rows between the bounds are not in a Frame.
type Exclusion uint8

// The exclusions. Ties are the peers of the current row, without that row.
const (
	NoRows Exclusion = iota
	CurrentRow
	Group
	Ties
)

// clamped limits a distance, so that it can be negated and added to a position or an event time.
func clamped(distance int64) int { return int(max(-1<<60, min(distance, 1<<60))) }

// bounds returns the rows between the bounds of the frame of a row. lo may be greater than hi. Neither of them falls
// from one row to the next.
func (c *call) bounds(at int) span {
	if c.boundsAt != at {
		c.boundsAt, c.lastBounds = at, span{c.edge(at, &c.Frame.Start, 0), c.edge(at, &c.Frame.End, 1)}
	}
	return c.lastBounds
}

// edge returns the position of the start of a frame for side 0, and the one after its end for side 1.
func (c *call) edge(at int, b *Bound, side int) int {
	w := c.w
	switch {
	case b.Unbounded:
		return side * w.end
	case c.Frame.Unit == Rows:
		return max(0, min(at+clamped(b.Offset)+side, w.end))
	case b.Value != nil:
		return w.search(nth(nth(w.row(at).operands, c.index), side))
	case b.Offset != 0:
		return w.startOf(w.groupOf(at) + clamped(b.Offset) + side)
	case side == 0:
		return w.peers(at).lo
	default:
		return w.peers(at).hi
	}
}

// own returns the row at a position, with its peers if the call treats them differently from other rows.
func (c *call) own(at int) span {
	if c.readsPeers {
		return c.w.peers(at)
	}
	return span{at, at + 1}
}

// pieces are the rows of a frame: those before the excluded ones, the current row among excluded ties, and those after.
// An empty piece is the zero span.
type pieces [3]span

func (c *call) pieces(at int) (p pieces) {
	all := c.bounds(at)
	p[0] = all
	if c.Frame.Exclude != NoRows {
		own := c.own(at)
		p[0].hi, p[2] = min(all.hi, own.lo), span{max(all.lo, own.hi), all.hi}
	}
	if c.Frame.Exclude == Ties {
		p[1] = all.within(span{at, at + 1})
	}
	for i := range p {
		if p[i].size() == 0 {
			p[i] = span{}
		}
	}
	return p
}

func (p *pieces) size() int { return p[0].size() + p[1].size() + p[2].size() }

// position returns that of the row with an index in the frame, which has to have one.
func (p *pieces) position(index int) int {
	k := 0
	for ; index >= p[k].size(); k++ {
		index -= p[k].size()
	}
	return p[k].lo + index
}

// near returns the rows from the one at a position to those bounds of its frame that move with it.
func (c *call) near(at int) span {
	s := c.own(at)
	if !c.Frame.Start.Unbounded {
		s = s.with(c.bounds(at).lo)
	}
	if !c.Frame.End.Unbounded {
		s = s.with(c.bounds(at).hi)
	}
	return s
}

// reach returns the rows on which the result for a row depends. Neither end falls from one row to the next.
func (c *call) reach(at int) span {
	frame := c.bounds(at)
	s := c.near(at).with(frame.lo).with(frame.hi)
	switch {
	case c.Function == LastValue:
		s.lo = max(s.lo, min(frame.hi, c.own(at).lo)-1)
	case c.Function == NthValue && c.N == nil:
		s.hi = min(s.hi, max(frame.lo, c.own(at).hi)+clamped(c.Distance))
	}
	return s
}
