package joins

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/log"
)

// Joined rows are made in the order (event time, left row, right row), with rows ordered by partition and offset. That
// order does not depend on when rows arrive, so a restored join continues behind the last row that it has emitted:
// progress is the place of that row, and push drops what comes up to it.
//
// match runs after the watermark has risen. It makes no row at or after final, because a row that still arrives could
// change it. The rows of a side before unjoined have been joined at their own event time. They are kept as long as
// later rows of the other side may match them.

// position is the progress in making the joined rows of one event time. Any number of rows may have that time, so it
// refers to them by ranges of slots.
type position struct {
	t       dataflow.Time
	reaches [2]inReach // by side: Reach.span of its rows at t, if it has any

	unmatched slotRange   // the right rows at t that an outer join may still have to emit alone
	own       slotRange   // the left rows at t that have yet to be joined
	earlier   []candidate // the left rows before t that may match right rows at t, by partition and offset
	i         int         // index of the next of those

	left   int64   // slot of the left row that is being joined
	rights []int64 // slots of the right rows that it is joined to, by partition and offset
	k      int     // index of the next of those
}

// inReach has the event times of the rows that a row may be joined to, both ends included.
type inReach struct{ from, to dataflow.Time }

// slotRange is the half-open range of slots [first, end).
type slotRange struct{ first, end int64 }

func (r slotRange) isEmpty() bool { return r.first == r.end }

// candidate is a left row that may be joined at the current event time.
type candidate struct {
	left   int64 // slot
	place  place // of the left row; set only for an earlier one
	rights int64 // for an earlier left row: slot of the first right row of its key at the current event time
}

// match adds the joined rows before final to the queue, until it has at least so many rows or none are left.
func (o *owner) match(final dataflow.Time, rows int) {
	o.queue.compact()
	for o.queue.more = true; o.expand(rows); {
		t, ok := o.nextTime()
		if !ok || t >= final {
			o.queue.more = false
			return
		}
		if len(o.queue.rows) >= rows {
			return
		}
		o.begin(t)
	}
}

// nextTime returns the lowest event time of the rows that have not been joined yet.
func (o *owner) nextTime() (t dataflow.Time, ok bool) {
	for side := range o.sides {
		s := &o.sides[side]
		for s.unjoined < s.end() && s.row(s.unjoined).t < o.progress.t {
			s.unjoined++
		}
		if s.unjoined == s.end() {
			continue
		}
		if first := s.row(s.unjoined).t; !ok || first < t {
			t, ok = first, true
		}
	}
	return t, ok
}

// begin prepares to make the joined rows at t: those of the rows at t, and of earlier left rows that may match right
// rows at t.
func (o *owner) begin(t dataflow.Time) {
	at := &o.at
	at.t, at.earlier, at.i, at.rights, at.k = t, at.earlier[:0], 0, at.rights[:0], 0
	at.own = o.takeUnjoined(Left)
	rights := o.takeUnjoined(Right)
	// In a semi join, an anti join or a join with a table, a joined row has the event time of its left row.
	if !rights.isEmpty() && !o.table && o.existence == Pairs {
		if o.outer[Right] {
			at.unmatched = rights
		}
		if left := &o.sides[Left]; at.own.first > left.first && left.row(at.own.first-1).t >= at.reaches[Right].from {
			o.findEarlier(rights)
		}
	}
	if p := o.progress; p.some && p.t == t { // a restored join need not make the emitted rows again
		for !at.own.isEmpty() && o.sides[Left].row(at.own.first).place().compare(p.pair.left) < 0 {
			at.own.first++
		}
	}
}

// takeUnjoined returns the rows of a side at the current event time, and notes their reach.
func (o *owner) takeUnjoined(side int) slotRange {
	s, at := &o.sides[side], &o.at
	first := s.unjoined
	for end := s.end(); s.unjoined < end && s.row(s.unjoined).t == at.t; {
		s.unjoined++
	}
	if s.unjoined > first {
		at.reaches[side].from, at.reaches[side].to = o.reach.span(side, at.t)
	}
	return slotRange{first, s.unjoined}
}

// findEarlier lists the left rows before the current event time that may match some right rows at that time.
func (o *owner) findEarlier(rights slotRange) {
	at, left, right := &o.at, &o.sides[Left], &o.sides[Right]
	for slot := rights.first; slot < rights.end; slot++ {
		r := right.row(slot)
		if r.prev >= rights.first {
			continue // the left rows are known from the first right row of the key
		}
		from, to := o.lefts(r)
		for l := o.first(Left, r.key, from, min(to, at.t-1)); l >= 0 && left.row(l).t < at.t; l = left.row(l).next {
			at.earlier = append(at.earlier, candidate{left: l, place: left.row(l).place(), rights: slot})
		}
	}
	if len(at.earlier) > 1 {
		slices.SortFunc(at.earlier, func(a, b candidate) int { return a.place.compare(b.place) })
	}
}

// compare compares two rows by partition and offset.
func (s *sideRows) compare(a, b int64) int { return s.row(a).place().compare(s.row(b).place()) }

// lefts returns the range of event times of the left rows that a right row at the current event time may be joined to.
// If each left row matches at most once, the range begins after the reach of the previous right row of the key.
func (o *owner) lefts(r *listRow) (from, to dataflow.Time) {
	from, to = o.at.reaches[Right].from, o.at.reaches[Right].to
	if right := &o.sides[Right]; o.once && o.condition == nil && r.prev >= right.first {
		_, before := o.reach.span(Right, right.row(r.prev).t)
		from = max(from, before.Plus(1))
	}
	return from, to
}

