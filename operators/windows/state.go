package windows

import (
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// The state of an Aggregate, as entries of the state log, big endian:
//
//	pane      key    +-----+-------------+-------------+--------+-----------+
//	                 | 'p' | first       | last        | source | group key |
//	                 | u8  | i64 ^ 1<<63 | i64 ^ 1<<63 | u32    |           |
//	                 +-----+-------------+-------------+--------+-----------+
//	          value  accumulators, see aggregates.List
//	value     key    as that of the pane, with 'b' in place of 'p', and a name after the group key
//	          value  see aggregates.List.Values
//	segment   key    +-----+-------------+-------------+
//	                 | 's' | first       | last        |
//	                 | u8  | i64 ^ 1<<63 | i64 ^ 1<<63 |
//	                 +-----+-------------+-------------+
//	          only deletions are written: they delete all panes with this first and last
//	spilled   key    as that of the segment, with 'd' in place of 's'
//	          value  the number of the next run, u32, and Config.Output, u64; see spill.go
//	                 The byte 1 follows if the groups are read back only because of an aggregate that an edit has added.
//	progress  key    +-----+
//	                 | 'w' |
//	                 +-----+
//	          value  +-------------+-------------+-----------+
//	                 | closed      | end         | group key |
//	                 | i64 ^ 1<<63 | i64 ^ 1<<63 |           |
//	                 +-------------+-------------+-----------+
//
// source is 0 if no aggregate depends on the order of rows. Nothing depends on the number of owners.
//
// first and last are the ends of windows. All windows up to the end closed have been emitted. If end is larger, the
// groups up to the key of the window with that end have been emitted, too. Progress is not written if no remaining pane
// belongs to an emitted window, because older progress in the log then affects no pane. For the entries of withdrawable
// rows see grouping.Shown.

const (
	paneEntry     = 'p'
	segmentEntry  = 's'
	spilledEntry  = 'd'
	progressEntry = 'w'
	stateKeyBytes = 2 + 1 + 8 + 8 + 4 // with the prefix of dataflow
	spilledBytes  = 4 + 8             // of the value of a spilledEntry, without its optional byte
)

func appendPane(dst []byte, kind byte, of pane) []byte {
	return entry.AppendTime(entry.AppendTime(append(dst, kind), of.first), of.last)
}

// Snapshot implements dataflow.Stateful.
func (a *Aggregate) Snapshot(w *dataflow.StateWriter) {
	a.Flush()
	a.gather()
	for _, of := range a.dropped {
		w.Delete(0, appendPane(nil, segmentEntry, of))
	}
	if len(a.changed) > 0 {
		w.Parts(a.Workers(), len(a.owners), int(a.ChangedBytes()/(2*stateKeyBytes)), a.writeChanges)
	}
	for s := range a.disk.unsaved {
		a.writeSpilled(w, s)
	}
	clear(a.disk.unsaved)
	a.Shown.Snapshot(w)
	if a.progress.changed {
		a.progress.write(w)
	}
	for _, s := range a.changed {
		s.changed, s.persisted = false, true
		for _, p := range s.parts {
			a.roomy.note(p)
		}
	}
	a.roomy.trim()
	clear(a.changed)
	a.changed, a.dropped = a.changed[:0], a.dropped[:0]
}

// writeSpilled writes what a segment knows of its groups on disk, if it has any.
func (a *Aggregate) writeSpilled(w *dataflow.StateWriter, s *segment) {
	if d := s.spilled; d != nil {
		value := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, d.runs), d.output)
		if d.readsBack && !a.disk.atFirst {
			value = append(value, 1)
		}
		w.Put(0, appendPane(nil, spilledEntry, s.pane), value)
	}
}

func (p *progress) write(w *dataflow.StateWriter) {
	end := p.closed
	if p.emitted != nil {
		end = p.end
	}
	w.Put(0, []byte{progressEntry}, append(entry.AppendTime(entry.AppendTime(nil, p.closed), end), p.emitted...))
	p.changed = false
}

