package grouping

import (
	"maps"
	"reflect"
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
//	       value  the byte 1
//
// start is that of the window.
type Shown struct {
	groups  map[string][]dataflow.Time // by group key: the starts in ascending order
	changed map[string]struct{}        // keys of entries that differ from the state log
	held    int64                      // memory
	written int64                      // bytes of the next snapshot

	// A rewrite iterates over groups across epochs. Unlike iter.Pull, a MapIter does not have to be stopped.
	rewrite     *reflect.MapIter // nil if no rewrite is in progress
	rewriteKey  string           // the group that it is at
	rewriteFrom dataflow.Time    // the lowest start of that group that it has not written; MaxTime if it has written all

	key []byte
}

const (
	ShownEntry = 'v' // first byte of the key of a mark
	markBytes  = 64  // approximate memory of a mark without its key
)

// NewShown returns an empty Shown.
func NewShown() *Shown {
	return &Shown{groups: map[string][]dataflow.Time{}, changed: map[string]struct{}{}}
}

// has reports whether a group and window have a row in the results.
func (s *Shown) has(key []byte, start dataflow.Time) bool {
	_, found := slices.BinarySearch(s.groups[string(key)], start)
	return found
}

// Within returns the starts, in the range [from, to), of the windows in which a group has a row. They are valid until
// a mark changes.
func (s *Shown) Within(key []byte, from, to dataflow.Time) []dataflow.Time {
	list := s.groups[string(key)]
	i, _ := slices.BinarySearch(list, from)
	n, _ := slices.BinarySearch(list[i:], to)
	return list[i : i+n]
}

// add records that there is a row.
func (s *Shown) add(key []byte, start dataflow.Time) {
	list := s.groups[string(key)]
	if i, found := slices.BinarySearch(list, start); !found {
		s.groups[string(key)] = slices.Insert(list, i, start)
		s.held += int64(markBytes + len(key))
		s.change(key, start)
	}
}

// Forget removes a mark.
func (s *Shown) Forget(key []byte, start dataflow.Time) {
	list := s.groups[string(key)]
	i, found := slices.BinarySearch(list, start)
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

// Snapshot writes the changed entries.
func (s *Shown) Snapshot(w *dataflow.StateWriter) {
	if s == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(s.changed)) { // restored most quickly in the order of starts
		start, key := entry.ReadTime([]byte(name[1:])), []byte(name[9:])
		if s.has(key, start) {
			s.put(w, key, start)
		} else {
			w.Delete(groupOf(key), []byte(name))
		}
	}
	clear(s.changed)
	s.written = 0
}

// BeginRewrite is as in dataflow.Stateful.
func (s *Shown) BeginRewrite() {
	if s != nil {
		s.rewrite, s.rewriteFrom = reflect.ValueOf(s.groups).MapRange(), dataflow.MaxTime
	}
}

// Rewrite is as in dataflow.Stateful.
func (s *Shown) Rewrite(w *dataflow.StateWriter) (done bool) {
	for s != nil && s.rewrite != nil {
		key := []byte(s.rewriteKey)
		for _, s.rewriteFrom = range s.Within(key, s.rewriteFrom, dataflow.MaxTime) {
			if !w.More() {
				return false
			}
			s.put(w, key, s.rewriteFrom)
		}
		if s.rewrite.Next() {
			s.rewriteKey, s.rewriteFrom = s.rewrite.Key().String(), dataflow.MinTime
		} else {
			s.rewrite, s.rewriteKey = nil, ""
		}
	}
	return true
}

func (s *Shown) put(w *dataflow.StateWriter, key []byte, start dataflow.Time) {
	s.key = append(entry.AppendTime(append(s.key[:0], ShownEntry), start), key...)
	w.Put(groupOf(key), s.key, []byte{1})
}

func groupOf(key []byte) byte { return byte(codecs.KeyHash(key) % dataflow.KeyGroups) }

// restore applies an entry whose key begins with ShownEntry.
func (s *Shown) restore(e dataflow.StateEntry) error {
	if len(e.Key) < 9 || !e.Deleted && (len(e.Value) != 1 || e.Value[0] != 1) {
		return entry.ErrDamaged
	}
	if s == nil { // a run that looks into the open windows of a query emits only final rows
		return nil
	}
	start, key := entry.ReadTime(e.Key[1:]), e.Key[9:]
	if e.Deleted {
		s.Forget(key, start)
	} else {
		s.add(key, start)
	}
	clear(s.changed)
	s.written = 0
	return nil
}
