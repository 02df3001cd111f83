package sessions

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// Limits of the keys that are read back for one list of sessions.
const (
	readBackKeys  = 8 << 10
	readBackBytes = 1 << 20 // of their entries, about
)

// readBack moves the sessions of a key to memory, if they are on disk. Different owners may call it at the same time.
func (a *Aggregate) readBack(o *owner, key []byte) {
	value, found := a.disk.keys.Get(key)
	if !found {
		return
	}
	a.disk.keys.Delete(key)
	in := entry.Reader{Src: value}
	in.Take(8)
	further := in.Uvarint()
	if further > 0 {
		in.Src = a.disk.takePieces(key, bytes.Clone(in.Src), further)
	}
	encoded, pinned := int64(len(in.Src)), int64(0)
	for len(in.Src) > 0 || in.Bad {
		size, err := a.readSession(o, key, &in)
		if err != nil {
			keyed.Fail(err)
		}
		pinned += size
	}
	if further > 0 {
		o.largest = max(o.largest, min(encoded, pinned))
	}
	o.counted = false
}

// takePieces removes the further pieces of a key, and appends them.
func (d *disk) takePieces(key, dst []byte, further uint64) []byte {
	for n := range further {
		member := binary.BigEndian.AppendUint32(nil, uint32(n+1))
		piece, found := d.pieces.Get(key, member)
		if !found {
			keyed.Fail(entry.ErrDamaged)
		}
		d.pieces.Delete(key, member)
		dst = append(headroom.Grow(dst, len(piece)), piece...)
	}
	return dst
}

// readSession adds a partial session that has been on disk to memory. It returns its size without the values that can
// spill.
func (a *Aggregate) readSession(o *owner, key []byte, in *entry.Reader) (pinned int64, err error) {
	source, start, length := in.Uvarint(), in.Take(8), in.Uvarint()
	if in.Bad || source >= uint64(a.sources) {
		return 0, entry.ErrDamaged
	}
	s, first := o.store(int(source)), entry.ReadTime(start)
	before := s.bytes()
	slot, ok := s.place(key, first, first, first+dataflow.Time(length))
	if !ok {
		return 0, entry.ErrDamaged
	}
	if err := o.scratch.ReadWhole(in, s.cells, slot); err != nil {
		return 0, err
	}
	s.touch(slot)
	if a.Changes && a.disk.emitted != a.disk.output { // the walk over the stale keys will not find it
		s.cells.Dirty.Add(slot)
	}
	return s.bytes() - before - a.disk.values.Spillable(s.cells.Partial(slot, 0)), nil
}

// readBackAll reads back the keys of the selected rows that a store lacks, except those that are not in the routes.
func (a *Aggregate) readBackAll(o *owner, s *store, b *dataflow.Batch, r *dataflow.Routes) {
	o.lacking = o.lacking[:0]
	for _, row := range b.Selected {
		if key := r.Key(row); len(key) > 0 {
			if _, found := s.find(r.Hashes[row], key); !found {
				o.lacking = append(o.lacking, key)
			}
		}
	}
	a.disk.keys.Part(int(o.number)).Fetch(slices.Values(o.lacking))
	for _, key := range o.lacking {
		a.readBack(o, key)
	}
	clear(o.lacking)
}

// timerOnDisk is a timer of disk.timers.
type timerOnDisk struct {
	t   dataflow.Time
	key []byte
}

// firstTimer returns the first timer on disk.
func (d *disk) firstTimer() (first timerOnDisk, found bool) {
	record, _, found := d.timers.First()
	if !found {
		return timerOnDisk{t: dataflow.MaxTime}, false
	}
	if len(record) < 8 {
		keyed.Fail(entry.ErrDamaged)
	}
	return timerOnDisk{entry.ReadTime(record), record[8:]}, true
}

func (d *disk) hasTimers() bool { return len(d.starts) > 0 }

// readBackDue reads back the keys of the next timers up to w. If more of these timers are left, it returns the first.
// Otherwise next has the time w. Either way, memory then has all sessions that end before next.
func (a *Aggregate) readBackDue(w dataflow.Time) (next timerOnDisk, more bool) {
	d := &a.disk
	if !d.hasTimers() {
		return timerOnDisk{t: w}, false
	}
	var due []timerOnDisk
	next, more = d.firstTimer()
	for most := a.keysPerList(); more && next.t <= w && len(due) < most; next, more = d.firstTimer() {
		due = append(due, next)
		d.timers.Take()
	}
	if len(due) > 0 {
		a.readBackAt(due)
		d.timers.Release()
	}
	d.changed = d.starts.expire(next.t) || d.changed
	if !more || next.t > w {
		return timerOnDisk{t: w}, false
	}
	return next, true
}

