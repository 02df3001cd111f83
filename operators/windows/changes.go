package windows

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/grouping"
)

// If Config.Changes is set, OnChanges emits the current row of each group in an open window that has changed
// since the previous OnChanges. A later row of the same group and window replaces the earlier one, and the last one is
// emitted when the window closes. The set of changed groups is not part of the state: after a restore, every group
// counts as changed. Groups are listed for one window at a time, because a group of hopping windows belongs to many.

// markDirty records that a slot has changed since the last OnChanges.
func (s *share) markDirty(p *panes, slot uint32) {
	if len(p.Dirty.List()) == 0 {
		s.dirty = append(s.dirty, p)
	}
	p.Dirty.Add(slot)
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch, in order of window end and key. Rows
// that cannot be computed are skipped; they become dead letters when their window closes.
func (a *Aggregate) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if !a.Changes {
		return true, nil
	}
	if !a.emitting {
		a.gatherAll()
		a.beginChanges()
	}
	for limit := grouping.ChunkRows; ; {
		if len(a.pending) == 0 && !a.collectChanges() {
			a.endChanges()
			return true, nil
		}
		next := a.fillChanges(limit)
		if len(a.Out.Selected) == 0 {
			a.Note(false)
			a.pending = a.pending[next:]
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
		a.Note(false)
		a.pending = a.pending[next:]
		return false, nil
	}
}

// sweep iterates over windows in order, and keeps track of the segments that belong to the current one.
type sweep struct {
	list []*segment // by first window
	of   []*segment // those of the current window; the rest of list begins later
}

func newSweep(list []*segment) sweep {
	slices.SortFunc(list, func(x, y *segment) int { return cmp.Compare(x.first, y.first) })
	return sweep{list: list}
}

// move makes the window with the given end the current one. Ends must not decrease.
func (s *sweep) move(end dataflow.Time) {
	s.of = slices.DeleteFunc(s.of, func(x *segment) bool { return x.last < end })
	for len(s.list) > 0 && s.list[0].first <= end {
		if s.list[0].last >= end {
			s.of = append(s.of, s.list[0])
		}
		s.list = s.list[1:]
	}
}

// next moves to the first window after the one with the given end that has a segment.
func (s *sweep) next(after dataflow.Time, every int64) (end dataflow.Time, found bool) {
	s.move(after)
	switch {
	case slices.ContainsFunc(s.of, func(x *segment) bool { return x.last > after }):
		end = after.Plus(every)
	case len(s.list) > 0:
		end = s.list[0].first
	default:
		return after, false
	}
	s.move(end)
	return end, true
}

// beginChanges finds the segments with changed groups.
func (a *Aggregate) beginChanges() {
	a.List.BeginChanges()
	var changed []*segment
	for _, s := range a.shares {
		for _, p := range s.dirty {
			// A segment is gone once its last window has closed.
			if of := a.segments[p.pane]; of != nil && len(p.Dirty.List()) > 0 {
				changed = append(changed, of)
			}
		}
	}
	slices.SortFunc(changed, func(x, y *segment) int {
		return cmp.Or(cmp.Compare(x.first, y.first), cmp.Compare(x.last, y.last))
	})
	a.emitting, a.changesEnd, a.changing = true, a.progress.closed, newSweep(slices.Compact(changed))
	if a.every != a.size {
		a.around = newSweep(slices.Collect(maps.Values(a.segments)))
	}
}

// collectChanges lists the changed groups of the next open window that has any. It returns false if no such window is
// left.
func (a *Aggregate) collectChanges() (found bool) {
	if a.changesEnd, found = a.changing.next(a.changesEnd, a.every); !found {
		return false
	}
	a.pending = a.pending[:0]
	for _, s := range a.changing.of {
		for _, p := range s.bySource {
			if p == nil {
				continue
			}
			for _, slot := range p.Dirty.List() {
				a.pending = append(a.pending, p.Key(slot))
			}
		}
	}
	slices.SortFunc(a.pending, bytes.Compare)
	a.pending = slices.CompactFunc(a.pending, bytes.Equal)
	return true
}

// endChanges is called when all changes have been emitted.
func (a *Aggregate) endChanges() {
	a.emitting, a.pending, a.changing, a.around = false, nil, sweep{}, sweep{}
	for _, s := range a.shares {
		for _, p := range s.dirty {
			p.Dirty.Clear()
			a.recount(a.segments[p.pane])
		}
		clear(s.dirty)
		s.dirty = s.dirty[:0]
	}
}

// recount updates the memory of a segment after results were computed from it, because large groups cache data from
// their last result. of may be nil.
func (a *Aggregate) recount(of *segment) {
	if of == nil {
		return
	}
	for source, p := range of.bySource {
		if p != nil {
			a.shares[source].recount(p)
		}
	}
}

// fillChanges fills the next chunk with at most limit rows, and returns the number of pending groups that it covers.
func (a *Aggregate) fillChanges(limit int) (next int) {
	limit = min(limit, len(a.pending))
	a.BeginChunk(limit)
	a.List.InWindow(int64(a.changesEnd), false)
	over, size := a.segmentsOf(a.changesEnd), 0
	start, end := a.bounds(a.changesEnd)
	for ; next < limit && size < grouping.ChunkBytes; next++ {
		key := a.pending[next]
		hash := codecs.KeyHash(key)
		parts := a.partials[:0]
		for source := range a.shares {
			for i, s := range over {
				if p := s.bySource[source]; p != nil {
					if slot, found := p.Lookup(hash, key); found {
						parts = append(parts, p.Partial(slot, int32(source*len(over)+i)))
					}
				}
			}
		}
		size += len(key) + a.FillRow(next, key, parts, start, end)
		clear(parts)
	}
	a.EndChunk(next)
	return next
}

// segmentsOf returns the segments that belong to the window with the given end, in the order in which they are merged.
func (a *Aggregate) segmentsOf(end dataflow.Time) (list []*segment) {
	if a.every == a.size {
		return []*segment{a.segments[pane{end, end}]}
	}
	a.around.move(end)
	return slices.SortedFunc(slices.Values(a.around.of), func(x, y *segment) int {
		return cmp.Or(cmp.Compare(x.last, y.last), cmp.Compare(x.first, y.first))
	})
}
