package sessions

import (
	"bytes"
	"cmp"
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
		a.readBackChanges()
		changed := 0
		for s := range a.stores {
			changed += len(s.cells.Dirty.List())
		}
		if changed == 0 {
			return a.endRound(out), nil
		}
		a.list(changed, (*owner).collectChanges)
		a.withdrawStarts()
	}
	for a.at < len(a.closing) {
		if stop, err := a.emitChunk(out, false); stop {
			return false, err
		}
	}
	for s := range a.stores {
		s.cells.Dirty.Clear()
	}
	a.tidy()
	return a.endRound(out), nil
}

// endRound reports whether all changes have been emitted. Otherwise sessions on disk need further rounds.
func (a *Aggregate) endRound(out dataflow.Emitter) (done bool) {
	if !a.disk.hasChanges() {
		return true
	}
	dataflow.Worked(out)
	return false
}

// collectChanges lists the sessions whose changes are to be emitted.
func (o *owner) collectChanges() {
	var changed []aggregates.Partial
	for _, s := range o.used {
		for _, slot := range s.cells.Dirty.List() {
			if s.slots[slot].live {
				changed = append(changed, s.cells.Partial(slot, int32(s.source)))
			}
		}
	}
	keyOf := func(p aggregates.Partial) []byte { return o.stores[p.Order].groupKey(p.Slot) }
	firstOf := func(p aggregates.Partial) dataflow.Time { return o.stores[p.Order].slots[p.Slot].first }
	slices.SortFunc(changed, func(x, y aggregates.Partial) int {
		if c := bytes.Compare(keyOf(x), keyOf(y)); c != 0 {
			return c
		}
		return cmp.Compare(firstOf(x), firstOf(y))
	})
	var last closedSession
	for i, p := range changed {
		if i > 0 && firstOf(p) < last.end && bytes.Equal(keyOf(p), last.key) {
			continue
		}
		o.seek(p.Groups.Hash(p.Slot), keyOf(p))
		o.skipTo(firstOf(p))
		last, _ = o.nextSession()
		o.closing = append(o.closing, last)
	}
}

// skipTo moves the cursors from the oldest sessions of a key to the start of the session that has a row at t.
func (o *owner) skipTo(t dataflow.Time) {
	for earlier := true; earlier; {
		earlier = false
		for _, c := range o.cursors {
			if c.first() < t {
				if slot := c.before(c.newest, t); c.end(slot) > t {
					t, earlier = c.slots[slot].first, true
				}
			}
		}
	}
	for i := range o.cursors {
		if c := &o.cursors[i]; c.first() < t {
			c.at = c.before(c.newest, t)
			o.skip(i)
		}
	}
}

// withdrawStarts lists the rows to withdraw: those of sessions that have become part of an earlier
// session in the list. Their starts lie within that session.
func (a *Aggregate) withdrawStarts() {
	if a.Shown == nil {
		return
	}
	for _, c := range a.closing {
		a.Shown.Load(&a.disk.marks, c.key)
		for _, start := range a.Shown.Within(c.key, c.start+1, c.end) {
			a.gone = append(a.gone, grouping.Row{Key: c.key, Start: start})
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
		a.Out.UpsertOps[row] = dataflow.Withdraw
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
