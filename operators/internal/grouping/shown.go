package grouping

import (
	"cmp"
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Shown records which groups and windows have a row in the results that may still be replaced or
// withdrawn. It exists only for queries whose rows may be withdrawn. It is stored in the same epoch
// as the rows, so that no withdrawal is lost. Its entries in the state log:
//
//	mark   key    +-----+-------------+-----------+
//	              | 'v' | start       | group key |
//	              | u8  | i64 ^ 1<<63 |           |
//	              +-----+-------------+-----------+
//	       value  +-------+
//	              | there |
//	              | u8    |
//	              +-------+
//
// start is that of the window, 0 for running groups. there is 1 if the group has a row, and 0 if it is known to have
// none. A group without an entry has no row, unless unknown is set.
type Shown struct {
	groups  map[string][]mark   // by group key, in the order of starts
	unknown bool                // groups without a mark may have rows
	changed map[string]struct{} // keys of entries that differ from the state log
	held    int64               // memory
	written int64               // bytes of the next snapshot

	key []byte
}

type mark struct {
	start dataflow.Time
	there bool
}

const (
	ShownEntry = 'v' // first byte of the key of a mark
	markBytes  = 64  // approximate memory of a mark without its key
)

// NewShown returns an empty Shown. If unknown is true, a group without a mark may have a row in the results.
func NewShown(unknown bool) *Shown {
	return &Shown{groups: map[string][]mark{}, unknown: unknown, changed: map[string]struct{}{}}
}

// may reports whether a group and window may have a row in the results; false for a nil Shown.
func (s *Shown) may(key []byte, start dataflow.Time) bool {
	if s == nil {
		return false
	}
	list := s.groups[string(key)]
	if i, found := s.find(list, start); found {
		return list[i].there
	}
	return s.unknown
}

func (s *Shown) find(list []mark, start dataflow.Time) (i int, found bool) {
	return slices.BinarySearchFunc(list, start, func(m mark, t dataflow.Time) int { return cmp.Compare(m.start, t) })
}

// Within returns the starts, in the range [from, to), of the windows in which a group has a row.
func (s *Shown) Within(key []byte, from, to dataflow.Time) (starts []dataflow.Time) {
	list := s.groups[string(key)]
	for i, _ := s.find(list, from); i < len(list) && list[i].start < to; i++ {
		if list[i].there {
			starts = append(starts, list[i].start)
		}
	}
	return starts
}

// set records whether there is a row.
func (s *Shown) set(key []byte, start dataflow.Time, there bool) {
	if s.may(key, start) == there && !s.unknown {
		return
	}
	if !there && !s.unknown {
		s.Forget(key, start)
		return
	}
	list := s.groups[string(key)]
	i, found := s.find(list, start)
	switch {
	case found && list[i].there == there:
		return
	case found:
		list[i].there = there
	default:
		s.groups[string(key)] = slices.Insert(list, i, mark{start, there})
		s.held += int64(markBytes + len(key))
	}
	s.change(key, start)
}

// Forget removes a mark.
func (s *Shown) Forget(key []byte, start dataflow.Time) {
	list := s.groups[string(key)]
	i, found := s.find(list, start)
	if !found {
		return
	}
	switch {
	case len(list) == 1:
		delete(s.groups, string(key))
	case i == 0: // windows usually close in order
		s.groups[string(key)] = list[1:]
	default:
		s.groups[string(key)] = slices.Delete(list, i, i+1)
	}
	s.held -= int64(markBytes + len(key))
	s.change(key, start)
}

func (s *Shown) change(key []byte, start dataflow.Time) {
	s.key = append(entry.AppendTime(append(s.key[:0], ShownEntry), start), key...)
	if _, known := s.changed[string(s.key)]; !known {
		s.changed[string(s.key)] = struct{}{}
		s.written += int64(len(s.key) + 4)
	}
}

// Bytes returns the approximate memory of the marks.
func (s *Shown) Bytes() int64 {
	if s == nil {
		return 0
	}
	return s.held
}

// ChangedBytes returns the size of the next incremental snapshot.
func (s *Shown) ChangedBytes() int64 {
	if s == nil {
		return 0
	}
	return s.written
}

// Snapshot writes the changed entries, or all in a full snapshot.
func (s *Shown) Snapshot(w *dataflow.StateWriter) {
	if s == nil {
		return
	}
	if w.Full {
		for key, list := range s.groups { // the order of entries does not matter
			for _, m := range list {
				s.put(w, []byte(key), m)
			}
		}
	} else {
		for _, name := range slices.Sorted(maps.Keys(s.changed)) { // restored most quickly in the order of starts
			start, key := entry.ReadTime([]byte(name[1:])), []byte(name[9:])
			list := s.groups[string(key)]
			if i, found := s.find(list, start); found {
				s.put(w, key, list[i])
			} else {
				w.Delete(groupOf(key), []byte(name))
			}
		}
	}
	clear(s.changed)
	s.written = 0
}

func (s *Shown) put(w *dataflow.StateWriter, key []byte, m mark) {
	value := []byte{0}
	if m.there {
		value[0] = 1
	}
	s.key = append(entry.AppendTime(append(s.key[:0], ShownEntry), m.start), key...)
	w.Put(groupOf(key), s.key, value)
}

func groupOf(key []byte) byte { return byte(codecs.KeyHash(key) % dataflow.KeyGroups) }

// restore applies an entry whose key begins with ShownEntry.
func (s *Shown) restore(e dataflow.StateEntry) error {
	if s == nil || len(e.Key) < 9 || !e.Deleted && (len(e.Value) != 1 || e.Value[0] > 1) {
		return entry.ErrDamaged
	}
	start, key := entry.ReadTime(e.Key[1:]), e.Key[9:]
	if e.Deleted {
		s.Forget(key, start)
	} else {
		list := s.groups[string(key)]
		i, found := s.find(list, start)
		if !found {
			s.held += int64(markBytes + len(key))
			list = slices.Insert(list, i, mark{start: start})
		}
		list[i].there = e.Value[0] == 1
		s.groups[string(key)] = list
	}
	clear(s.changed)
	s.written = 0
	return nil
}
