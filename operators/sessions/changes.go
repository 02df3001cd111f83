package sessions

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// With changes, OnChanges also emits the current row of each open session that has changed since its last call.
// Which sessions have changed is not part of the state: after a restore, all count as changed.

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch, by end and key. A row that cannot be
// computed is skipped. If it still cannot be computed when its session ends, it becomes a dead letter.
func (a *Aggregate) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if !a.Changes {
		return true, nil
	}
	if len(a.closing) == 0 {
		a.collectChanges()
	}
	for a.at < len(a.closing) {
		if stop, err := a.emitChunk(out, false); stop {
			return false, err
		}
	}
	for _, s := range a.stores {
		s.cells.Dirty.Clear()
	}
	a.tidy()
	return true, nil
}

// collectChanges lists the sessions whose changes are to be emitted.
func (a *Aggregate) collectChanges() {
	var groups []aggregates.Partial // one partial of each changed group
	for source, s := range a.stores {
		for _, slot := range s.cells.Dirty.List() {
			if s.slots[slot].live {
				groups = append(groups, s.cells.Partial(slot, int32(source)))
			}
		}
	}
	keyOf := func(p aggregates.Partial) []byte { return a.stores[p.Order].groupKey(p.Slot) }
	slices.SortFunc(groups, func(x, y aggregates.Partial) int { return bytes.Compare(keyOf(x), keyOf(y)) })
	groups = slices.CompactFunc(groups, func(x, y aggregates.Partial) bool { return bytes.Equal(keyOf(x), keyOf(y)) })
	for _, g := range groups {
		a.seek(g.Groups.Hash(g.Slot), keyOf(g))
		for c, found := a.nextSession(); found; c, found = a.nextSession() {
			if !a.hasChanged(c) {
				a.discard(c)
				continue
			}
			a.closing = append(a.closing, c)
		}
	}
	a.sort()
	a.withdrawStarts()
}

// withdrawStarts lists the rows to withdraw: those of sessions that have become part of an earlier
// session in the list. Their starts lie within that session.
func (a *Aggregate) withdrawStarts() {
	if a.Shown == nil {
		return
	}
	for _, c := range a.closing {
		key := a.groupKey(c)
		for _, start := range a.Shown.Within(key, c.start+1, c.end) {
			a.gone = append(a.gone, grouping.Row{Key: key, Start: start})
		}
	}
}

// fillGone makes a chunk of at most limit withdrawals.
func (a *Aggregate) fillGone(limit int) {
	a.BeginChunk(limit)
	row, size := 0, 0
	for ; row < limit && row < len(a.gone) && size < grouping.ChunkBytes; row++ {
		g := a.gone[row]
		a.FillKey(row, g.Key)
		cols := a.Out.Columns.Cols
		cols[len(cols)-2].Set(row, codecs.IntValue(int64(g.Start)))
		a.Out.Acts[row] = dataflow.Withdraw
		a.Out.Selected = append(a.Out.Selected, int32(row))
		size += len(g.Key)
	}
	a.EndChunk(row)
}

// withdrawn records that the withdrawals of fillGone have been written.
func (a *Aggregate) withdrawn() {
	for _, g := range a.gone[:a.Out.Rows] {
		a.Shown.Forget(g.Key, g.Start)
	}
	if a.gone = a.gone[a.Out.Rows:]; len(a.gone) == 0 {
		a.gone = nil
	}
}

func (a *Aggregate) hasChanged(c closedSession) bool {
	return slices.ContainsFunc(a.partials[c.from:c.to], aggregates.Partial.IsDirty)
}
