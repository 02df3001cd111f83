package aggregates

import (
	"cmp"

	"leat/codecs"
	"leat/dataflow"
)

// Of many rows of a group, first, last, min_by and max_by keep at most one. So AddRows first chooses among the rows,
// and adds only those that are left. Aggregates that choose in the same way, such as the last values of ten fields,
// share that work.

// choice has the rows of a call of AddRows that may replace the row which their group has kept.
type choice struct {
	picked []int32 // like run.picked
	made   bool    // in this call
	seen   byte    // keeps the compiler from removing the reads of prefetch
}

// choosesLike reports whether two aggregates keep the same row, as long as no value is null.
func (a *accumulator) choosesLike(other *accumulator) bool {
	k, keeps := a.words.(kept)
	if !keeps || other.words != words(k) || a.sameFilter != other.sameFilter {
		return false
	}
	by, direct := columnOf(a.by)
	otherBy, otherDirect := columnOf(other.by)
	return !k.by || direct && otherDirect && by == otherBy
}

// addKept is AddRows for aggregate i, whose words are k.
func (l *List) addKept(i int, k kept, in *Prepared, r *run, times []dataflow.Time) {
	a := &l.all[i]
	if a.sameChoice == i {
		a.choice.made = false
	}
	if !in.evaluated && (a.Nulls || !in.inputs[a.sameColumn].cells.hasNulls()) {
		c := &l.all[a.sameChoice].choice
		if !c.made {
			c.picked, c.made = k.choose(c.picked[:0], r, times), true
		}
		r.picked = c.picked
	}
	if k.by {
		a.addEach(r, times)
		return
	}
	p, values := r.Groups, r.values
	if k.last { // most of these rows replace the one before
		a.choice.prefetch(r)
	}
	for _, at := range r.picked {
		row, w := r.rows[at], (*[keptWords]uint64)(p.wordsFrom(r.Slots[at], a.at))
		if w[1] != uint64(codecs.Missing) && times[row] >= dataflow.Time(w[0]) != k.last {
			continue
		}
		if values.Kinds[row] > codecs.Null || a.Nulls {
			w[0] = uint64(times[row])
			p.setExtreme(w[1:], orNull(values.Value(int(row))))
		}
	}
}

// prefetch brings the texts of the picked rows into the processor's cache. Another processor has usually decoded them,
// and a short loop waits for many at once.
func (c *choice) prefetch(r *run) {
	seen := c.seen
	for _, at := range r.picked {
		if text := r.values.Strs[r.rows[at]]; text != "" {
			seen |= text[0] | text[len(text)-1]
		}
	}
	c.seen = seen
}

func (c *cells) hasNulls() bool { return c.kinds&(1<<codecs.Missing|1<<codecs.Null) != 0 }

// choose appends those of r.picked that no other row of their slot is preferred to. It may leave several rows of a
// slot, which then keep their order.
func (k kept) choose(chosen []int32, r *run, times []dataflow.Time) []int32 {
	var latest [256]uint16 // by the low bits of a slot: index in chosen + 1
	for _, at := range r.picked {
		row, slot := r.rows[at], r.Slots[at]
		if k.by && r.by.Kinds[row] <= codecs.Null {
			continue
		}
		place := &latest[uint8(slot)]
		if *place == 0 || r.Slots[chosen[*place-1]] != slot {
			if chosen = append(chosen, at); len(chosen) < 1<<16 {
				*place = uint16(len(chosen))
			} else {
				*place = 0
			}
			continue
		}
		best := &chosen[*place-1]
		other := r.rows[*best]
		replaces := times[row] >= times[other] == k.last
		if k.by {
			c := compareCells(r.by, row, other)
			replaces = c == 0 && times[row] < times[other] || c != 0 && c > 0 == k.last
		}
		if replaces {
			*best = at
		}
	}
	return chosen
}

func compareCells(c *codecs.Column, x, y int32) int {
	if c.Kinds[x] == codecs.Int && c.Kinds[y] == codecs.Int {
		return cmp.Compare(int64(c.Nums[x]), int64(c.Nums[y]))
	}
	return codecs.Compare(c.Value(int(x)), c.Value(int(y)))
}
