package tablejoin

import (
	"encoding/binary"
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/rows"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// The state of a Join, as entries of the state log, numbers big endian:
//
//	row      key    'r' | number u64 | side u8
//	         value  size of the join key uvarint | join key | cells
//	change   key    'c' | sequence number u64
//	         value  side u8 | size uvarint, row before | size uvarint, row after
//	progress key    'p' | rows replaced u8 | joined u64
//	joined   key    'o' | sequence number u64
//	         value  taken back u8 | cells of all columns
//
// A row has the cells of its side, as package entry writes them, and so has each row of a change; size 0 stands for
// none. Changes are those that have not been joined yet. Progress is that of the first one, see Join; it has no
// value. Joined are rows that have been made and not yet emitted. Entries never change: they are written once, and
// deleted when they no longer apply.

const (
	rowEntry      = 'r'
	changeEntry   = 'c'
	progressEntry = 'p'
	joinedEntry   = 'o'
)

// state has what the next snapshot writes, and what has been restored.
type state struct {
	pending map[string]struct{} // keys of the other entries in the state log
	changed int64               // roughly the bytes of rows in the next snapshot
	bytes   int64               // memory of the join

	restored map[string][]byte // entries by key, see settle; nil = none
}

// Approximate memory, and bytes in the state log, besides the data of rows.
const (
	rowBytes    = rows.Overhead + rows.IndexOverhead + 24
	changeBytes = 64
	entryBytes  = 24
)

func newState() state { return state{pending: map[string]struct{}{}} }

// add adds a row to its side.
func (j *Join) add(side int, data []byte, number uint64) {
	s := &j.sides[side]
	row := s.add(data, number)
	s.links[row].unsaved = true
	s.unsaved = append(s.unsaved, row)
	j.state.bytes += int64(len(data) + rowBytes)
	j.state.changed += int64(len(data) + entryBytes)
}

// remove removes a row from its side.
func (j *Join) remove(side int, data []byte) {
	s := &j.sides[side]
	removed, found := s.remove(data)
	if !found {
		return
	}
	j.state.bytes -= int64(len(data) + rowBytes)
	if removed.unsaved {
		j.state.changed -= int64(len(data) + entryBytes)
		return
	}
	s.gone = append(s.gone, gone{removed.number, groupOf(data)})
	j.state.changed += entryBytes
}

// StateBytes implements dataflow.Stateful.
func (j *Join) StateBytes() int64 {
	j.settle()
	return j.state.bytes
}

// ChangedBytes implements dataflow.Stateful.
func (j *Join) ChangedBytes() int64 { return j.state.changed }

// Snapshot implements dataflow.Stateful.
func (j *Join) Snapshot(w *dataflow.StateWriter) {
	j.settle()
	s := &j.state
	if w.Full {
		clear(s.pending)
	}
	for side := range j.sides {
		j.sides[side].snapshot(w, byte(side))
	}
	s.changed = 0
	kept := map[string]struct{}{}
	j.eachPending(func(name []byte, value func() []byte) {
		kept[string(name)] = struct{}{}
		if _, written := s.pending[string(name)]; !written {
			w.Put(0, name, value())
		}
	})
	for name := range s.pending {
		if _, is := kept[name]; !is {
			w.Delete(0, []byte(name))
		}
	}
	s.pending = kept
}

// snapshot writes the rows that the state log does not have, or all.
func (s *side) snapshot(w *dataflow.StateWriter, side byte) {
	write := func(row uint32) {
		data := s.Get(row)
		w.Put(groupOf(data), rowName(side, s.links[row].number), data)
		s.links[row].unsaved = false
	}
	if w.Full {
		for row := range uint32(s.Len()) {
			if s.Has(row) {
				write(row)
			}
		}
	} else {
		for _, row := range s.unsaved {
			if s.links[row].unsaved {
				write(row)
			}
		}
		for _, g := range s.gone {
			w.Delete(g.group, rowName(side, g.number))
		}
	}
	s.unsaved, s.gone = s.unsaved[:0], s.gone[:0]
}

func groupOf(data []byte) byte { return byte(codecs.KeyHash(joinKey(data)) % dataflow.KeyGroups) }

func rowName(side byte, number uint64) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{rowEntry}, number), side)
}

