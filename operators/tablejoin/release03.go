package tablejoin

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// Release 0.3 has these entries in the state log, with numbers big endian:
//
//	row      key    'r' | number u64 | side u8
//	         value  size of the join key uvarint | join key | cells
//	progress key    'p' | 01 | joined u64
//
// Each of several equal rows has an entry. There is a progress only if the first change has been begun. That change
// has been joined to the rows whose numbers are less than joined. Changes and joined rows are as in state.go, but the
// rows of a change are like the value of a row: they have no id.

const rowEntry = 'r'

// Restore implements dataflow.Keyed.
func (j *Join) Restore(e dataflow.StateEntry) error {
	if len(e.Key) < 9 || !e.Deleted && !j.isEntry(e.Key, e.Value) {
		return entry.ErrDamaged
	}
	if j.restored == nil {
		j.restored = map[string][]byte{}
	}
	if e.Deleted {
		delete(j.restored, string(e.Key))
	} else {
		j.restored[string(e.Key)] = append([]byte{}, e.Value...)
	}
	return nil
}

// isEntry reports whether an entry is undamaged.
func (j *Join) isEntry(name, value []byte) bool {
	switch {
	case name[0] == rowEntry && len(name) == 10 && name[9] <= joins.Right:
		return consistsOf(value, 1, len(j.sides[name[9]].cells))
	case name[0] == changeEntry && len(name) == 9:
		c, ok := readChange(value)
		return ok && j.hasRows(&c, 1)
	case name[0] == progressEntry && len(name) == 10:
		return len(value) == 0
	}
	return name[0] == joinedEntry && len(name) == 9 && j.isJoined(value)
}

// openRelease03 makes the join of the entries that have been restored.
func (j *Join) openRelease03() {
	names := slices.Sorted(maps.Keys(j.restored))
	of := func(kind byte) []string { // in the order of their numbers
		from, _ := slices.BinarySearch(names, string(kind))
		to, _ := slices.BinarySearch(names, string(kind+1))
		return names[from:to]
	}
	changes, made := of(changeEntry), of(joinedEntry)
	var joined uint64
	for _, name := range of(progressEntry) {
		j.at.begun, joined = len(changes) > 0, binary.BigEndian.Uint64([]byte(name[2:]))
	}
	for _, name := range changes {
		c, _ := readChange(j.restored[name])
		j.restoreChange(queued{side: c.side, old: j.sides[c.side].withID(c.old), new: j.sides[c.side].withID(c.new)})
	}
	j.beginRows(len(made))
	for _, name := range made {
		j.loadJoined(j.restored[name])
	}
	j.restoreRows(of(rowEntry), joined)
	j.restored = nil
}

// withID converts a row of release 0.3. Its id is known only on a unique side.
func (s *side) withID(data []byte) encoded {
	if data == nil {
		return nil
	}
	var id []byte
	if s.unique {
		id, _ = keyed.Cut(data)
	}
	return append(entry.AppendSized(nil, id), data...)
}

// restoreRows adds the rows to their sides. If the first change has been begun, the partners that it has passed get
// members that sort before all others, and it continues after those. A unique side has only the
// partner that comes next.
func (j *Join) restoreRows(names []string, joined uint64) {
	var c change
	if j.at.begun {
		c = j.queue.changes[0].change()
	}
	for _, name := range names {
		side, number := int(name[9]), binary.BigEndian.Uint64([]byte(name[1:]))
		r := j.sides[side].withID(j.restored[name]).row()
		delete(j.restored, name)
		kind := r.kind()
		if j.at.begun && side != c.side && kind != idMember && bytes.Equal(r.key, c.key) && number < joined {
			kind, j.at.from = passedMember, []byte{countedMember}
			if j.holds(c.side, c.new.cells, r.cells) {
				j.at.matches++
			}
		}
		j.sides[side].add(kind, &r, j.next)
		j.next++
	}
}

// written is what the state log has of a Join.
type written struct {
	numbers  map[rowName]uint64 // of the rows
	next     uint64
	seeds    [2]maphash.Seed
	ordered  uint64 // 1 more than the sequence number of the change whose partners are numbered in its order
	progress []byte // key of the entry; nil if there is none
	name     []byte // buffer
}

// rowName is a hash of 128 bits that stands for one of the rows of an entry.
type rowName [2]uint64

func (w *written) nameOf(side int, key, member []byte, copy uint64) rowName {
	w.name = append(entry.AppendSized(appendNumbers(w.name[:0], uint64(side), copy), key), member...)
	return rowName{maphash.Bytes(w.seeds[0], w.name), maphash.Bytes(w.seeds[1], w.name)}
}

