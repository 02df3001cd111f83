package windows

import (
	"bytes"
	"container/heap"
	"slices"

	"leat/dataflow"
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
				return a.tidyDisk(w, out), nil
			}
			a.begin(end)
		}
		rows := a.fill(limit)
		if len(a.Out.Selected) == 0 && len(a.Dead) == 0 {
			a.Note(true)
			merged := a.merging != nil
			a.advance(rows)
			if merged { // the job may have to commit and evict
				dataflow.Worked(out)
				return false, nil
			}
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

// tidyDisk is called when all windows up to the watermark have been emitted. It does some of the work that is due for
// the panes on disk, and reports whether there was none.
func (a *Aggregate) tidyDisk(w dataflow.Time, out dataflow.Emitter) (done bool) {
	switch {
	case len(a.disk.overdue) > 0:
		a.combine()
	case a.disk.values.Tidy(w):
	case a.disk.pending.IsEmpty():
		return true
	case !a.disk.changes.Discard(func(record []byte) bool { return a.segmentOf(record) == nil }):
		return true
	}
	dataflow.Worked(out)
	return false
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
	span := a.spanOf(end)
	if a.hasSpilledPane() {
		span.levels = 0 // a summary cannot be merged with the runs of its panes in their order
		a.beginMerging(end)
	}
	a.list(&a.closing, end, func(o *owner, s *grouping.Scratch) *listing {
		l := o.closing.cover(span, s.List)
		l.addAll(a.progress.emitted)
		return l
	})
}

// holds reports whether a group has not been emitted yet.
func (p *progress) holds(key []byte) bool { return isAfter(key, p.emitted) }

// isAfter reports whether a key is after another one. All keys are after nil.
func isAfter(key, other []byte) bool { return other == nil || bytes.Compare(key, other) > 0 }

// fill fills the next chunk with at most limit rows of the closing window, and returns their number.
func (a *Aggregate) fill(limit int) (rows int) {
	c := &a.closing
	a.List.InWindow(int64(c.end), true)
	defer func() { a.Out.Final = true }()
	if a.merging != nil {
		return a.fillMerged(limit)
	}
	start, end := a.bounds(c.end)
	limit = min(limit, c.left())
	var owners []uint8
	if a.Changes { // large groups keep data from their results
		owners = c.owners[c.at:]
		a.loadMarks(c, limit)
	}
	return a.FillChunk(limit, owners, func(s *grouping.Scratch, row int) {
		l, entries := c.group(row)
		s.Parts = s.Parts[:0]
		for _, e := range entries {
			s.Parts = append(s.Parts, l.parts[e.part].Partial(e.slot, 0))
		}
		s.FillRow(s.Parts[0].Key(), s.Parts, start, end)
		clear(s.Parts)
	})
}

// loadMarks is called before the next rows of an emission are made, see grouping.Shown.Load.
func (a *Aggregate) loadMarks(e *emission, rows int) {
	for row := 0; row < rows && a.disk.marks.Len() > 0; row++ {
		l, entries := e.group(row)
		a.Shown.Load(&a.disk.marks, l.key(&entries[0]))
	}
}

// advance records that so many further rows of the closing window have been emitted.
func (a *Aggregate) advance(rows int) {
	if a.merging != nil {
		a.advanceMerged(rows)
		return
	}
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

// NextWatermark implements dataflow.Waiter.
func (a *Aggregate) NextWatermark() dataflow.Time {
	a.gather()
	if end, ok := a.nextEnd(); ok {
		return a.calendar.Begin(end)
	}
	return dataflow.MaxTime
}