// eachPending calls put for the entries that are no rows.
func (j *Join) eachPending(put func(name []byte, value func() []byte)) {
	for i, c := range j.changes {
		put(binary.BigEndian.AppendUint64([]byte{changeEntry}, j.first+uint64(i)), func() []byte {
			value := []byte{byte(c.side)}
			for _, row := range [2][]byte{c.old, c.new} {
				value = append(binary.AppendUvarint(value, uint64(len(row))), row...)
			}
			return value
		})
	}
	if j.begun {
		put(binary.BigEndian.AppendUint64([]byte{progressEntry, 1}, j.joined), func() []byte { return nil })
	}
	for i, row := range j.made[j.sent:] {
		put(binary.BigEndian.AppendUint64([]byte{joinedEntry}, j.sentAs+uint64(j.sent+i)), func() []byte {
			value := []byte{0}
			if j.out.TakenBack[row] {
				value[0] = 1
			}
			for c := range j.Columns {
				value = entry.AppendValue(value, j.out.Columns.Cols[c].Value(int(row)))
			}
			return value
		})
	}
}

// Restore implements dataflow.Stateful.
func (j *Join) Restore(e dataflow.StateEntry) error {
	if len(e.Key) < 9 || !e.Deleted && !j.isEntry(e.Key, e.Value) {
		return entry.ErrDamaged
	}
	if j.state.restored == nil {
		j.state.restored = map[string][]byte{}
	}
	if e.Deleted {
		delete(j.state.restored, string(e.Key))
	} else {
		j.state.restored[string(e.Key)] = append([]byte{}, e.Value...)
	}
	return nil
}

// isEntry reports whether an entry is undamaged.
func (j *Join) isEntry(name, value []byte) bool {
	r := entry.Reader{Src: value}
	switch {
	case name[0] == rowEntry && len(name) == 10 && name[9] <= joins.Right:
		return j.isRow(int(name[9]), value)
	case name[0] == changeEntry && len(name) == 9:
		side := int(r.Byte())
		old, next := r.Take(int(r.Uvarint())), r.Take(int(r.Uvarint()))
		return !r.Bad && len(r.Src) == 0 && side <= joins.Right && len(old)+len(next) > 0 &&
			(len(old) == 0 || j.isRow(side, old)) && (len(next) == 0 || j.isRow(side, next))
	case name[0] == progressEntry && len(name) == 10:
		return len(value) == 0
	case name[0] == joinedEntry && len(name) == 9:
		return r.Byte() <= 1 && isCells(r, len(j.Columns))
	}
	return false
}

func (j *Join) isRow(side int, data []byte) bool {
	r := entry.Reader{Src: data}
	r.Take(int(r.Uvarint()))
	return isCells(r, len(j.cells[side]))
}

func isCells(r entry.Reader, n int) bool {
	for range n {
		r.Value()
	}
	return !r.Bad && len(r.Src) == 0
}

// settle makes the join of the entries that have been restored.
func (j *Join) settle() {
	s := &j.state
	if s.restored == nil {
		return
	}
	entries := s.restored
	s.restored = nil
	names := slices.Sorted(maps.Keys(entries)) // so that rows and changes come in the order of their numbers
	made := 0
	for _, name := range names {
		if name[0] == joinedEntry {
			made++
		}
	}
	j.beginRows(made)
	for _, name := range names {
		number, value := binary.BigEndian.Uint64([]byte(name[1:])), entries[name]
		if name[0] != rowEntry {
			s.pending[name] = struct{}{}
		}
		switch name[0] {
		case rowEntry:
			j.sides[name[9]].add(value, number)
			s.bytes += int64(len(value) + rowBytes)
			j.next = number + 1
		case changeEntry:
			if j.changes == nil {
				j.first = number
			}
			r := entry.Reader{Src: value}
			c := change{side: int(r.Byte())}
			for _, row := range []*[]byte{&c.old, &c.new} {
				if data := r.Take(int(r.Uvarint())); len(data) > 0 {
					*row = data
				}
			}
			j.changes = append(j.changes, c)
			s.bytes += int64(len(c.old) + len(c.new) + changeBytes)
		case progressEntry:
			j.begun, j.joined = true, binary.BigEndian.Uint64([]byte(name[2:]))
		case joinedEntry:
			j.restoreJoined(number, value)
		}
	}
	j.out.Columns.Rows = j.out.Rows
	if !j.begun || len(j.changes) == 0 {
		return
	}
	c := &j.changes[0]
	others := &j.sides[1-c.side]
	first := others.first(c.key())
	for j.partner = first; j.partner != rows.None && others.links[j.partner].number < j.joined; {
		j.partner = others.after(j.partner, first)
	}
}

// restoreJoined adds a row that has not been emitted to the batch.
func (j *Join) restoreJoined(number uint64, value []byte) {
	o := &j.out
	if o.Rows == 0 {
		j.sentAs = number
	}
	for c, in := 0, (entry.Reader{Src: value[1:]}); c < len(j.Columns); c++ {
		o.Columns.Cols[c].Set(o.Rows, in.Value())
	}
	j.made = append(j.made, int32(o.Rows))
	o.Rows++
	o.TakenBack, o.Times = append(o.TakenBack, value[0] == 1), append(o.Times, 0)
}
