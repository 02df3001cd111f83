package sessions

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/aggregates"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// When memory is short, the sessions of all keys move to the keyed store. A key is read back before it gets a row, and
// when its first session may have ended, see readback.go. So only sessions in memory are ever changed or emitted.
//
// Invariants:
//
//  1. The sessions of a key are either all in memory or all on disk.
//  2. A key on disk has a timer at the end of its first session. It may also have obsolete timers from earlier spills.
//  3. A key that has moved to disk with changes that have not been emitted is in the list of changes. Reading it back
//     does not mark its sessions as changed, except after an edit. That happens when it leaves the list.
//
// The spaces are:
//
//	keys    key      the group key
//	        value    the time of its timer, i64 ^ 1<<63; the number of further pieces, a uvarint; the first piece
//	pieces  key      the group key
//	        member   the number of the piece, u32 BE, from 1
//	        value    the piece
//	lists   see package blocks; the values of the records are empty
//	        't'      the timers: the time, i64 ^ 1<<63, and the group key
//	        'c'      the changes: the group key, or noKey
//	marks   see grouping.Shown.Spill
//	values  see aggregates.SpilledValues; they are not read back
//
// The pieces of a key together have, for each partial session: its source, a uvarint; its first event time,
// i64 ^ 1<<63; the distance to its last one, a uvarint; and see grouping.Encoder.AppendWhole.

// pieceBytes is the size at which the sessions of a key are cut, so that entries stay small.
const pieceBytes = 64 << 10

// noKey stands for the empty key in the list of changes, whose records must have a key.
const noKey = "-"

// disk has the state of an Aggregate that has spilled.
type disk struct {
	keys   keyed.Map
	pieces *keyed.Multimap
	lists  blocks.Lists
	marks  keyed.Map
	values *aggregates.SpilledValues

	timers, changes *blocks.Queue
	postponed       []closedSession // see postponeFrom

	// These are in the state log.
	starts  spilledStarts
	emitted uint64 // Config.Output with which the rows of the sessions on disk have been emitted
	changed bool   // since the last snapshot

	output uint64     // Config.Output
	stale  keyed.Walk // visits the keys while emitted differs from output
}

func (d *disk) init(output uint64) {
	d.pieces, d.lists, d.emitted, d.output = keyed.NewMultimap(), blocks.NewLists(), output, output
	d.timers, d.changes = d.lists.Queue([]byte{'t'}), d.lists.Queue([]byte{'c'})
}

func (d *disk) divide(owners int) {
	d.keys.Divide(owners)
	d.pieces.Divide(owners)
}

func (d *disk) write(w *dataflow.StateWriter) {
	value := binary.BigEndian.AppendUint64(nil, d.emitted)
	for _, x := range d.starts {
		value = entry.AppendTime(entry.AppendTime(value, x.start), x.until)
	}
	w.Put(0, []byte{spilledEntry}, value)
	d.changed = false
}

func (d *disk) restore(value []byte) error {
	if len(value)%16 != 8 {
		return entry.ErrDamaged
	}
	d.emitted, d.starts = binary.BigEndian.Uint64(value), nil
	if d.changed = d.emitted != d.output; d.changed {
		d.emitted = grouping.MixedOutput
	}
	for rest := value[8:]; len(rest) > 0; rest = rest[16:] {
		d.starts = append(d.starts, spilledStart{entry.ReadTime(rest), entry.ReadTime(rest[8:])})
	}
	return nil
}

// SpillSpaces implements dataflow.Spiller. Without keys, only the values of aggregates are worth spilling.
func (a *Aggregate) SpillSpaces() []*keyed.Space {
	if !a.hasKeys && !a.disk.values.Applies() {
		return nil
	}
	d := &a.disk
	return []*keyed.Space{&d.keys.Space, &d.pieces.Space, d.lists.Space(), &d.marks.Space, d.values.Space()}
}

// SpilledValues returns the values that large sessions have on disk.
func (a *Aggregate) SpilledValues() *aggregates.SpilledValues { return a.disk.values }

// Spillable implements dataflow.Spiller. The largest key that has been read back since the last spill would be read
// back again at once, so it counts as state that has to stay in memory.
func (a *Aggregate) Spillable() (bytes int64, ready bool) {
	var largest int64
	for _, o := range a.owners {
		if o != nil {
			largest = max(largest, o.largest)
		}
	}
	return max(0, a.StateBytes()-largest), len(a.closing) == 0
}

// Spill implements dataflow.Spiller.
func (a *Aggregate) Spill() {
	a.spillValues()
	var moved movedKeys
	for _, o := range a.owners {
		if o == nil {
			continue
		}
		for _, s := range o.used {
			for slot := range uint32(len(s.slots)) {
				if s.slots[slot].live {
					a.moveKey(o, s.cells.Hash(slot), s.groupKey(slot), false, &moved)
				}
			}
		}
		for _, s := range o.used {
			s.reset()
		}
		o.largest = 0
	}
	a.disk.addTimers(&moved)
	a.Shown.Spill(&a.disk.marks)
}

