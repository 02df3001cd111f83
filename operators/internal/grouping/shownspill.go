package grouping

import (
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The marks of a Shown spill together with the groups of its operator, to a Map:
//
//	key    the group key
//	value  the starts in ascending order, i64 ^ 1<<63 each
//
// The marks of a group are either all in memory or all in the Map.

// Spill moves all marks to a Map. The next snapshot has to be a full one.
func (s *Shown) Spill(to *keyed.Map) {
	if s == nil {
		return
	}
	var value []byte
	for key, starts := range s.groups {
		value = value[:0]
		for _, start := range starts {
			value = entry.AppendTime(value, start)
		}
		to.Insert([]byte(key), value)
	}
	*s = *NewShown()
}

// Load moves the marks of a group back to memory. It has to be called before a row of the group is made.
func (s *Shown) Load(from *keyed.Map, key []byte) {
	if s == nil || from.Len() == 0 || s.groups[string(key)] != nil {
		return
	}
	value, found := from.Get(key)
	if !found {
		return
	}
	from.Delete(key)
	for ; len(value) >= 8; value = value[8:] {
		s.add(key, entry.ReadTime(value))
	}
}
