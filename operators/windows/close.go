package windows

import (
	"bytes"
	"cmp"
	"container/heap"
	"slices"

	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// closing is a window that is being emitted.
type closing struct {
	end      dataflow.Time
	partials []aggregates.Partial // by key, then source, then pane
	at       int
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one
// batch.
func (a *Aggregate) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	a.gatherAll()
	w = a.calendar.At(w)
	limit := grouping.ChunkRows
	for {
		if a.closing == nil {
			end, ok := a.nextEnd()
			if !ok || end > w {
				return true, nil
			}
			a.begin(end)
		}
		next, last := a.fill(limit)
		if len(a.Out.Selected) == 0 && len(a.Dead) == 0 {
			a.Note(true)
			a.advance(next, last)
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
		a.advance(next, last)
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
	if s := a.segments[heap.Pop(&a.order).(pane)]; s != nil && !s.open {
		s.open = true
		a.open = append(a.open, s)
	}
}

// begin starts to emit the window with the given end.
func (a *Aggregate) begin(end dataflow.Time) {
	for len(a.order) > 0 && a.order[0].first <= end {
		a.openNext()
	}
	slices.SortFunc(a.open, func(x, y *segment) int {
		return cmp.Or(cmp.Compare(x.last, y.last), cmp.Compare(x.first, y.first))
	})
	if a.progress.end != end {
		a.progress.end, a.progress.emitted = end, nil
	}
	a.closing = &closing{end: end, partials: a.sorted()}
}

// sorted returns the partials of the closing window that have not been emitted, in order. The list is valid until the
// next call.
func (a *Aggregate) sorted() []aggregates.Partial {
	list := a.ranked[:0]
	for i, s := range a.open {
		for source, p := range s.bySource {
			if p == nil {
				continue
			}
			for slot := range uint32(p.Len()) {
				if key := p.Key(slot); a.progress.holds(key) {
					list = append(list, ranked{grouping.KeyPrefix(key), p.Partial(slot, int32(source*len(a.open)+i))})
				}
			}
		}
	}
	slices.SortFunc(list, ranked.compare)
	partials := a.partials[:0]
	for i := range list {
		partials = append(partials, list[i].Partial)
	}
	clear(list)
	a.ranked, a.partials = keptList(list), keptList(partials)
	return partials
}

// keptList returns the memory of a list for reuse, or nil if the list is very large.
func keptList[T any](list []T) []T {
	if cap(list) > 64<<10 {
		return nil
	}
	return list[:0]
}

// holds reports whether a group has not been emitted yet.
func (p *progress) holds(key []byte) bool {
	return p.emitted == nil || bytes.Compare(key, p.emitted) > 0
}

// fill fills the next chunk with at most limit rows of the closing window. It returns the index of the first partial
// after the chunk, and the last key in the chunk.
func (a *Aggregate) fill(limit int) (next int, last []byte) {
	c := a.closing
	limit = min(limit, len(c.partials)-c.at)
	a.BeginChunk(limit)
	a.List.InWindow(int64(c.end), true)
	a.Out.Final = true
	next = c.at
	start, end := a.bounds(c.end)
	row, size := 0, 0
	for ; row < limit && size < grouping.ChunkBytes && next < len(c.partials); row++ {
		first := next
		last = c.partials[first].Key()
		for next++; next < len(c.partials) && bytes.Equal(c.partials[next].Key(), last); next++ {
		}
		size += len(last) + a.FillRow(row, last, c.partials[first:next], start, end)
	}
	a.EndChunk(row)
	return next, last
}

// advance records that the closing window has been emitted up to the partial with index next.
func (a *Aggregate) advance(next int, last []byte) {
	c := a.closing
	c.at = next
	if next == len(c.partials) {
		a.closed(c.end)
		return
	}
	a.progress.emitted = append(a.progress.emitted[:0], last...)
	a.progress.changed = true
}

// closed is called when a window has been emitted. It removes the panes that belong to no later window.
func (a *Aggregate) closed(end dataflow.Time) {
	clear(a.closing.partials)
	a.closing = nil
	a.open = slices.DeleteFunc(a.open, func(s *segment) bool {
		if s.last <= end {
			a.drop(s)
			return true
		}
		return false
	})
	a.progress.closed, a.progress.emitted = end, nil
	a.progress.changed = len(a.open) > 0
}