// spillValues moves the values of large sessions to disk. A key is read back with all of its sessions, so the more it
// has, the less each of them may keep.
func (a *Aggregate) spillValues() {
	values, bytes := a.disk.values, a.StateBytes()
	if !values.Applies() {
		return
	}
	var scope []byte
	var ring []uint32
	for s := range a.stores {
		for newest := range uint32(len(s.slots)) {
			if x := &s.slots[newest]; !x.live || !s.isNewest(x) {
				continue
			}
			ring = append(ring[:0], newest)
			for slot := s.slots[newest].older; slot != newest; slot = s.slots[slot].older {
				ring = append(ring, slot)
			}
			limit := values.BagLimit(bytes, int64(a.sources*min(len(ring), maxSharingSessions)))
			for _, slot := range ring {
				scope = entry.AppendTime(binary.BigEndian.AppendUint32(scope[:0], s.source), s.slots[slot].first)
				values.Spill(s.cells.Partial(slot, 0), limit, scope, s.groupKey(slot), dataflow.MaxTime)
			}
		}
	}
}

// maxSharingSessions keeps spillValues from making a set on disk for each of very many tiny sessions.
const maxSharingSessions = 1024

// movedKeys collects the keys that move to disk together.
type movedKeys struct {
	list   []movedKey
	text   []byte // has the keys
	oldest dataflow.Time
	value  []byte // buffer
}

type movedKey struct {
	timer    dataflow.Time
	prefix   uint64 // see grouping.KeyPrefix
	from, to int    // in movedKeys.text
	dirty    bool
}

func (m *movedKeys) key(k *movedKey) []byte { return m.text[k.from:k.to] }

// moveKey moves the sessions of a key to disk. deletes says that their entries in the state log have to be deleted.
func (a *Aggregate) moveKey(o *owner, hash uint64, key []byte, deletes bool, moved *movedKeys) {
	o.seek(hash, key)
	k := movedKey{prefix: grouping.KeyPrefix(key), from: len(moved.text), to: len(moved.text) + len(key)}
	moved.text, moved.value = append(headroom.Grow(moved.text, len(key)), key...), moved.value[:0]
	first := len(o.partials)
	for c, found := o.nextSession(); found; c, found = o.nextSession() {
		if int(c.from) == first {
			k.timer = c.end
			if len(moved.list) == 0 || c.start < moved.oldest {
				moved.oldest = c.start
			}
		}
	}
	for _, p := range o.partials[first:] {
		s := o.stores[p.Order]
		x := &s.slots[p.Slot]
		moved.value = entry.AppendTime(binary.AppendUvarint(moved.value, uint64(s.source)), x.first)
		moved.value = o.scratch.AppendWhole(binary.AppendUvarint(moved.value, uint64(x.last-x.first)), s.cells, p.Slot)
		k.dirty = k.dirty || s.cells.Dirty.Has(p.Slot)
		if deletes {
			s.dropEntry(p.Slot)
		}
		s.release(p.Slot)
	}
	o.discard(closedSession{from: int32(first)})
	o.counted = false
	a.disk.put(&o.scratch.Encoder, moved.key(&k), k.timer, moved.value)
	moved.list = append(moved.list, k)
}

// put stores the sessions of a key that the disk does not have.
func (d *disk) put(e *grouping.Encoder, key []byte, timer dataflow.Time, sessions []byte) {
	further := (len(sessions) - 1) / pieceBytes
	e.Value = binary.AppendUvarint(entry.AppendTime(e.Value[:0], timer), uint64(further))
	e.Value = append(e.Value, sessions[:min(len(sessions), pieceBytes)]...)
	d.keys.Insert(key, e.Value)
	for n := 1; n <= further; n++ {
		piece := sessions[n*pieceBytes : min(len(sessions), (n+1)*pieceBytes)]
		d.pieces.Insert(key, binary.BigEndian.AppendUint32(nil, uint32(n)), piece)
	}
}

// addTimers adds the timers and the changes of keys that have moved.
func (d *disk) addTimers(m *movedKeys) {
	if len(m.list) == 0 {
		return
	}
	byKey := func(x, y movedKey) int {
		if x.prefix != y.prefix {
			return cmp.Compare(x.prefix, y.prefix)
		}
		return bytes.Compare(m.key(&x), m.key(&y))
	}
	slices.SortFunc(m.list, func(x, y movedKey) int {
		if x.timer != y.timer {
			return cmp.Compare(x.timer, y.timer)
		}
		return byKey(x, y)
	})
	for i := range m.list {
		m.value = append(entry.AppendTime(m.value[:0], m.list[i].timer), m.key(&m.list[i])...)
		d.timers.Add(m.value, nil)
	}
	d.timers.EndRun()
	if len(d.starts) == 0 {
		d.emitted = d.output // no other key is on disk
	}
	d.starts.add(spilledStart{m.oldest, m.list[len(m.list)-1].timer})
	d.changed = true

	dirty := slices.DeleteFunc(m.list, func(k movedKey) bool { return !k.dirty })
	slices.SortFunc(dirty, byKey)
	for i := range dirty {
		key := m.key(&dirty[i])
		if len(key) == 0 {
			key = []byte(noKey)
		}
		d.changes.Add(key, nil)
	}
	d.changes.EndRun()
}
