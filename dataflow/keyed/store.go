package keyed

import (
	"errors"
	"fmt"
	"slices"
)

// Store has the spaces of a query. The zero value has none. Its methods must not be called while a space is in use.
type Store struct {
	spaces []*Space
	// hand is the index of the part that Evict visits next. If each call began with the first part, it could evict
	// what Fill has just loaded there forever, and never reach the deleted entries of the other parts.
	hand int
}

// Add adds the spaces of an operator. Their order is part of the stored format.
func (st *Store) Add(node int, spaces ...*Space) {
	if len(spaces) > 1<<spaceBits {
		panic("keyed: an operator has more spaces than an ID can number")
	}
	for i, s := range spaces {
		s.id = MapID(node, i)
		if s.multi && !s.byMember {
			s.id.Space |= multimapBit
		}
		st.spaces = append(st.spaces, s)
	}
}

// Usage has the figures of a store.
type Usage struct {
	Bytes   int64 // memory that all entries would take, see Space.Bytes
	Useful  int64 // the part of Bytes that is worth keeping in memory, see Space.DoNotCache
	Encoded int64 // see Size
	Memory  int64 // memory that the entries take now
	Changed int64 // roughly the bytes that the next snapshot writes
	Misses  int64 // how often entries were looked for on disk
	Widest  int64 // the largest average size of an entry, among the Maps that are partly on disk
	Partial bool  // some entries are only on disk
}

// Usage returns the sums over all spaces.
func (st *Store) Usage() (u Usage) {
	for _, s := range st.spaces {
		size, partial, memory := s.unplaced, false, int64(0)
		for p := range s.eachPart {
			memory, u.Changed, u.Misses = memory+p.memory+p.filters.bytes(), u.Changed+p.changed, u.Misses+p.misses
			size, partial = size.plus(p.size), partial || p.partial
		}
		bytes := size.Encoded + size.Entries*s.overhead()
		u.Bytes, u.Encoded, u.Memory = u.Bytes+bytes, u.Encoded+size.Encoded, u.Memory+memory
		u.Partial = u.Partial || partial
		if s.uncached {
			u.Useful += memory
		} else {
			u.Useful += bytes
		}
		if partial && !s.multi && size.Entries > 0 {
			u.Widest = max(u.Widest, size.Encoded/size.Entries)
		}
	}
	return u
}

// IsPartial reports whether some entries are only on disk.
func (st *Store) IsPartial() bool {
	return slices.ContainsFunc(st.spaces, func(s *Space) bool { return !s.InMemory() })
}

// Sizes returns the size of each space that has entries.
func (st *Store) Sizes() map[ID]Size {
	sizes := map[ID]Size{}
	for _, s := range st.spaces {
		if size := s.size(); size.Entries > 0 {
			sizes[s.id] = size
		}
	}
	return sizes
}

// Attach makes an empty store continue with the entries on a disk. sizes are those that the spaces have after all
// later calls of Restore.
func (st *Store) Attach(d Disk, sizes map[ID]Size) {
	for _, s := range st.spaces {
		// The disk may have entries of a space that is empty by now, but a complete space does not read them.
		if size := sizes[s.id]; size.Entries > 0 {
			s.attach(d, size)
		}
	}
}

func (s *Space) attach(d Disk, size Size) {
	for owner := range max(1, len(s.parts)) {
		p := s.Part(owner)
		p.disk, p.filters, p.uncounted = d, filters{}, len(s.parts) > 1
		p.setPartial(true)
	}
	if s.only != nil {
		s.only.size = size
	} else {
		s.unplaced = size
	}
}

// SplitKey returns the space of a key that Snapshot or Rewrite has written, and the name of the entry there.
func SplitKey(key []byte) (_ ID, name []byte, _ error) {
	if len(key) < headBytes {
		return ID{}, nil, errors.New("the key of an entry is too short")
	}
	return ID{key[1], key[2]}, key[headBytes:], nil
}

// Restore applies an entry that Snapshot or Rewrite has written. It does not count as a change.
func (st *Store) Restore(key, value []byte, gone bool) error {
	id, name, err := SplitKey(key)
	if err != nil {
		return err
	}
	for _, s := range st.spaces {
		if s.id != id {
			continue
		}
		if s.multi && !isName(name) {
			return errors.New("the key of an entry is damaged")
		}
		s.Part(RangeOf(uint64(key[0]), len(s.parts))).restore(name, value, gone)
		return nil
	}
	node, space := id.Numbers()
	return fmt.Errorf("an entry belongs to space %d of node %d, which does not exist", space, node)
}

// eachPart iterates over the parts of all spaces.
func (st *Store) eachPart(yield func(*Part) bool) {
	for _, s := range st.spaces {
		for p := range s.eachPart {
			if !yield(p) {
				return
			}
		}
	}
}

// Close releases the cursors of the disk. The store can still be used, and then opens new ones.
func (st *Store) Close() {
	for p := range st.eachPart {
		p.closeCursor()
	}
}

// Clear removes all entries from memory, and detaches the disk. It does not count as a change.
func (st *Store) Clear() {
	st.Close()
	for p := range st.eachPart {
		p.space.unplaced = Size{}
		if p.lists != nil {
			*p.lists = lists{}
		}
		*p = Part{space: p.space, from: p.from, to: p.to, lists: p.lists, era: p.era + 1}
	}
}
