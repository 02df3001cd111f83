package running

import (
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
)

// With Config.Changes, OnChanges emits the current row of each group whose newest session has changed. The rows of a
// group replace each other, so the row of an older session must not be written after that of a newer one.
//
// Usually the changes are emitted before the epoch ends, and only the cache knows of them. Those that are left at a
// flush are queued in spaces.pending.

// changes is the progress of OnChanges.
type changes struct {
	inPending keyed.Walk
	inEntries keyed.Walk
	outdated  bool // some groups were last emitted with another Config.Output, and have not been queued since
	noted     bool // spaces.emitted has Config.Output
}

func (o *owner) markDirty(n uint32) {
	o.groups[n].dirty = true
	o.heads.Dirty.Add(n)
}

// dequeue records that a group has no changes to emit.
func (o *owner) dequeue(n uint32) {
	g := &o.groups[n]
	if g.queued {
		o.pending.Remove(o.heads.Key(n), 0)
	} else if o.pending.Part(o.number).Len() > 0 {
		o.pending.Delete(o.heads.Key(n))
	}
	g.dirty, g.queued = false, false
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch. The groups in the cache come first,
// by end and key. A row that cannot be computed is reported at each of its changes.
func (a *Aggregate) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if !a.Changes {
		return true, nil
	}
	if a.creates {
		a.createTotal()
	}
	if listed, dirty := a.countChanges(); listed == 0 {
		if dirty == 0 && !a.loadChanges() {
			return a.reclaim(out)
		}
		_, dirty = a.countChanges()
		a.each(dirty, (*owner).listChanges)
	}
	a.merge()
	n, err := a.emit(false, out)
	rows := n
	if !a.table { // little is left to do for a row
		rows /= 16
	}
	a.each(rows, func(o *owner) {
		for row, d := range a.chunk.rowsOf(o, n) {
			g := &o.groups[d.group]
			shown, written := o.withdraws && a.Stands(row, g.shown), a.writtenAt(row)
			if shown != g.shown || written != g.written {
				g.shown, g.written = shown, written
				o.touch(d.group)
			}
			if o.List.IsEmpty(g.common) && !a.total {
				o.remove(d.group)
			} else {
				o.dequeue(d.group)
			}
		}
	})
	return false, err
}

// countChanges returns how many groups the owners have listed, and how many other changed groups their caches have.
func (a *Aggregate) countChanges() (listed, dirty int) {
	for o := range a.used {
		listed, dirty = listed+len(o.listed), dirty+len(o.heads.Dirty.List())
	}
	return listed, dirty
}

// listChanges lists the groups in the cache that have changed.
func (o *owner) listChanges() {
	o.listed = slices.Grow(o.buffer[:0], len(o.heads.Dirty.List()))
	for _, n := range o.heads.Dirty.List() {
		if g := &o.groups[n]; g.dirty {
			o.list(n, g.end, nil)
		}
	}
	o.heads.Dirty.Clear()
	o.sort(o.listed)
	if cap(o.listed) <= maxSpareDue {
		o.buffer = o.listed
	}
}

// maxSpareDue is the longest list of sessions whose memory is reused.
const maxSpareDue = 1 << 14

// relistChanges makes OnChanges list its remaining groups again, because some of them may change or end.
func (o *owner) relistChanges() {
	for _, d := range o.listed {
		o.heads.Dirty.Add(d.group)
	}
	o.listed = nil
}

// loadChanges brings some of the groups into the caches that are queued, or that were last emitted with another
// Config.Output. It returns false if there are none.
func (a *Aggregate) loadChanges() (more bool) {
	for o := range a.used {
		o.trim()
	}
	c := &a.changes
	switch {
	case a.pending.Len() > 0:
		a.loadSome(&a.pending, &c.inPending, func(o *owner, n uint32) { o.groups[n].queued = true })
	case c.outdated:
		a.emitted.Delete(nil) // the output may change back before the pass ends
		// A flush queues the groups that have been touched.
		c.outdated = !a.loadSome(&a.entries, &c.inEntries, (*owner).touch)
	default:
		return false
	}
	return true
}

// loadSome continues a walk over keys of groups until a chunk of them is loaded and dirty, or a cache is full. It calls
// loaded for each, and reports whether the walk has ended.
func (a *Aggregate) loadSome(keys *keyed.Map, walk *keyed.Walk, loaded func(o *owner, n uint32)) (done bool) {
	most, full := a.chunkGroups(), false
	walked := min(most, walkedGroups)
	for rows := 0; !done && rows < most && !full; rows += walked {
		done = keys.Walk(walk, walked, func(e keyed.Entry) {
			hash := codecs.KeyHash(e.Key)
			o := a.ownerOf(hash)
			n := o.load(hash, e.Key)
			o.markDirty(n)
			loaded(o, n)
			full = full || o.isFull()
		})
	}
	return done
}

// walkedGroups is how many groups are loaded between two looks at the size of the cache.
const walkedGroups = 64

// openOutput finds out whether the restored groups were emitted with the current Config.Output.
func (a *Aggregate) openOutput() {
	if a.Changes && a.entries.Len() > 0 {
		value, _ := a.emitted.Get(nil)
		a.changes.noted = len(value) == 8 && binary.BigEndian.Uint64(value) == a.output
		a.changes.outdated = !a.changes.noted
	}
}

// flushOutput updates spaces.emitted, after the caches have been flushed.
func (a *Aggregate) flushOutput() {
	switch c := &a.changes; {
	case a.entries.Len() == 0:
		a.emitted.Delete(nil)
		c.outdated, c.noted = false, false
	case a.Changes && !c.outdated && !c.noted:
		a.emitted.Put(nil, binary.BigEndian.AppendUint64(nil, a.output))
		c.noted = true
	}
}