// keysPerList returns how many keys to read back at a time.
func (a *Aggregate) keysPerList() int {
	keys := &a.disk.keys
	return int(min(1+readBackBytes*keys.Len()/max(1, keys.Bytes()+a.disk.pieces.Bytes()), readBackKeys))
}

// readBackAt reads back the keys of some timers, unless these are obsolete.
func (a *Aggregate) readBackAt(timers []timerOnDisk) {
	a.disk.keys.Fetch(func(yield func([]byte) bool) {
		for i := 0; i < len(timers) && yield(timers[i].key); i++ {
		}
	})
	for _, x := range timers {
		if value, _ := a.disk.keys.Get(x.key); len(value) >= 8 && entry.ReadTime(value) == x.t {
			a.readBackKey(x.key)
		}
	}
}

// readBackKey is readBack for any owner, which it returns.
func (a *Aggregate) readBackKey(key []byte) (o *owner, hash uint64) {
	hash = codecs.KeyHash(key)
	o = a.owner(dataflow.OwnerOf(hash, len(a.owners)))
	a.readBack(o, key)
	return o, hash
}

// postponeFrom shortens the list of closing sessions to those before a timer on disk. The others end at the time of
// that timer, and have to wait for its key. There may be any number of them, so they move to disk instead of being
// listed again and again. That happens when the list has been emitted, because it may have earlier sessions of their
// keys.
func (a *Aggregate) postponeFrom(next timerOnDisk) {
	n := sort.Search(len(a.closing), func(i int) bool {
		c := &a.closing[i]
		return c.end > next.t || c.end == next.t && bytes.Compare(c.key, next.key) >= 0
	})
	a.closing, a.disk.postponed = a.closing[:n], a.closing[n:]
}

// spillPostponed moves the keys of the postponed sessions to disk.
func (a *Aggregate) spillPostponed() {
	var moved movedKeys
	for _, c := range a.disk.postponed {
		o := a.owners[c.owner]
		for _, p := range o.partials[c.from:c.to] {
			o.stores[p.Order].slots[p.Slot].leaving = false
		}
		a.moveKey(o, codecs.KeyHash(c.key), c.key, true, &moved)
	}
	a.disk.addTimers(&moved)
	a.disk.postponed = nil
}

// hasChanges reports whether keys on disk have changes that have not been emitted.
func (d *disk) hasChanges() bool {
	_, _, found := d.changes.First()
	return found || d.emitted != d.output
}

// moveChangesToMemory shortens the list of changes if no key is on disk, and reports whether it has. The listed keys
// that still have sessions are marked in memory instead.
func (a *Aggregate) moveChangesToMemory() (some bool) {
	d := &a.disk
	return !d.hasTimers() && !d.lists.IsEmpty() && d.changes.Discard(func(key []byte) bool {
		a.markChanged(key)
		return true
	})
}

// readBackChanges reads some of the keys with such changes back, and marks their sessions as changed.
func (a *Aggregate) readBackChanges() {
	d := &a.disk
	if !d.hasChanges() {
		return
	}
	most := min(a.keysPerList(), grouping.ChunkRows)
	var keys [][]byte
	for key, _, found := d.changes.First(); found && len(keys) < most; key, _, found = d.changes.First() {
		keys = append(keys, key)
		d.changes.Take()
	}
	d.changes.Release()
	if len(keys) == 0 && d.keys.Walk(&d.stale, most, func(e keyed.Entry) { keys = append(keys, e.Key) }) {
		d.emitted, d.changed = d.output, true
	}
	d.keys.Fetch(slices.Values(keys))
	for _, key := range keys {
		a.markChanged(key)
	}
}

// markChanged makes OnChanges emit all sessions of a key.
func (a *Aggregate) markChanged(key []byte) {
	if !a.hasKeys {
		key = nil // see noKey
	}
	o, hash := a.readBackKey(key)
	o.seek(hash, key)
	for _, c := range o.cursors {
		for c.cells.Dirty.Add(c.at); c.at != c.newest; c.cells.Dirty.Add(c.at) {
			c.at = c.slots[c.at].newer
		}
	}
}