// writeChanges writes the changed groups of an owner.
func (a *Aggregate) writeChanges(owner int, w *dataflow.StateWriter) {
	if a.owners[owner] == nil {
		return
	}
	e := &a.Scratch(owner).Encoder
	for _, s := range a.changed {
		for _, p := range s.partsOf(owner) {
			p.Changed.Sort()
			for slots := range slices.Chunk(p.Changed.List(), prefetchRows) {
				p.PrefetchSlots(slots)
				for _, slot := range slots {
					if a.beginEntry(e, p, slot) {
						e.PutGroup(w, p.Groups, slot)
					}
				}
			}
			p.ForgetChanges()
		}
	}
	a.owners[owner].written = 0
}

// beginEntry prepares e.Key and e.Value for a group. It returns false if the group has been emitted for the last time.
func (a *Aggregate) beginEntry(e *grouping.Encoder, p *part, slot uint32) (live bool) {
	key := p.Key(slot)
	if p.last == a.progress.end && !a.progress.holds(key) {
		return false
	}
	e.Key = appendPane(e.Key[:0], paneEntry, p.pane)
	e.Key = binary.BigEndian.AppendUint32(e.Key, uint32(p.source))
	e.Key = append(e.Key, key...)
	e.Value = e.Value[:0]
	return true
}

// rewrite is the progress of a pass over the entries.
type rewrite struct {
	running       bool
	of            *segment // the segment that the following fields are about
	owner, source int      // the part; those that are added before it have been written by snapshots
	slot          uint32
	end           uint32 // number of slots when the pass came to the part, so later ones have been written; 0 before
	values        aggregates.Position
}

// BeginRewrite implements dataflow.Stateful.
func (a *Aggregate) BeginRewrite() {
	a.rewrite = rewrite{running: true}
	a.listed.BeginRewrite()
	a.Shown.BeginRewrite()
}

// Rewrite implements dataflow.Stateful.
func (a *Aggregate) Rewrite(w *dataflow.StateWriter) (done bool) {
	if !a.rewrite.running {
		return true
	}
	for ; a.listed.ToRewrite() != nil; a.listed.Rewritten() {
		if !a.rewriteSegment(w, a.listed.ToRewrite()) {
			return false
		}
	}
	if !a.Shown.Rewrite(w) {
		return false
	}
	a.nextEnd() // after a restore, no segment has been opened yet
	if a.progress.emitted != nil || len(a.open) > 0 {
		a.progress.write(w)
	}
	a.rewrite = rewrite{}
	return true
}

func (a *Aggregate) rewriteSegment(w *dataflow.StateWriter, of *segment) (done bool) {
	at := &a.rewrite
	if at.of != of {
		*at = rewrite{running: true, of: of}
		a.writeSpilled(w, of)
	}
	e := &a.Encoder
	for _, p := range of.parts[of.search(at.owner, at.source):] {
		if at.end == 0 {
			at.owner, at.source, at.end = p.owner, p.source, uint32(p.Len())
		}
		for ; at.slot < at.end; at.slot, at.values = at.slot+1, (aggregates.Position{}) {
			if !w.More() || a.beginEntry(e, p, at.slot) && !e.RewriteGroup(w, p.Groups, at.slot, &at.values) {
				return false
			}
		}
		at.slot, at.end = 0, 0
	}
	return true
}

// Restore implements dataflow.Stateful.
func (a *Aggregate) Restore(e dataflow.StateEntry) error {
	if len(e.Key) == 1 && e.Key[0] == progressEntry && !e.Deleted {
		return a.restoreProgress(e.Value)
	}
	if len(e.Key) > 0 && e.Key[0] == grouping.ShownEntry {
		return a.RestoreShown(e)
	}
	if len(e.Key) < 17 {
		return entry.ErrDamaged
	}
	of, rest := pane{entry.ReadTime(e.Key[1:]), entry.ReadTime(e.Key[9:])}, e.Key[17:]
	if !a.isPane(of) {
		return entry.ErrDamaged
	}
	switch {
	case e.Key[0] == segmentEntry && len(rest) == 0 && e.Deleted:
		if s := a.segments[of]; s != nil {
			s.persisted = false // the deletion is already in the log
			a.drop(s)
		}
		return nil
	case e.Key[0] == spilledEntry && len(rest) == 0 && (len(e.Value) == spilledBytes || len(e.Value) == spilledBytes+1):
		a.restoreSpilled(of, e.Value)
		return nil
	case e.Key[0] == paneEntry && len(rest) >= 4 && !e.Deleted:
		return a.restorePane(of, int(binary.BigEndian.Uint32(rest)), rest[4:], e.Value)
	case e.Key[0] == grouping.ValueEntry && len(rest) >= 4 && !e.Deleted:
		return a.restoreValue(of, int(binary.BigEndian.Uint32(rest)), rest[4:], e.Value)
	}
	return entry.ErrDamaged
}

