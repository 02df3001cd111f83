package windows

import (
	"bytes"
	"container/heap"
	"slices"

	"leat/dataflow"
	"leat/internal/headroom"
	"leat/operators"
	"leat/operators/internal/grouping"
)

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one
// batch.
func (a *Aggregate) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	a.gather()
	w = a.calendar.At(w)
	limit := grouping.ChunkRows
	for {
		if !a.closing.running {
			end, ok := a.nextEnd()
			if !ok || end > w {
				return true, nil
			}
			a.begin(end)
		}
		rows := a.fill(limit)
		if len(a.Out.Selected) == 0 && len(a.Dead) == 0 {
			a.Note(true)
			a.advance(rows)
			continue
		}
		sent, fewer, err := dataflow.TryEmit(out, &a.Out)
		if fewer > 0 {
			limit = fewer
			continue
		}
		if !sent {
			return false, err
		}
		operators.Report(a.Dead, &a.Out, out)
		a.Note(true)
		a.advance(rows)
		return false, nil
	}
}

// nextEnd returns the lowest end of the windows that have rows and have not been emitted.
func (a *Aggregate) nextEnd() (end dataflow.Time, ok bool) {
	for len(a.order) > 0 {
		s := a.segments[a.order[0]]
		if s != nil && s.first > a.progress.closed {
			end, ok = s.first, true
			break
		}
		a.openNext()
	}
	if len(a.open) > 0 {
		if next := a.progress.closed.Plus(a.every); !ok || next < end {
			return next, true
		}
	}
	return end, ok
}

// openNext moves the next segment to the open ones, unless a restore has dropped it.
func (a *Aggregate) openNext() {
	s := a.segments[heap.Pop(&a.order).(pane)]
	if s == nil || s.open {
		return
	}
	at, _ := slices.BinarySearchFunc(a.open, s.pane, (*segment).compare)
	s.open, a.open = true, slices.Insert(a.open, at, s)
	for _, p := range s.parts {
		a.owners[p.owner].closing.enter(p)
		a.closing.work += p.Len()
	}
}

// begin starts to emit the window with the given end.
func (a *Aggregate) begin(end dataflow.Time) {
	a.Flush()
	for len(a.order) > 0 && a.order[0].first <= end {
		a.openNext()
	}
	if a.progress.end != end {
		a.progress.end, a.progress.emitted = end, nil
	}
	a.list(&a.closing, end, func(o *owner, s *grouping.Scratch) *listing {
		l := o.closing.cover(a.spanOf(end), s.List)
		for i, p := range l.parts {
			l.entries = headroom.Grow(l.entries, p.Len())
			for slot := range uint32(p.Len()) {
				if key := p.Key(slot); a.progress.holds(key) {
					l.add(key, i, slot)
				}
			}
		}
		return l
	})
}

// holds reports whether a group has not been emitted yet.
func (p *progress) holds(key []byte) bool {
	return p.emitted == nil || bytes.Compare(key, p.emitted) > 0
}

// fill fills the next chunk with at most limit rows of the closing window, and returns their number.
func (a *Aggregate) fill(limit int) (rows int) {
	c := &a.closing
	a.List.InWindow(int64(c.end), true)
	start, end := a.bounds(c.end)
	limit = min(limit, c.left())
	var owners []uint8
	if a.Changes { // large groups keep data from their results
		owners = c.owners[c.at:]
	}
	rows = a.FillChunk(limit, owners, func(s *grouping.Scratch, row int) {
		l, entries := c.group(row)
		s.Parts = s.Parts[:0]
		for _, e := range entries {
			s.Parts = append(s.Parts, l.parts[e.part].Partial(e.slot, 0))
		}
		s.FillRow(s.Parts[0].Key(), s.Parts, start, end)
		clear(s.Parts)
	})
	a.Out.Final = true
	return rows
}

// advance records that so many further rows of the closing window have been emitted.
func (a *Aggregate) advance(rows int) {
	c := &a.closing
	if rows == c.left() {
		a.closed(c.end)
		return
	}
	l, entries := c.group(rows - 1)
	a.progress.emitted = append(a.progress.emitted[:0], l.key(&entries[0])...)
	a.progress.changed = true
	c.at += rows
}

// closed is called when a window has been emitted. It removes the panes that belong to no later window.
func (a *Aggregate) closed(end dataflow.Time) {
	a.closing.finish()
	if a.every == a.size {
		a.closing.work = 0
	}
	for len(a.open) > 0 && a.open[0].last <= end {
		a.drop(a.open[0])
		a.open[0], a.open = nil, a.open[1:]
	}
	a.progress.closed, a.progress.emitted = end, nil
	a.progress.changed = len(a.open) > 0
}
