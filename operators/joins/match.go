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

// position is the progress in making the joined rows of one event time.
type position struct {
	t      dataflow.Time
	lefts  []candidate // the left rows that may match at t, by partition and offset
	i      int         // of those
	rights []int64     // slots of the right rows that lefts[i] is joined to, by partition and offset
	k      int         // index in rights, notBegun if rights is not yet set
}

const notBegun = -1

// candidate is a left row with the right rows at the current event time, if there are any for an earlier left row.
type candidate struct {
	left   int64 // slot
	place  place // of the left row; set if the candidates have to be sorted
	rights int64 // slot of the first of the right rows; -1 for a left row at the current event time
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

// begin finds the left rows for the joined rows at t: the left rows at t, and earlier ones that may match right rows at
// t. Unmatched right rows are emitted at once.
func (o *owner) begin(t dataflow.Time) {
	left, right := &o.sides[Left], &o.sides[Right]
	at := &o.at
	at.t, at.lefts, at.i, at.rights, at.k = t, at.lefts[:0], 0, at.rights[:0], notBegun
	for ; left.unjoined < left.end() && left.row(left.unjoined).t == t; left.unjoined++ {
		at.lefts = append(at.lefts, candidate{left: left.unjoined, rights: -1})
	}
	own := len(at.lefts)
	for ; right.unjoined < right.end() && right.row(right.unjoined).t == t; right.unjoined++ {
		if o.table || o.existence != Pairs {
			continue // these joined rows have the event time of their left row
		}
		r := right.row(right.unjoined)
		from, to := o.lefts(r)
		if o.outer[Right] {
			if l := o.first(Left, r.key, from, to); !o.matched(right.unjoined, l, to) {
				o.push(-1, right.unjoined)
			}
		}
		if r.prev >= right.first && right.row(r.prev).t == t {
			continue // the left rows are known from the first right row of the key
		}
		for l := o.first(Left, r.key, from, min(to, t-1)); l >= 0 && left.row(l).t < t; l = left.row(l).next {
			at.lefts = append(at.lefts, candidate{left: l, rights: right.unjoined})
		}
	}
	if len(at.lefts) > own && len(at.lefts) > 1 {
		for i := range at.lefts {
			at.lefts[i].place = left.row(at.lefts[i].left).place()
		}
		slices.SortFunc(at.lefts, func(a, b candidate) int { return a.place.compare(b.place) })
	}
}

// compare compares two rows by partition and offset.
func (s *sideRows) compare(a, b int64) int { return s.row(a).place().compare(s.row(b).place()) }

// lefts returns the range of event times of the left rows that a right row may be joined to. With Once, it excludes
// those that are already joined to the previous right row with the same key.
func (o *owner) lefts(r *listRow) (from, to dataflow.Time) {
	from, to = o.reach.span(Right, r.t)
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
	for at := &o.at; at.i < len(at.lefts); at.i, at.k = at.i+1, notBegun {
		l := at.lefts[at.i].left
		if at.k == notBegun {
			if len(o.queue.rows) >= rows {
				return false
			}
			o.partners(at.lefts[at.i])
		}
		for ; at.k < len(at.rights); at.k++ {
			if len(o.queue.rows) >= rows {
				return false
			}
			o.push(l, at.rights[at.k])
		}
	}
	return true
}

// partners finds the right rows that are joined to a left row at the current event time. An unmatched left row is
// emitted at its own event time.
func (o *owner) partners(c candidate) {
	at, left, right := &o.at, c.left, &o.sides[Right]
	l := o.sides[Left].row(left)
	at.rights, at.k = at.rights[:0], 0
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
		from, to := o.reach.span(Left, l.t)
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
	q.rows = append(doubled(q.rows, 1), joined{t: o.at.t})
	p := &q.rows[len(q.rows)-1]
	p.pair.left, p.cells[Left] = o.sides[Left].half(left)
	p.pair.right, p.cells[Right] = o.sides[Right].half(right)
	if o.progress.covers(p) {
		*p, q.rows = joined{}, q.rows[:len(q.rows)-1]
	}
}

// half returns the place and the cells of the row in a slot, which may be -1.
func (s *sideRows) half(slot int64) (place, []byte) {
	if slot < 0 {
		return place{partition: -1}, nil
	}
	r := s.row(slot)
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
