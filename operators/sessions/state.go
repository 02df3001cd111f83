package sessions

import (
	"encoding/binary"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// The state of a Aggregate, as entries of the state log, big endian:
//
//	session   key    +-----+--------+-------------+-----------+
//	                 | 's' | source | born        | group key |
//	                 | u8  | u32    | i64 ^ 1<<63 |           |
//	                 +-----+--------+-------------+-----------+
//	          value  +-------------+-------------+--------------+
//	                 | first       | last        | accumulators |
//	                 | i64 ^ 1<<63 | i64 ^ 1<<63 |              |
//	                 +-------------+-------------+--------------+
//	value     key    as that of the session, with 'b' in place of 's', and a name after the group key
//	          value  see aggregates.List.Values
//	spilled   key    'd'
//	          value  Config.Output, u64, and the start and until of each spilledStart, i64 ^ 1<<63; see spill.go
//	progress  key    +-----+
//	                 | 'w' |
//	                 +-----+
//	          value  +-------------+-----------+
//	                 | end         | group key |
//	                 | i64 ^ 1<<63 |           |
//	                 +-------------+-----------+
//
// A session entry is a partial session. It is named by the event time of a row that began it or a part of it, and
// deleted if it was joined to another one. Sessions that have been emitted are not deleted: the progress
// entry says that all sessions before it in the log, up to its end and key, have been emitted. So in a
// snapshot deletions come first, and progress comes last. For marks see grouping.Shown.
//
// Which partial sessions the progress covers depends on those of other partitions, and a log that begins with a rewrite
// lacks some of them at first. So during a rewrite, emitted sessions are deleted, and no progress is written.

const (
	sessionEntry      = 's'
	spilledEntry      = 'd'
	progressEntry     = 'w'
	sessionStateBytes = 2 + 1 + 4 + 8 + 16 // with the prefix of dataflow
)

func (s *store) appendStateKey(dst []byte, slot uint32) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, sessionEntry), s.source)
	return append(entry.AppendTime(dst, s.slots[slot].born), s.groupKey(slot)...)
}

// Snapshot implements dataflow.Stateful.
func (a *Aggregate) Snapshot(w *dataflow.StateWriter) {
	entries := 0
	for s := range a.stores {
		entries += len(s.dropped) + len(s.cells.Changed.List())
	}
	if entries > 0 {
		w.Parts(a.Workers(), len(a.owners), entries, func(owner int, w *dataflow.StateWriter) {
			if o := a.owners[owner]; o != nil {
				o.snapshot(w)
			}
		})
	}
	a.Shown.Snapshot(w)
	if a.disk.changed {
		a.disk.write(w)
	}
	if p := &a.progress; p.changed && !a.rewriting {
		w.Put(0, []byte{progressEntry}, append(entry.AppendTime(nil, p.end), p.key...))
	}
	a.progress.changed = false
}

func (o *owner) snapshot(w *dataflow.StateWriter) {
	for _, s := range o.used {
		for _, d := range s.dropped {
			w.Delete(d.group, d.key)
		}
		clear(s.dropped)
		s.dropped = s.dropped[:0]
		for _, slot := range s.cells.Changed.List() {
			if s.beginEntry(&o.scratch.Encoder, slot) {
				o.scratch.PutGroup(w, s.cells, slot)
			}
		}
		s.cells.ForgetChanges()
		s.written = 0
	}
	o.sum.written = 0
}

// beginEntry prepares e.Key and e.Value for the session in a slot. It returns false if the slot is not used.
func (s *store) beginEntry(e *grouping.Encoder, slot uint32) (live bool) {
	x := &s.slots[slot]
	if !x.live {
		return false
	}
	x.persisted = true
	e.Key = s.appendStateKey(e.Key[:0], slot)
	e.Value = entry.AppendTime(entry.AppendTime(e.Value[:0], x.first), x.last)
	return true
}

// rewrite has the slots of a store that a pass over the entries has yet to visit.
type rewrite struct {
	slot, end uint32
	values    aggregates.Position // in slot
}

// renumber is called before the unused slots are removed.
func (r *rewrite) renumber(slots []session) {
	used := func(end uint32) (n uint32) {
		for i := range slots[:end] {
			if slots[i].live {
				n++
			}
		}
		return n
	}
	r.slot, r.end = used(r.slot), used(r.end)
}

// BeginRewrite implements dataflow.Stateful.
func (a *Aggregate) BeginRewrite() {
	a.rewriting = true
	for s := range a.stores {
		s.rewrite = rewrite{end: uint32(len(s.slots))}
	}
	a.Shown.BeginRewrite()
}

// Rewrite implements dataflow.Stateful.
func (a *Aggregate) Rewrite(w *dataflow.StateWriter) (done bool) {
	for s := range a.stores {
		for at := &s.rewrite; at.slot < at.end; at.slot, at.values = at.slot+1, (aggregates.Position{}) {
			if !w.More() || s.beginEntry(&a.Encoder, at.slot) && !a.RewriteGroup(w, s.cells, at.slot, &at.values) {
				return false
			}
		}
		s.rewrite = rewrite{}
	}
	if a.rewriting && len(a.disk.starts) > 0 {
		a.disk.write(w)
	}
	a.rewriting = false
	return a.Shown.Rewrite(w)
}

