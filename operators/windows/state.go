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
//	progress  key    +-----+
//	                 | 'w' |
//	                 +-----+
//	          value  +-------------+-------------+-----------+
//	                 | closed      | end         | group key |
//	                 | i64 ^ 1<<63 | i64 ^ 1<<63 |           |
//	                 +-------------+-------------+-----------+
//
// first and last are the ends of windows. All windows up to the end closed have been emitted. If end is larger, the
// groups up to the key of the window with that end have been emitted, too. Progress is not written if no remaining pane
// belongs to an emitted window, because older progress in the log then affects no pane. For the entries of withdrawable
// rows see grouping.Shown.

const (
	paneEntry     = 'p'
	segmentEntry  = 's'
	progressEntry = 'w'
	stateKeyBytes = 2 + 1 + 8 + 8 + 4 // with the prefix of dataflow
)

func appendPane(dst []byte, kind byte, of pane) []byte {
	return entry.AppendTime(entry.AppendTime(append(dst, kind), of.first), of.last)
}

// Snapshot implements dataflow.Stateful.
func (a *Aggregate) Snapshot(w *dataflow.StateWriter) {
	a.gatherAll()
	for _, of := range a.dropped {
		w.Delete(0, appendPane(nil, segmentEntry, of))
	}
	for _, s := range a.changed {
		a.writeChanges(w, s)
	}
	a.Shown.Snapshot(w)
	if a.progress.changed {
		a.progress.write(w)
	}
	for _, s := range a.changed {
		s.changed = false
		for _, p := range s.bySource {
			if p != nil {
				p.ForgetChanges()
				a.roomy.note(p)
			}
		}
	}
	a.roomy.trim()
	clear(a.changed)
	a.changed, a.dropped = a.changed[:0], a.dropped[:0]
	for _, s := range a.shares {
		s.written = 0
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

// writeChanges writes the changed groups of a segment, and nothing if the segment was dropped.
func (a *Aggregate) writeChanges(w *dataflow.StateWriter, from *segment) {
	if from.bySource == nil {
		return
	}
	from.persisted = true
	for source, p := range from.bySource {
		if p == nil {
			continue
		}
		for _, slot := range p.Changed.List() {
			if a.beginEntry(from, source, slot) {
				a.PutGroup(w, p.Groups, slot)
			}
		}
	}
}

// beginEntry prepares a.Key and a.Value for a group. It returns false if the group has been emitted for the last time.
func (a *Aggregate) beginEntry(of *segment, source int, slot uint32) (live bool) {
	key := of.bySource[source].Key(slot)
	if of.last == a.progress.end && !a.progress.holds(key) {
		return false
	}
	a.Key = appendPane(a.Key[:0], paneEntry, of.pane)
	a.Key = binary.BigEndian.AppendUint32(a.Key, uint32(source))
	a.Key = append(a.Key, key...)
	a.Value = a.Value[:0]
	return true
}

// rewrite is the progress of a pass over the entries.
type rewrite struct {
	running bool
	of      *segment // the segment that the following fields are about
	source  int
	slot    uint32
	end     uint32 // number of slots when the pass came to the source, so later ones have been written; 0 before
	values  aggregates.Position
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
	}
	for ; at.source < len(of.bySource); at.source, at.slot, at.end = at.source+1, 0, 0 {
		p := of.bySource[at.source]
		if p != nil && at.end == 0 {
			at.end = uint32(p.Len())
		}
		for ; at.slot < at.end; at.slot, at.values = at.slot+1, (aggregates.Position{}) {
			if !w.More() || a.beginEntry(of, at.source, at.slot) && !a.RewriteGroup(w, p.Groups, at.slot, &at.values) {
				return false
			}
		}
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
	case e.Key[0] == paneEntry && len(rest) >= 4 && !e.Deleted:
		return a.restorePane(of, int(binary.BigEndian.Uint32(rest)), rest[4:], e.Value)
	case e.Key[0] == grouping.ValueEntry && len(rest) >= 4 && !e.Deleted:
		return a.restoreValue(of, int(binary.BigEndian.Uint32(rest)), rest[4:], e.Value)
	}
	return entry.ErrDamaged
}

// restoreValue applies an entry that belongs to a pane entry before it.
func (a *Aggregate) restoreValue(of pane, source int, key, value []byte) error {
	key, name, ok := a.CutGroupKey(key)
	if !ok || source >= len(a.shares) || a.shares[source].panes[of] == nil {
		return entry.ErrDamaged
	}
	s := a.shares[source]
	p := a.use(s, of)
	slot, found := p.Lookup(codecs.KeyHash(key), key)
	if !found {
		return entry.ErrDamaged
	}
	err := a.List.RestoreValue(name, value, p.Groups, slot)
	a.settle(s)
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
	if source >= len(a.shares) || !a.IsGroupKey(key) {
		return entry.ErrDamaged
	}
	s := a.shares[source]
	p := a.use(s, of)
	a.gather(source)
	a.segments[of].persisted = true
	slot := p.Find(codecs.KeyHash(key), key)
	if err := a.List.Restore(value, p.Groups, slot); err != nil {
		return err
	}
	a.settle(s)
	if a.Changes {
		s.markDirty(p, slot)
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

// segmentBytes is the approximate memory of a segment without its panes, including its entries in the map and in the
// heap.
const segmentBytes = 192

// StateBytes implements dataflow.Stateful.
func (a *Aggregate) StateBytes() int64 {
	total, segments := a.Shown.Bytes(), len(a.segments)
	for i, s := range a.shares {
		total += s.bytes
		for _, p := range s.fresh { // gather will make the missing segments
			has := func(other *share) bool { return other.panes[p.pane] != nil }
			if a.segments[p.pane] == nil && !slices.ContainsFunc(a.shares[:i], has) {
				segments++
			}
		}
	}
	return total + int64(segments*(segmentBytes+8*len(a.shares)))
}

// ChangedBytes implements dataflow.Stateful.
func (a *Aggregate) ChangedBytes() int64 {
	total := a.Shown.ChangedBytes()
	for _, s := range a.shares {
		total += s.written
	}
	return total
}
