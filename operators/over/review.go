package over

import (
	"bytes"

	"leat/operators/internal/entry"
)

// A change of a table leaves marks in the tree. A review then passes through the partition, brings the results up to
// date and removes the marks. It jumps over the rows for which call.unchanged proves that nothing has changed. The rows
// of the partition stay the same until the review ends.

// marks says for which calls a row is new or has other operands. If a row is removed, the next one gets all marks, or
// the previous one if there is none.
type marks uint64

const (
	visit    marks = 1 // the review must not jump over the row; every marked row has it
	allMarks       = ^marks(0)
)

// mark returns the bit of a call. Calls may share one.
func (c *call) mark() marks { return 2 << (c.index % 63) }

// review is the progress of a review. The rows before at are up to date, and have no marks.
type review struct {
	at int
	// around has for each call the last position before at that had its mark, or -1, and tree.nextMarked from at on.
	around             []span
	results, witnesses []byte // buffers
}

// append appends at, and for each call 1 + the last position that had its mark.
func (r *review) append(dst []byte) []byte {
	dst = appendInts(dst, r.at)
	for _, s := range r.around {
		dst = appendInts(dst, s.lo+1)
	}
	return dst
}

// read is the reverse of append. An empty text begins a review.
func (r *review) read(text []byte, calls int) {
	in := &entry.Reader{Src: text}
	r.at, r.around = readInt(in), r.around[:0]
	for range calls {
		r.around = append(r.around, span{readInt(in) - 1, -1})
	}
}

// reviewRows continues the review of the current partition until the step has to end, and reports whether it is done.
func (t *Table) reviewRows() (done bool) {
	for r, changed := &t.review, false; r.at < t.end; {
		for k, c := range t.calls {
			if s := &r.around[k]; s.hi < r.at {
				s.hi = t.nextMarked(r.at, c.mark())
			}
		}
		if changed || !t.jump() {
			changed = t.update()
		}
		if t.spent() {
			return r.at == t.end
		}
	}
	return true
}

// jump moves the review past at least half of the rows that it can prove unchanged, and reports whether it has moved.
func (t *Table) jump() bool {
	r := &t.review
	unchanged := func(rows int) bool {
		t.work++
		for k, c := range t.calls {
			if !c.unchanged(r.at, r.at+rows-1, r.around[k]) {
				return false
			}
		}
		return true
	}
	const fewest = 2
	rows := min(t.nextMarked(r.at, visit), t.end) - r.at
	if rows < fewest || !unchanged(fewest) {
		return false
	}
	// Usually only the last few rows before the next mark depend on it.
	for back := 1; rows > fewest && !unchanged(rows); back *= 2 {
		back = min(back, rows/2)
		rows -= back
	}
	r.at += rows
	return true
}

// update computes the results of the next row, and reports whether they have changed. The review stays at that row if
// the step has to end first.
func (t *Table) update() (changed bool) {
	r := &t.review
	old := *t.row(r.at)
	results, witnesses := entry.Reader{Src: old.results}, entry.Reader{Src: old.witnesses}
	r.results, r.witnesses = r.results[:0], r.witnesses[:0]
	for k, c := range t.calls {
		now := result{results.Sized(), witnesses.Sized()}
		if old.marks&c.mark() != 0 || !c.reach(r.at).between(r.around[k]) {
			if !c.evaluate(r.at) {
				return false
			}
			now = c.result
		}
		r.results, r.witnesses = entry.AppendSized(r.results, now.value), entry.AppendSized(r.witnesses, now.witness)
	}
	for k, c := range t.calls {
		if old.marks&c.mark() != 0 {
			r.around[k].lo = r.at
		}
	}
	differs := !bytes.Equal(r.results, old.results)
	if changed = differs || !bytes.Equal(r.witnesses, old.witnesses); changed || old.marks != 0 {
		next, both := t.edit(r.at, rewritten), bytes.Join([][]byte{r.results, r.witnesses}, nil)
		if differs {
			t.retract(next)
		}
		next.marks, next.results, next.witnesses = 0, both[:len(r.results)], both[len(r.results):]
		if !next.shown {
			next.shown = true
			t.outbox.add(outgoing{cells: next.cells, results: next.results})
		}
	}
	t.work += workOf(old.bytes() + len(r.results))
	r.at++
	return changed
}

// between reports whether some rows lie between two marks, so that none of them has changed and no row has been removed
// among or next to them.
func (s span) between(marked span) bool { return marked.lo < s.lo && s.hi < marked.hi }

// unchanged reports whether the stored results of the rows from first to last are certain to be right. These rows have
// no marks. marked has the nearest positions that do.
func (c *call) unchanged(first, last int, marked span) bool {
	switch w := c.w; {
	case span{c.reach(first).lo, c.reach(last).hi}.between(marked):
		return true
	case c.Function == Ntile: // it never falls
		return bytes.Equal(nth(w.row(first).results, c.index), nth(w.row(last).results, c.index)) &&
			c.isRight(first) && c.isRight(last)
	case c.sameForPeers() && w.peers(first).has(last):
		return c.isRight(first)
	case !c.carries() || !span{c.near(first).lo, c.near(last).hi}.between(marked):
		return false
	case c.Frame.Start.Unbounded:
		return c.isRight(first)
	}
	return c.isRight(last)
}

// isRight reports whether the stored result of a row is the present one.
func (c *call) isRight(at int) bool {
	r := c.w.row(at)
	return c.evaluate(at) && bytes.Equal(c.result.value, nth(r.results, c.index)) &&
		bytes.Equal(c.result.witness, nth(r.witnesses, c.index))
}

// sameForPeers reports whether peers always have the same result.
func (c *call) sameForPeers() bool {
	f := &c.Frame
	switch c.Function {
	case Rank, DenseRank, PercentRank, CumeDist:
		return true
	default:
		return c.N == nil && f.Unit != Rows && (f.Exclude == NoRows || f.Exclude == Group)
	}
}

// carries reports whether the result for a row follows from the rows that are near it, and from the result and the
// witness of its neighbour. That is the previous row if the start of the frame is unbounded, and otherwise the next
// one. So a running total that is right in one row stays right up to the next mark.
func (c *call) carries() bool {
	start, end := c.Frame.Start.Unbounded, c.Frame.End.Unbounded
	switch {
	case c.N != nil || c.Frame.Exclude != NoRows:
		return false
	case c.slides():
		return start && end
	case c.Function == NthValue:
		return start
	case c.Function == LastValue:
		return end
	default:
		return start || end
	}
}