// first returns the first row of a side and key between two times, -1 if there is none. From call to call for the same
// key, from must not decrease.
func (o *owner) first(side int, key uint32, from, to dataflow.Time) int64 {
	if key == noKey || from > to {
		return -1
	}
	s, k := &o.sides[side], &o.index.keys[key]
	slot := k.cursor[side]
	for slot >= 0 && s.row(slot).t < from {
		slot = s.row(slot).next
	}
	k.cursor[side] = slot
	if slot < 0 || s.row(slot).t > to {
		return -1
	}
	return slot
}

// expand makes the joined rows of the current event time. It returns false if the queue has so many rows before
// all are made.
func (o *owner) expand(rows int) (done bool) {
	for at := &o.at; ; {
		switch {
		case at.k == len(at.rights) && at.own.isEmpty() && at.i == len(at.earlier) && at.unmatched.isEmpty():
			return true
		case len(o.queue.rows) >= rows:
			return false
		case at.k < len(at.rights):
			o.push(at.left, at.rights[at.k])
			at.k++
		case !at.unmatched.isEmpty(): // a missing left row comes first
			o.pushIfUnmatched(at.unmatched.first)
			at.unmatched.first++
		default:
			o.partners(o.nextLeft())
		}
	}
}

// pushIfUnmatched adds a right row at the current event time alone, unless it is joined to a left row.
func (o *owner) pushIfUnmatched(right int64) {
	r := o.sides[Right].row(right)
	from, to := o.lefts(r)
	if !o.matched(right, o.first(Left, r.key, from, to), to) {
		o.push(-1, right)
	}
}

// nextLeft takes the first left row by partition and offset that has yet to be joined at the current event time. There
// must be one.
func (o *owner) nextLeft() candidate {
	at := &o.at
	if at.i < len(at.earlier) &&
		(at.own.isEmpty() || at.earlier[at.i].place.compare(o.sides[Left].row(at.own.first).place()) < 0) {
		at.i++
		return at.earlier[at.i-1]
	}
	at.own.first++
	return candidate{left: at.own.first - 1}
}

// partners finds the right rows that are joined to a left row at the current event time. An unmatched left row is
// emitted at its own event time.
func (o *owner) partners(c candidate) {
	at, left, right := &o.at, c.left, &o.sides[Right]
	l := o.sides[Left].row(left)
	at.left, at.rights, at.k = left, at.rights[:0], 0
	slot := int64(-1)
	switch {
	case o.existence != Pairs:
		o.decide(left)
		return
	case l.t < at.t:
		slot = c.rights
	case o.table:
		if slot = o.latest(l.key, l.t); slot >= 0 && !o.isDeleted(slot, l.t) && o.holds(left, slot) {
			at.rights = append(at.rights, slot)
		} else if o.outer[Left] {
			o.push(left, -1)
		}
		return
	default:
		from, to := at.reaches[Left].from, at.reaches[Left].to
		if slot = o.first(Right, l.key, from, to); o.outer[Left] && !o.matches(left, slot, to) {
			o.push(left, -1)
		}
	}
	for ; slot >= 0 && right.row(slot).t <= at.t; slot = right.row(slot).next {
		if o.condition != nil && !o.joins(left, slot) {
			continue
		}
		at.rights = append(at.rights, slot)
		if o.once {
			break
		}
	}
	if len(at.rights) > 1 && l.t == at.t {
		slices.SortFunc(at.rights, right.compare) // they are in order of time
	}
}

// push adds the joined row of two slots, -1 for none, unless it was emitted before the state was restored.
func (o *owner) push(left, right int64) {
	if o.only != nil && !o.only.has(o, left, right) {
		return
	}
	q := &o.queue
	if len(q.rows) == cap(q.rows) { // saves a call for each row
		q.rows = doubled(q.rows, 1)
	}
	q.rows = q.rows[:len(q.rows)+1]
	p := &q.rows[len(q.rows)-1]
	p.t = o.at.t
	marks := o.marks && left >= 0 && right >= 0
	p.pair.left, p.cells[Left] = o.half(Left, left, marks)
	p.pair.right, p.cells[Right] = o.half(Right, right, marks)
	if p.t <= o.progress.t && o.progress.covers(p) { // the first test usually saves the call
		*p, q.rows = joined{}, q.rows[:len(q.rows)-1]
	}
}

// half returns the place and the cells of the row in a slot, which may be -1. With marks, it also marks the row.
func (o *owner) half(side int, slot int64, marks bool) (place, []byte) {
	if slot < 0 {
		return place{partition: -1}, nil
	}
	r := o.sides[side].row(slot)
	if marks && r.chunk.rows[r.i].mark == unmarked {
		o.mark(side, r)
	}
	return r.place(), r.chunk.cells(r.i)
}

// pair identifies a joined row among those with the same event time.
type pair struct {
	left, right place
}

// place is the source position of a row; partition is -1 if there is no row.
type place struct {
	partition int64
	offset    log.Offset
}

func (r *listRow) place() place { return place{int64(r.chunk.share.number), r.chunk.rows[r.i].offset} }

func (p *pair) compare(other *pair) int {
	if p.left != other.left {
		return p.left.compare(other.left)
	}
	return p.right.compare(other.right)
}

func (p place) compare(other place) int {
	if p.partition != other.partition {
		return cmp.Compare(p.partition, other.partition)
	}
	return cmp.Compare(p.offset, other.offset)
}