func (a *Aggregate) restoreSpilled(of pane, value []byte) {
	s := a.segments[of]
	if s == nil {
		s = a.addSegment(of)
	}
	a.markSpilled(s)
	d := s.spilled
	d.runs, d.output = binary.BigEndian.Uint32(value), binary.BigEndian.Uint64(value[4:])
	d.readsBack = a.disk.atFirst || len(value) > spilledBytes
	d.added = int(d.runs % combinedRuns) // so that runs are combined however often the job restarts
	a.disk.stale = slices.DeleteFunc(a.disk.stale, func(other *segment) bool { return other == s })
	if a.Changes && d.output != a.output {
		d.output, a.disk.stale, a.disk.unsaved[s] = grouping.MixedOutput, append(a.disk.stale, s), struct{}{}
	}
}

// restoreValue applies an entry that belongs to a pane entry before it.
func (a *Aggregate) restoreValue(of pane, source int, key, value []byte) error {
	key, name, ok := a.CutGroupKey(key)
	hash := codecs.KeyHash(key)
	o := a.owner(dataflow.OwnerOf(hash, len(a.owners)))
	p := o.parts[place{of, source}]
	if !ok || p == nil {
		return entry.ErrDamaged
	}
	slot, found := p.Lookup(hash, key)
	if !found {
		return entry.ErrDamaged
	}
	err := a.List.RestoreValue(name, value, p.Groups, slot)
	o.settle(a.List, p)
	return err
}

func (a *Aggregate) restoreProgress(value []byte) error {
	if len(value) < 16 {
		return entry.ErrDamaged
	}
	p := &a.progress
	*p = progress{closed: entry.ReadTime(value), end: entry.ReadTime(value[8:])}
	if p.end > p.closed {
		p.emitted = append([]byte{}, value[16:]...)
	}
	return nil
}

func (a *Aggregate) restorePane(of pane, source int, key, value []byte) error {
	if source >= a.sources || !a.IsGroupKey(key) {
		return entry.ErrDamaged
	}
	hash := codecs.KeyHash(key)
	o := a.owner(dataflow.OwnerOf(hash, len(a.owners)))
	p := a.use(o, place{of, source})
	slot := p.Find(hash, key)
	a.gather()
	p.segment.persisted = true
	if err := a.List.Restore(value, p.Groups, slot); err != nil {
		return err
	}
	o.settle(a.List, p)
	if a.Changes {
		p.Dirty.Add(slot)
	}
	return nil
}

// isPane reports whether rows can belong to exactly the windows from of.first to of.last.
func (a *Aggregate) isPane(of pane) bool {
	if a.every == a.size {
		return of.first == of.last
	}
	if !entry.IsTime(of.first) || !entry.IsTime(of.last.Minus(a.size)) || of.first > of.last {
		return false
	}
	span := int64(of.last - of.first)
	return span < a.size && span%a.every == 0 && (int64(of.first)-a.size)%a.every == 0
}

// segmentBytes returns the approximate memory of the segments without their parts, including their entries in the map
// and in the heap.
func (a *Aggregate) segmentBytes() int64 { return int64(len(a.segments) * (192 + 8*a.sources)) }

// StateBytes implements dataflow.Stateful.
func (a *Aggregate) StateBytes() int64 {
	a.gather()
	total := a.Shown.Bytes() + a.segmentBytes() + a.tableBytes
	for _, o := range a.owners {
		if o != nil {
			total += o.bytes
		}
	}
	return total
}

// ChangedBytes implements dataflow.Stateful.
func (a *Aggregate) ChangedBytes() int64 {
	total := a.Shown.ChangedBytes()
	for _, o := range a.owners {
		if o != nil {
			total += o.written
		}
	}
	return total
}