// Restore implements dataflow.Stateful.
func (a *Aggregate) Restore(e dataflow.StateEntry) error {
	if len(e.Key) == 1 && e.Key[0] == progressEntry && !e.Deleted {
		return a.restoreProgress(e.Value)
	}
	if len(e.Key) == 1 && e.Key[0] == spilledEntry && !e.Deleted {
		return a.disk.restore(e.Value)
	}
	if len(e.Key) > 0 && e.Key[0] == grouping.ShownEntry {
		return a.RestoreShown(e)
	}
	if len(e.Key) < 13 || e.Key[0] != sessionEntry && e.Key[0] != grouping.ValueEntry {
		return entry.ErrDamaged
	}
	source, born := binary.BigEndian.Uint32(e.Key[1:]), entry.ReadTime(e.Key[5:])
	key, name, ok := a.CutGroupKey(e.Key[13:])
	if !ok || uint64(source) >= uint64(a.sources) || !entry.IsTime(born) || len(name) > 0 && e.Key[0] == sessionEntry {
		return entry.ErrDamaged
	}
	o := a.owner(dataflow.OwnerOf(codecs.KeyHash(key), len(a.owners)))
	s := o.store(int(source))
	o.counted = false
	if e.Key[0] == grouping.ValueEntry {
		slot, found := s.bornAt(key, born)
		if !found || e.Deleted {
			return entry.ErrDamaged
		}
		return a.List.RestoreValue(name, e.Value, s.cells, slot)
	}
	if e.Deleted {
		if slot, found := s.bornAt(key, born); found {
			s.release(slot)
			s.reset()
		}
		return nil
	}
	if len(e.Value) < 16 {
		return entry.ErrDamaged
	}
	first, last := entry.ReadTime(e.Value), entry.ReadTime(e.Value[8:])
	if first > born || born > last || !entry.IsTime(first) || !entry.IsTime(last) {
		return entry.ErrDamaged
	}
	return s.restore(key, born, first, last, e.Value[16:], a.Changes)
}

// bornAt finds a session by the event time of its first row.
func (s *store) bornAt(key []byte, born dataflow.Time) (slot uint32, found bool) {
	newest, found := s.find(codecs.KeyHash(key), key)
	if !found || born < s.slots[s.slots[newest].newer].first {
		return 0, false
	}
	slot = s.before(newest, born+1)
	return slot, s.slots[slot].born == born
}

// place finds or adds a session that has been stored, and sets its times. ok is false if it overlaps another one.
func (s *store) place(key []byte, born, first, last dataflow.Time) (slot uint32, ok bool) {
	slot, found := s.bornAt(key, born)
	if !found {
		before := s.len()
		slot = s.take(codecs.KeyHash(key), key, born)
		if s.len() != before+1 {
			return 0, false // the row would belong to an existing session
		}
	}
	x := &s.slots[slot]
	x.first, x.last = first, last
	s.starts.lower(slot, first)
	gap := dataflow.Time(s.gap)
	newer, older := &s.slots[x.newer], &s.slots[x.older]
	if newer.born > born && newer.first < last+gap || older.born < born && first < older.last+gap {
		return 0, false
	}
	if x.due == dataflow.MinTime || x.due > s.end(slot) { // an earlier timer is set again when it fires
		s.arm(slot)
	}
	return slot, true
}

// restore sets a session from its entry.
func (s *store) restore(key []byte, born, first, last dataflow.Time, words []byte, changes bool) error {
	slot, ok := s.place(key, born, first, last)
	if !ok {
		return entry.ErrDamaged
	}
	s.slots[slot].persisted = true
	if err := s.list.Restore(words, s.cells, slot); err != nil {
		return err
	}
	if changes {
		s.cells.Dirty.Add(slot)
	}
	s.settle()
	return nil
}

// restoreProgress drops the sessions that have been emitted.
func (a *Aggregate) restoreProgress(value []byte) error {
	if len(value) < 8 || !a.IsGroupKey(value[8:]) {
		return entry.ErrDamaged
	}
	p := &a.progress
	p.end, p.key = entry.ReadTime(value), append(p.key[:0], value[8:]...)
	for _, o := range a.owners {
		if o != nil {
			o.dropEmitted(p)
		}
	}
	return nil
}

func (o *owner) dropEmitted(p *sessionProgress) {
	o.collect(p.end)
	for _, c := range o.closing {
		if p.covers(c.end, c.key) {
			o.forget(&c, false)
			continue
		}
		for _, part := range o.partials[c.from:c.to] {
			s := o.stores[part.Order]
			s.slots[part.Slot].leaving = false
			s.arm(part.Slot)
		}
	}
	o.tidy()
}
