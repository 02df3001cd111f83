package running

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/grouping"
)

// With Config.Changes, OnChanges emits the current row of each group whose newest session has changed. The rows of a
// group replace each other, so the row of an older session must not be written after that of a newer one.
//
// Usually the changes are emitted before the epoch ends, and only the cache knows of them. Those that are left at a
// flush are queued in spaces.pending.

// changes is the progress of OnChanges.
type changes struct {
	listed    []due // the groups to emit next
	inPending keyed.Walk
	inEntries keyed.Walk
}

func (a *Aggregate) markDirty(n uint32) {
	a.groups[n].dirty = true
	a.heads.Dirty.Add(n)
}

// dequeue records that a group has no changes to emit.
func (a *Aggregate) dequeue(n uint32) {
	g := &a.groups[n]
	if g.dirty, g.queued = false, false; a.pending.Len() > 0 {
		a.pending.Delete(a.heads.Key(n))
	}
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch. The groups in the cache come first,
// by end and key. A row that cannot be computed is skipped. If it still cannot be computed when its session ends, it
// becomes a dead letter.
func (a *Aggregate) OnChanges(out dataflow.Emitter) (done bool, err error) {
	c := &a.changes
	if !a.Changes {
		return true, nil
	}
	if a.total {
		a.createTotal()
	}
	if len(c.listed) == 0 {
		if len(a.heads.Dirty.List()) == 0 && !a.loadChanges() {
			return a.sweep(out)
		}
		a.listChanges()
	}
	n, err := a.emit(c.listed, false, out)
	for row, d := range c.listed[:n] {
		g := &a.groups[d.group]
		if shown := a.withdraws && a.Stands(row, g.shown); shown != g.shown {
			g.shown = shown
			a.touch(d.group)
		}
		if a.List.IsEmpty(g.common) && !a.total {
			a.remove(d.group)
		} else {
			a.dequeue(d.group)
		}
	}
	if c.listed = c.listed[n:]; len(c.listed) == 0 {
		c.listed = nil
	}
	return false, err
}

// listChanges lists the groups in the cache that have changed.
func (a *Aggregate) listChanges() {
	type ranked struct {
		end    dataflow.Time
		prefix uint64
		group  uint32
	}
	all := make([]ranked, 0, len(a.heads.Dirty.List()))
	for _, n := range a.heads.Dirty.List() {
		if g := &a.groups[n]; g.dirty {
			all = append(all, ranked{g.end, grouping.KeyPrefix(a.heads.Key(n)), n})
		}
	}
	a.heads.Dirty.Clear()
	slices.SortFunc(all, func(x, y ranked) int {
		switch {
		case x.end != y.end:
			return cmp.Compare(x.end, y.end)
		case x.prefix != y.prefix:
			return cmp.Compare(x.prefix, y.prefix)
		}
		return bytes.Compare(a.heads.Key(x.group), a.heads.Key(y.group))
	})
	a.changes.listed = make([]due, len(all))
	for i := range all {
		a.changes.listed[i].group = all[i].group
	}
}

// loadChanges brings some of the groups into the cache that are queued, or that were last emitted with another
// Config.Output. It returns false if there are none.
func (a *Aggregate) loadChanges() (more bool) {
	a.trim()
	c, most := &a.changes, a.chunkGroups()
	walked := min(most, walkedGroups)
	// some calls step until a chunk is loaded or step returns true, and returns what step did last.
	some := func(step func() bool) (done bool) {
		for rows := 0; !done && rows < most && (rows == 0 || !a.isFull()); rows += walked {
			done = step()
		}
		return done
	}
	switch {
	case a.pending.Len() > 0:
		some(func() bool {
			return a.pending.Walk(&c.inPending, walked, func(e keyed.Entry) {
				n := a.loadKey(e.Key)
				a.markDirty(n)
				a.groups[n].queued = true
			})
		})
	case a.entries.Len() > 0 && !a.hasOutput():
		a.emitted.Delete(nil) // the output may change back before the pass ends
		done := some(func() bool {
			return a.entries.Walk(&c.inEntries, walked, func(e keyed.Entry) {
				n := a.loadKey(e.Key)
				a.markDirty(n)
				a.touch(n) // so that a flush queues it
			})
		})
		if done {
			a.noteOutput()
		}
	default:
		return false
	}
	return true
}

// walkedGroups is how many groups are loaded between two looks at the size of the cache.
const walkedGroups = 64

func (a *Aggregate) hasOutput() bool {
	value, found := a.emitted.Get(nil)
	return found && len(value) == 8 && binary.BigEndian.Uint64(value) == a.output
}

// noteOutput records that each group is queued, or has been emitted with the current Config.Output.
func (a *Aggregate) noteOutput() {
	if a.Changes {
		a.emitted.Put(nil, binary.BigEndian.AppendUint64(nil, a.output))
	}
}
