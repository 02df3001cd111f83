package keyed

import (
	"errors"
	"fmt"
)

// Store has the spaces of a query. The zero value has none. Its methods must not be called while a space is in use.
type Store struct {
	spaces []*Space
	key    []byte // buffer

	rewritten int // index of the space that Rewrite is at
	rewriting Walk
}

// Add adds the spaces of an operator. Their order is part of the stored format.
func (st *Store) Add(node byte, spaces ...*Space) {
	for i, s := range spaces {
		if s.id = (ID{node, byte(i)}); s.lists != nil {
			s.id.Space |= multimapBit
		}
		st.spaces = append(st.spaces, s)
	}
}

// Usage has the figures of a store.
type Usage struct {
	Bytes   int64 // memory that all entries would take, see Space.Bytes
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
		u.Bytes, u.Encoded, u.Memory = u.Bytes+s.Bytes(), u.Encoded+s.size.Encoded, u.Memory+s.memory+s.filter.bytes()
		u.Changed, u.Misses, u.Partial = u.Changed+s.changed, u.Misses+s.misses, u.Partial || s.partial
		if s.partial && s.lists == nil && s.size.Entries > 0 {
			u.Widest = max(u.Widest, s.size.Encoded/s.size.Entries)
		}
	}
	return u
}

// Sizes returns the size of each space that has entries.
func (st *Store) Sizes() map[ID]Size {
	sizes := map[ID]Size{}
	for _, s := range st.spaces {
		if s.size.Entries > 0 {
			sizes[s.id] = s.size
		}
	}
	return sizes
}

// Writer takes the entries of a snapshot. The arguments are valid during the call.
type Writer interface {
	Put(key, value []byte)
	Delete(key []byte)
}

// Snapshot writes the entries that have changed since the last snapshot, each once. With all, it writes all existing
// entries instead, which have to be in memory.
func (st *Store) Snapshot(w Writer, all bool) {
	for _, s := range st.spaces {
		s.eachChange(all, func(name, value []byte, gone bool) bool {
			if st.key = s.appendKey(st.key[:0], name); gone {
				w.Delete(st.key)
			} else {
				w.Put(st.key, value)
			}
			return true
		})
	}
	st.ForgetChanges()
}

// ForgetChanges is like a Snapshot that writes nothing.
func (st *Store) ForgetChanges() {
	for _, s := range st.spaces {
		s.forgetChanges()
	}
}

// Rewrite continues a pass that writes every entry again, and stops after about the given number of bytes. It has to
// follow a Snapshot directly. When it returns done, everything that was written before the first call of the pass is
// obsolete, and the next call begins a new pass.
func (st *Store) Rewrite(w Writer, bytes int64) (done bool, err error) {
	defer Recover(&err)
	for ; st.rewritten < len(st.spaces); st.rewritten++ {
		s := st.spaces[st.rewritten]
		for done = false; !done; {
			if bytes <= 0 {
				return false, nil
			}
			n := 1 + bytes/(s.size.Encoded/max(1, s.size.Entries)+recordBytes)
			done = s.walk(&st.rewriting, int(n), func(name, value []byte) {
				st.key = s.appendKey(st.key[:0], name)
				w.Put(st.key, value)
				bytes -= int64(len(name) + len(value) + recordBytes)
			})
		}
	}
	st.rewritten = 0
	return true, nil
}

// Attach makes an empty store continue with the entries on a disk. sizes are those that the spaces have after all
// later calls of Restore.
func (st *Store) Attach(d Disk, sizes map[ID]Size) {
	for _, s := range st.spaces {
		// The disk may have entries of a space that is empty by now, but a complete space does not read them.
		s.disk, s.size, s.filter = d, sizes[s.id], filter{}
		s.setPartial(s.size.Entries > 0)
	}
}

// Restore applies an entry that Snapshot or Rewrite has written. It does not count as a change.
func (st *Store) Restore(key, value []byte, gone bool) error {
	if len(key) < headBytes {
		return errors.New("the key of an entry is too short")
	}
	id, name := ID{key[1], key[2]}, key[headBytes:]
	for _, s := range st.spaces {
		if s.id != id {
			continue
		}
		if s.lists != nil && !isName(name) {
			return errors.New("the key of an entry is damaged")
		}
		s.restore(name, value, gone)
		return nil
	}
	return fmt.Errorf("an entry belongs to space %d of node %d, which does not exist", id.Space&^multimapBit, id.Node)
}

// restore sets an entry in memory. A partial space has its size from Attach.
func (s *Space) restore(name, value []byte, gone bool) {
	hash := hashOf(name)
	row, found := s.find(hash, name)
	if !s.partial {
		if found {
			_, old := s.entry(row)
			s.size.Entries, s.size.Encoded = s.size.Entries-1, s.size.Encoded-int64(len(name)+len(old))
		}
		if !gone {
			s.size.Entries, s.size.Encoded = s.size.Entries+1, s.size.Encoded+int64(len(name)+len(value))
		}
	}
	switch {
	case !gone && found:
		s.replace(row, name, value)
	case !gone:
		s.add(hash, name, value, 0)
	case !s.partial && found:
		s.drop(row, false)
	case s.partial && !found:
		s.add(hash, name, nil, deleted)
	case s.partial && s.marks[row]&deleted == 0:
		s.bury(row, name)
	}
}

// Close releases the cursors of the disk. The store can still be used, and then opens new ones.
func (st *Store) Close() {
	for _, s := range st.spaces {
		s.closeCursor()
	}
}

// Clear removes all entries from memory, and detaches the disk. It does not count as a change.
func (st *Store) Clear() {
	st.Close()
	for _, s := range st.spaces {
		if s.lists != nil {
			*s.lists = lists{}
		}
		*s = Space{id: s.id, lists: s.lists, era: s.era + 1}
	}
}