// EndRelease03 is called by dataflow.Graph.EndRelease03.
func (j *Join) EndRelease03() { j.written = nil }

// SnapshotRelease03 implements dataflow.Keyed.
func (j *Join) SnapshotRelease03(w *dataflow.StateWriter) {
	if w.Full || j.written == nil {
		j.written = &written{numbers: map[rowName]uint64{}, seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
	}
	var c change
	if j.at.begun {
		c = j.queue.changes[0].change()
	}
	reorders := j.at.begun && j.written.ordered != j.queue.first+1
	for side := range j.sides {
		for e := range j.sides[side].rows.Changes(w.Full) {
			rows := stored{member: e.Member}
			if !e.Deleted && !(reorders && side != c.side && bytes.Equal(e.Key, c.key)) {
				rows = readStored(e.Member, e.Value)
			}
			j.writeRows(w, side, e.Key, &rows)
		}
	}
	if reorders {
		j.orderPartners(w, &c)
	}
	j.writePending(w)
	j.writeProgress(w, &c)
}

// writeRows brings the rows that the state log has of an entry up to date. Those that remain keep their numbers.
func (j *Join) writeRows(w *dataflow.StateWriter, side int, key []byte, e *stored) {
	log, group := j.written, byte(codecs.KeyHash(key)%dataflow.KeyGroups)
	var cells []byte
	var copies uint64
	if e.copies > 0 {
		if cells, _ = j.sides[side].cellsOf(key, e, &j.arena); cells != nil {
			copies = e.copies
		}
	}
	for copy := copies; ; copy++ {
		name := log.nameOf(side, key, e.member, copy)
		number, found := log.numbers[name]
		if !found {
			break
		}
		w.Delete(group, rowKey(number, side))
		delete(log.numbers, name)
	}
	value := append(entry.AppendSized(nil, key), cells...)
	// The last copies are the new ones. Of the others one is written again, because a row with an id may have changed.
	for copy, found := copies, false; copy > 0 && !found; copy-- {
		name := log.nameOf(side, key, e.member, copy-1)
		var number uint64
		if number, found = log.numbers[name]; !found {
			number = log.next + copy - 1
			log.numbers[name] = number
		}
		w.Put(group, rowKey(number, side), value)
	}
	log.next += copies
}

func rowKey(number uint64, side int) []byte { return append(sequenceKey(rowEntry, number), byte(side)) }

// orderPartners gives the partners of a change that has been begun new numbers, in the order in which it passes them.
func (j *Join) orderPartners(w *dataflow.StateWriter, c *change) {
	others := &j.sides[1-c.side]
	renumber := func(e stored) {
		j.writeRows(w, 1-c.side, c.key, &stored{member: e.member})
		j.writeRows(w, 1-c.side, c.key, &e)
	}
	others.rows.scan(c.key, nil, func(e stored) bool {
		passed := bytes.Compare(e.member, j.at.from) < 0
		if passed {
			renumber(e)
		}
		return passed
	})
	for p, more := (page{next: j.at.from}), true; more; more = p.next != nil {
		others.read(&p, c.key, p.next, j.limits.page)
		for _, e := range p.entries {
			renumber(e)
		}
	}
	j.written.ordered = j.queue.first + 1
}

// writePending writes the changes and the joined rows.
func (j *Join) writePending(w *dataflow.StateWriter) {
	for e := range j.pending.Changes(w.Full) {
		switch {
		case e.Key[0] == progressEntry:
		case e.Deleted:
			w.Delete(0, e.Key)
		case e.Key[0] == joinedEntry:
			w.Put(0, e.Key, e.Value)
		default:
			c, _ := readChange(e.Value)
			value := []byte{byte(c.side)}
			for _, data := range [...][]byte{c.old, c.new} {
				if data != nil {
					_, data = keyed.Cut(data)
				}
				value = entry.AppendSized(value, data)
			}
			w.Put(0, e.Key, value)
		}
	}
}

// writeProgress writes how far the first change has been joined.
func (j *Join) writeProgress(w *dataflow.StateWriter, c *change) {
	log := j.written
	var progress []byte
	if j.at.begun {
		joined := log.next
		if e := j.partner(c); e != nil {
			joined = log.numbers[log.nameOf(1-c.side, c.key, e.member, j.at.copy)]
		}
		progress = binary.BigEndian.AppendUint64([]byte{progressEntry, 1}, joined)
	}
	if bytes.Equal(progress, log.progress) {
		return
	}
	if log.progress != nil {
		w.Delete(0, log.progress)
	}
	log.progress = progress
	if progress != nil {
		w.Put(0, progress, nil)
	}
}
