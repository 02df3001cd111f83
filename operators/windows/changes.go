package windows

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// If Config.Changes is set, OnChanges emits the current row of each group in an open window that has changed
// since the previous OnChanges. A later row of the same group and window replaces the earlier one, and the last one is
// emitted when the window closes. The set of changed groups is not part of the state: after a restore, every group
// counts as changed. Groups are listed for one window at a time, because a group of hopping windows belongs to many.

// round is the progress of the calls of OnChanges until it is done. It visits windows in the order of their ends.
type round struct {
	emission
	begun    bool
	dirty    []*segment    // those with changes whose first window is still to come, by that window
	until    dataflow.Time // the last window of the other segments with changes
	entering []*segment    // like dirty, with the segments that have no changes but share a window with one that has
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch. The rows of a round are in order of
// window end and key, and there is one round unless groups are on disk. Rows that cannot be computed are skipped; they
// become dead letters when their window closes.
func (a *Aggregate) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if !a.Changes {
		return true, nil
	}
	r := &a.round
	if len(a.disk.stale) > 0 { // before any round, which may read their groups back without emitting all of their rows
		a.listStale()
		dataflow.Worked(out)
		return false, nil
	}
	if !r.begun {
		a.postponeChanges()
		if len(a.disk.postponed) > 0 {
			a.resumeChanges(a.groupsPerRound())
		} else if a.hasSpilledChanges() {
			a.readBackChanges()
		}
		a.gather()
		if len(a.dirty) == 0 {
			return a.endRound(out), nil
		}
		a.beginChanges()
	}
	for limit := grouping.ChunkRows; ; {
		if r.left() == 0 && !a.collectChanges() {
			a.endChanges()
			return a.endRound(out), nil
		}
		rows := a.fillChanges(limit)
		if len(a.Out.Selected) == 0 {
			a.Note(false)
			r.at += rows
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
		r.at += rows
		return false, nil
	}
}

// endRound reports whether all changes have been emitted. Otherwise groups that are postponed or on disk need
// further rounds.
func (a *Aggregate) endRound(out dataflow.Emitter) (done bool) {
	if len(a.disk.postponed) == 0 && !a.hasSpilledChanges() {
		return true
	}
	dataflow.Worked(out)
	return false
}

// beginChanges finds the segments from which the changed rows are computed.
func (a *Aggregate) beginChanges() {
	a.Flush()
	a.readBackOverlapping()
	a.List.BeginChanges()
	r := &a.round
	a.dirty = slices.DeleteFunc(a.dirty, func(s *segment) bool { return s.parts == nil })
	r.begun, r.end, r.until, r.work = true, a.progress.closed, dataflow.MinTime, 0
	all := pane{dataflow.MaxTime, dataflow.MinTime} // the windows of all changes
	for _, s := range a.dirty {
		all = pane{min(all.first, s.first), max(all.last, s.last)}
		for _, p := range s.parts {
			if n := len(p.Dirty.List()); n > 0 {
				a.owners[p.owner].changing = true
				r.work += n
			}
		}
	}
	byFirst := func(x, y *segment) int { return cmp.Or(cmp.Compare(x.first, y.first), cmp.Compare(x.last, y.last)) }
	slices.SortFunc(a.dirty, byFirst)
	r.dirty, r.entering = a.dirty, a.dirty
	if a.every == a.size {
		return
	}
	r.entering = nil
	for _, s := range a.segments {
		if s.first <= all.last && s.last >= all.first {
			r.entering = append(r.entering, s)
		}
	}
	slices.SortFunc(r.entering, byFirst)
}

// nextEnd returns the end of the next window that has changes.
func (r *round) nextEnd(every int64) (end dataflow.Time, found bool) {
	for ; len(r.dirty) > 0 && r.dirty[0].first <= r.end; r.dirty = r.dirty[1:] {
		r.until = max(r.until, r.dirty[0].last)
	}
	switch {
	case r.until > r.end:
		return r.end.Plus(every), true
	case len(r.dirty) > 0:
		return r.dirty[0].first, true
	}
	return 0, false
}

// collectChanges lists the changed groups of the next open window that has any. It returns false if no such window is
// left.
func (a *Aggregate) collectChanges() (found bool) {
	r := &a.round
	end, found := r.nextEnd(a.every)
	if !found {
		return false
	}
	for ; len(r.entering) > 0 && r.entering[0].first <= end; r.entering = r.entering[1:] {
		for _, p := range r.entering[0].parts {
			if o := a.owners[p.owner]; o.changing {
				o.changes.enter(p)
			}
		}
	}
	span := a.spanOf(end)
	if span.levels > 0 && a.List.KeepsEachValue() {
		span.levels = 0 // copies would take time for all values, see aggregates.List.Overlap
	}
	a.list(&r.emission, end, func(o *owner, s *grouping.Scratch) *listing {
		if !o.changing {
			return nil
		}
		if span.levels > 0 && o.changes.only == nil {
			o.changes.only = a.changedKeys(o)
		}
		for source := range o.changes.lanes {
			o.changes.expire(source, end.Minus(1))
		}
		l := o.changes.cover(span, s.List)
		for i, p := range l.parts {
			for _, slot := range p.Dirty.List() {
				l.add(p.Key(slot), i, slot)
			}
		}
		return l
	})
	return true
}

// changedKeys returns the keys of the changed groups of an owner.
func (a *Aggregate) changedKeys(o *owner) *aggregates.Groups {
	keys := aggregates.NewKeys()
	for _, s := range a.dirty {
		for _, p := range s.partsOf(o.number) {
			for _, slot := range p.Dirty.List() {
				keys.Find(p.Hash(slot), p.Key(slot))
			}
		}
	}
	return keys
}

// fillChanges fills the next chunk with at most limit rows, and returns their number.
func (a *Aggregate) fillChanges(limit int) (rows int) {
	r := &a.round
	a.List.InWindow(int64(r.end), false)
	start, end := a.bounds(r.end)
	limit = min(limit, r.left())
	a.loadMarks(&r.emission, limit)
	return a.FillChunk(limit, r.owners[r.at:], func(s *grouping.Scratch, row int) {
		l, entries := r.group(row)
		key, hash := l.key(&entries[0]), l.parts[entries[0].part].Hash(entries[0].slot)
		s.Parts = s.Parts[:0]
		for i, p := range l.parts {
			if len(entries) > 0 && int(entries[0].part) == i {
				s.Parts, entries = append(s.Parts, p.Partial(entries[0].slot, 0)), entries[1:]
			} else if slot, found := p.Lookup(hash, key); found {
				s.Parts = append(s.Parts, p.Partial(slot, 0))
			}
		}
		s.FillRow(key, s.Parts, start, end)
		clear(s.Parts)
	})
}

// endChanges is called when all changes have been emitted.
func (a *Aggregate) endChanges() {
	r := &a.round
	r.finish()
	r.begun, r.dirty, r.entering = false, nil, nil
	for _, o := range a.owners {
		if o != nil && o.changing {
			o.changing = false
			o.changes.empty()
		}
	}
	a.clearChanges()
}

// clearChanges marks all groups as unchanged.
func (a *Aggregate) clearChanges() {
	for _, s := range a.dirty {
		s.dirty = false
		for _, p := range s.parts {
			p.Dirty.Clear()
			a.owners[p.owner].recount(p) // large groups keep data from their last result
		}
	}
	clear(a.dirty)
	a.dirty = a.dirty[:0]
}
