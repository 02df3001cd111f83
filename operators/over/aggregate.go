package over

import (
	"math"

	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// aggregator computes an aggregate over frames. If its partial results can be joined, it takes them from the branches
// of the tree. For the others see slide.go.
type aggregator struct {
	*aggregates.Frame
	c          *call
	summarized bool // the branches have its partial results

	known bool   // call.result is that of frame
	frame pieces // see known
	runs  [len(pieces{})]run
	held  pieces // see slide.go
}

// run has partial results from which those of the next frames follow with little work. Its first slot has the rows from
// mid to hi. For each k from 1 to mid - lo, the slot k after it has the k rows before mid.
type run struct{ lo, mid, hi int }

// The slots of an aggregator. Those of the runs follow totalSlot.
const (
	totalSlot = 0
	runSlots  = 1 + maxSuffixes

	maxSuffixes = 32
	// fewRows is the size of a frame up to which adding its rows is faster than joining partial results.
	fewRows = 4
)

func newAggregator(c *call) (*aggregator, error) {
	frame, err := c.w.frames.Compile(c.Aggregate, 1+len(pieces{})*runSlots)
	if err != nil {
		return nil, err
	}
	f := c.Frame
	short := f.Unit == Rows && !f.Start.Unbounded && !f.End.Unbounded &&
		clamped(f.End.Offset)-clamped(f.Start.Offset) < maxFanout
	return &aggregator{Frame: frame, c: c, summarized: !frame.Slides() && !short}, nil
}

func (a *aggregator) open(state []byte) {
	for k := range a.runs {
		a.runs[k] = run{mid: -1}
	}
	a.known = false
	if a.Slides() {
		a.readHeld(state)
	}
}

// evaluate is call.evaluate for the frame of a row.
func (a *aggregator) evaluate(frame pieces) (done bool) {
	c, slot := a.c, uint32(totalSlot)
	switch {
	case a.known && frame == a.frame:
		return true
	case !a.Slides():
		slot = a.gather(frame)
	case !a.slideTo(frame):
		return false
	}
	a.known, a.frame = true, frame
	if c.carries() && c.Frame.Start.Unbounded != c.Frame.End.Unbounded {
		c.result.witness = a.Encode(c.result.witness[:0], slot)
	}
	c.setResult(a.Result(slot))
	return true
}

// gather returns a slot with the rows of a frame.
func (a *aggregator) gather(frame pieces) (slot uint32) {
	a.Clear(totalSlot)
	for k, piece := range frame {
		if piece.size() <= fewRows {
			a.fold(totalSlot, piece)
			continue
		}
		r, first := &a.runs[k], uint32(1+k*runSlots)
		a.advance(r, first, piece)
		if piece.lo < r.mid {
			a.Join(totalSlot, first+uint32(r.mid-piece.lo))
		} else if piece.size() == frame.size() {
			return first
		}
		a.Join(totalSlot, first)
	}
	return totalSlot
}

// advance makes a run end where a piece does, and have a slot that begins with it. first is the run's first slot.
func (a *aggregator) advance(r *run, first uint32, piece span) {
	if piece.lo < r.lo || piece.lo > r.mid || piece.hi < r.hi {
		mid := piece.lo
		if r.mid >= 0 && piece.lo > r.mid && piece.lo < r.mid+maxSuffixes/2 { // the start moves in small steps
			mid = min(piece.lo+maxSuffixes, piece.hi)
		}
		*r = run{piece.lo, mid, mid}
		a.Clear(first)
		for at, slot := mid-1, first+1; at >= piece.lo; at, slot = at-1, slot+1 {
			a.Clear(slot)
			a.addRow(slot, a.c.w.row(at))
			a.Join(slot, slot-1)
		}
	}
	a.fold(first, span{r.hi, piece.hi})
	r.hi = piece.hi
}

func (a *aggregator) addRow(slot uint32, r *row) { a.Add(slot, a.c.arguments(r), r.key) }

// fold adds some rows to a slot. If a stream has dropped one of them, they include all that it has dropped.
func (a *aggregator) fold(slot uint32, rows span) {
	w := a.c.w
	if rows.size() > 0 && rows.lo < w.first {
		w.note(a.JoinEncoded(slot, a.c.dropped))
		rows.lo = w.first
	}
	if a.summarized && rows.size() > fewRows {
		a.foldBelow(slot, w.root, span{rows.lo - w.first, rows.hi - w.first})
		return
	}
	for at := rows.lo; at < rows.hi; at++ {
		a.addRow(slot, w.row(at))
	}
}

// foldBelow is fold for the rows below a node, with positions that count from its first row.
func (a *aggregator) foldBelow(slot uint32, n *node, rows span) {
	for i := max(0, rows.lo); i < min(rows.hi, len(n.rows)); i++ {
		a.addRow(slot, &n.rows[i])
	}
	for k := 0; k < len(n.branches) && rows.hi > 0; k++ {
		b := &n.branches[k]
		if rows.lo <= 0 && b.rows <= rows.hi {
			a.c.w.note(a.JoinEncoded(slot, nth(b.summaries, a.c.index)))
		} else if rows.lo < b.rows {
			a.foldBelow(slot, a.c.w.child(b), rows)
		}
		rows = span{rows.lo - b.rows, rows.hi - b.rows}
	}
}

// appendSummaries appends branch.summaries for a node.
func (w *window) appendSummaries(dst []byte, n *node) []byte {
	for _, c := range w.calls {
		w.text = w.text[:0]
		if a := c.aggregate; a != nil && a.summarized {
			a.Clear(totalSlot)
			a.foldBelow(totalSlot, n, span{0, math.MaxInt})
			w.text = a.Encode(w.text, totalSlot)
		}
		dst = entry.AppendSized(dst, w.text)
	}
	return dst
}
