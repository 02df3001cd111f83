package windows

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// If groups are read back, the partials that a pane has of a group are either all in memory or all on disk.
//
// A group that spills before its changes have been emitted is listed in disk.pending, in one list with the empty name.
// The key of its record is the name of the list of its pane, followed by the group key. OnChanges reads such groups
// back.
//
// A group in memory counts as changed after a restore. One on disk does so only if the query has been edited, as
// Config.Output shows.

// paneBytes is the length of the name of a list.
const paneBytes = 16

// readBack moves the partials of a group from the list of a pane to memory, if they are there. Different owners may
// call it at the same time, each with its own scratch memory.
func (a *Aggregate) readBack(o *owner, e *grouping.Encoder, of pane, hash uint64, key []byte) {
	in := entry.Reader{Src: a.disk.take(e, of, key)}
	if len(in.Src) == 0 {
		return
	}
	var size int64
	for len(in.Src) > 0 {
		p := a.use(o, place{of, a.readSource(&in)})
		before := p.GroupBytes() // o.bytes lacks the latest rows of the batch
		slot := p.Find(hash, key)
		if err := e.ReadWhole(&in, p.Groups, slot); err != nil {
			keyed.Fail(err)
		}
		o.mark(p, slot, key)
		o.recount(p)
		size += p.GroupBytes() - before - a.disk.values.Spillable(p.Partial(slot, 0))
	}
	if !a.keyed && a.every != a.size { // the one group needs all of its panes
		a.disk.largest += size
	} else if size > pieceBytes {
		a.disk.mu.Lock()
		defer a.disk.mu.Unlock()
		a.disk.largest = max(a.disk.largest, size)
	}
}

// fetchGroups looks for the groups of some rows on disk, unless the current part has them.
func (in *receiving) fetchGroups(r *dataflow.Routes, rows []int32) {
	in.disk.mu.Lock()
	defer in.disk.mu.Unlock()
	var name []byte
	in.disk.groups.Fetch(listOf(in.words.pane), func(yield func([]byte) bool) {
		for _, row := range rows {
			key := r.Key(row)
			if _, found := in.words.Lookup(r.Hashes[row], key); found || len(key) == 0 {
				continue
			}
			name = appendSuffix(append(name[:0], key...), 0, 0)
			if !yield(name) {
				return
			}
		}
	})
}

// take removes a group from the list of a pane, and returns it; nil if the list does not have it.
func (d *disk) take(e *grouping.Encoder, of pane, key []byte) (group []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e.Key = append(appendPane(e.Key[:0], 0, of), key...)
	list, name := e.Key[1:1+paneBytes], e.Key[1+paneBytes:]
	group, _ = d.groups.Take(list, appendSuffix(name, 0, 0))
	for piece := 1; len(group) == piece*pieceBytes; piece++ {
		more, _ := d.groups.Take(list, appendSuffix(name, 0, piece))
		if piece == 1 {
			group = bytes.Clone(group)
		}
		group = append(headroom.Grow(group, len(more)), more...)
	}
	return group
}

// hasGroupsToReadBack reports whether rows of a pane may belong to groups on disk that have to be read back.
func (a *Aggregate) hasGroupsToReadBack(of pane) bool {
	if !a.disk.readsBack || a.disk.panes == 0 {
		return false
	}
	s := a.segments[of]
	return s != nil && s.spilled != nil && s.spilled.readsBack
}

// readBackOverlapping reads back the partials that the changed groups have in the other panes of their windows.
func (a *Aggregate) readBackOverlapping() {
	if a.disk.panes == 0 || a.every == a.size {
		return
	}
	for _, other := range a.segments {
		for _, s := range a.dirty {
			if other.spilled == nil || other == s || other.first > s.last || other.last < s.first {
				continue
			}
			for _, p := range s.parts {
				for _, slot := range p.Dirty.List() {
					a.readBack(a.owners[p.owner], &a.Encoder, other.pane, p.Hash(slot), p.Key(slot))
				}
			}
		}
	}
	a.gather()
}

// hasSpilledChanges reports whether groups on disk have changes that have not been emitted.
func (a *Aggregate) hasSpilledChanges() bool {
	_, _, found := a.disk.changes.First()
	return found
}

// readBackChanges reads some of these groups back, and marks them as changed.
func (a *Aggregate) readBackChanges() {
	changes := a.disk.changes
	before := a.StateBytes()
	for n := a.groupsPerRound(); n > 0 && a.StateBytes()-before < grouping.ChunkBytes; n-- {
		record, _, found := changes.First()
		if !found {
			break
		}
		changes.Take()
		if s := a.segmentOf(record); s != nil {
			a.markChanged(s, record[paneBytes:])
		}
	}
	changes.Release()
}

// segmentOf returns the segment of a record of disk.pending, nil if its windows have closed.
func (a *Aggregate) segmentOf(record []byte) *segment {
	if len(record) < paneBytes {
		keyed.Fail(entry.ErrDamaged)
	}
	return a.segments[pane{entry.ReadTime(record), entry.ReadTime(record[8:])}]
}

// listStale adds the next groups of the first stale segment to disk.pending.
func (a *Aggregate) listStale() {
	d, s := &a.disk, a.disk.stale[0]
	list := listOf(s.pane)
	groups := d.groups.QueueFrom(list, append(s.spilled.from, 0))
	defer d.changes.EndRun()
	var buffer []byte
	for size := 0; size < grouping.ChunkBytes; {
		record, _, found := groups.First()
		if !found {
			s.spilled.output, s.spilled.from, d.stale = a.output, nil, d.stale[1:]
			d.unsaved[s] = struct{}{}
			return
		}
		key := groupKeyOf(record)
		group, _ := takeGroup(groups, key, &buffer)
		d.changes.Add(slices.Concat(list, key), nil)
		s.spilled.from = appendSuffix(bytes.Clone(key), 1, 0) // after all of its pieces
		size += len(record) + len(group)
	}
}

// markChanged makes OnChanges emit a group of a pane.
func (a *Aggregate) markChanged(s *segment, key []byte) {
	hash := codecs.KeyHash(key)
	o := a.owner(dataflow.OwnerOf(hash, len(a.owners)))
	a.readBack(o, &a.Encoder, s.pane, hash, key)
	a.gather()
	for _, p := range s.partsOf(o.number) {
		if slot, found := p.Lookup(hash, key); found {
			a.use(o, p.place).Dirty.Add(slot)
		}
	}
}
