package joins

import (
	"cmp"
	"slices"

	"leat/dataflow"
)

// Joined rows are made in the order (event time, left row, right row), with rows ordered by partition and offset. That
// order does not depend on when rows arrive, so a restored join continues behind the last row that it has emitted:
// progress is the place of that row, and push drops what comes up to it.
//
// match runs after the watermark has risen. It makes no row at or after final, because a row that still arrives could
// change it. The rows of a side before swept have been joined at their own event time. They are kept as long as later
// rows of the other side may match them.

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
	rights int64 // slot of the first of the right rows; -1 for a left row at the current event time
}

// match adds final joined rows to pending, until there are enough for a batch or none are left.
func (j *Join) match() {
	for j.expand() && len(j.pending) < maxRows {
		t, ok := j.nextTime()
		if !ok || t >= j.final {
			return
		}
		j.begin(t)
	}
}

// nextTime returns the lowest event time of the rows that have not been joined yet.
func (j *Join) nextTime() (t dataflow.Time, ok bool) {
	for side := range j.sides {
		s := &j.sides[side]
		for s.swept < s.end() && s.row(s.swept).t < j.progress.t {
			s.swept++
		}
		if s.swept == s.end() {
			continue
		}
		if first := s.row(s.swept).t; !ok || first < t {
			t, ok = first, true
		}
	}
	return t, ok
}

// begin finds the left rows for the joined rows at t: the left rows at t, and earlier ones that may match right rows at
// t. Unmatched right rows are emitted at once.
func (j *Join) begin(t dataflow.Time) {
	left, right := &j.sides[Left], &j.sides[Right]
	at := &j.at
	at.t, at.lefts, at.i, at.rights, at.k = t, at.lefts[:0], 0, at.rights[:0], notBegun
	for ; left.swept < left.end() && left.row(left.swept).t == t; left.swept++ {
		at.lefts = append(at.lefts, candidate{left.swept, -1})
	}
	own := len(at.lefts)
	for ; right.swept < right.end() && right.row(right.swept).t == t; right.swept++ {
		if j.table || j.existence != Pairs {
			continue // these joined rows have the event time of their left row
		}
		r := right.row(right.swept)
		from, to := j.lefts(r)
		if j.outer[Right] {
			if l := j.first(Left, r.key, from, to); !j.matched(right.swept, l, to) {
				j.push(joined{-1, right.swept})
			}
		}
		if r.prev >= right.first && right.row(r.prev).t == t {
			continue // the left rows are known from the first right row of the key
		}
		for l := j.first(Left, r.key, from, min(to, t-1)); l >= 0 && left.row(l).t < t; l = left.row(l).next {
			at.lefts = append(at.lefts, candidate{l, right.swept})
		}
	}
	if len(at.lefts) > own && len(at.lefts) > 1 {
		slices.SortFunc(at.lefts, func(a, b candidate) int { return left.compare(a.left, b.left) })
	}
}

// compare compares two rows by partition and offset.
func (s *sideRows) compare(a, b int64) int { return s.row(a).place().compare(s.row(b).place()) }

// lefts returns the range of event times of the left rows that a right row may be joined to. With Once, it excludes
// those that are already joined to the previous right row with the same key.
func (j *Join) lefts(r *listRow) (from, to dataflow.Time) {
	from, to = j.reach.span(Right, r.t)
	if right := &j.sides[Right]; j.once && j.condition == nil && r.prev >= right.first {
		_, before := j.reach.span(Right, right.row(r.prev).t)
		from = max(from, before.Plus(1))
	}
	return from, to
}

// first returns the first row of a side and key between two times, -1 if there is none. From call to call for the same
// key, from must not decrease.
func (j *Join) first(side int, key uint32, from, to dataflow.Time) int64 {
	if key == noKey || from > to {
		return -1
	}
	s, k := &j.sides[side], &j.index.keys[key]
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

// expand makes the joined rows of the current event time. It returns false if the batch is full before all are made.
func (j *Join) expand() (done bool) {
	for at := &j.at; at.i < len(at.lefts); at.i, at.k = at.i+1, notBegun {
		l := at.lefts[at.i].left
		if at.k == notBegun {
			j.partners(at.lefts[at.i])
		}
		for ; at.k < len(at.rights); at.k++ {
			if len(j.pending) >= maxRows {
				return false
			}
			j.push(joined{l, at.rights[at.k]})
		}
	}
	return true
}

// partners finds the right rows that are joined to a left row at the current event time. An unmatched left row is
// emitted at its own event time.
func (j *Join) partners(c candidate) {
	at, left, right := &j.at, c.left, &j.sides[Right]
	l := j.sides[Left].row(left)
	at.rights, at.k = at.rights[:0], 0
	slot := int64(-1)
	switch {
	case j.existence != Pairs:
		j.decide(left)
		return
	case l.t < at.t:
		slot = c.rights
	case j.table:
		if slot = j.latest(l.key, l.t); slot >= 0 && !j.isDeleted(slot, l.t) && j.holds(left, slot) {
			at.rights = append(at.rights, slot)
		} else if j.outer[Left] {
			j.push(joined{left, -1})
		}
		return
	default:
		from, to := j.reach.span(Left, l.t)
		if slot = j.first(Right, l.key, from, to); j.outer[Left] && !j.matches(left, slot, to) {
			j.push(joined{left, -1})
		}
	}
	for ; slot >= 0 && right.row(slot).t <= at.t; slot = right.row(slot).next {
		if j.condition != nil && !j.joins(left, slot) {
			continue
		}
		if at.rights = append(at.rights, slot); j.once {
			break
		}
	}
	if len(at.rights) > 1 && l.t == at.t {
		slices.SortFunc(at.rights, right.compare) // they are in order of time
	}
}

// push adds a joined row, unless it was emitted before the state was restored.
func (j *Join) push(p joined) {
	if j.at.t == j.progress.t && j.progress.some && j.pairOf(p).compare(j.progress.pair) <= 0 {
		return
	}
	j.pending = append(j.pending, p)
}

func (p pair) compare(other pair) int {
	return cmp.Or(p.left.compare(other.left), p.right.compare(other.right))
}

func (p place) compare(other place) int {
	return cmp.Or(cmp.Compare(p.partition, other.partition), cmp.Compare(p.offset, other.offset))
}
