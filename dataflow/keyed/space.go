// Package keyed stores the state of operators by key. It records what has changed, counts bytes, and reads the entries
// that do not fit in memory from a local copy on disk.
//
// An operator keeps its entries in spaces: a Map has one value for each key, and a Multimap has sorted members for each
// key. A Store has the spaces of all operators of a query, and is used by the job that runs the query.
//
// A space is not safe for concurrent use, not even for reading, but different spaces may be used at the same time, and
// so may the keys of different owners in a divided space. Keys and values that are passed to a space are copied. Those
// that it returns must not be changed, and stay valid for ever, although each may keep up to 256 KiB of memory alive.
//
// Methods of spaces return no errors. If the disk fails, they panic with a value that Recover turns into an error. The
// graph does that around each call of an operator, and the job then starts again from its checkpoint.
package keyed

import "leat/codecs"

// Space is what a Map and a Multimap have in common. Its entries are in one Part for each owner.
type Space struct {
	parts []*Part // by owner; nil until it is used
	only  *Part   // parts[0] if there are no others
	// unplaced is the size that the uncounted parts had together at Store.Attach.
	unplaced Size
	id       ID
	multi    bool // it is a Multimap
	prefixed bool // see GroupByFirstByte
	uncached bool // see DoNotCache
	byMember bool // see Multimap.FilterByMember
}

// Size is the size of all entries of a space, in memory and on disk.
type Size struct {
	Entries int64
	Encoded int64 // bytes of their keys, members and values
}

func (x Size) plus(y Size) Size { return Size{x.Entries + y.Entries, x.Encoded + y.Encoded} }

// Divide divides the keys of an empty space among some owners, by their key groups, see RangeOf. Afterwards the methods
// that take a key may be called at the same time for keys of different owners, and so may Part and the methods of
// different parts. All other methods are for the whole space, and must not be called during any other.
func (s *Space) Divide(owners int) { s.parts, s.only = make([]*Part, owners), nil }

// GroupByFirstByte makes the first byte of each key its key group, in place of its hash. This is for entries that have
// to be with the owner of another key: begin their keys with the key group of that one. Call it before the space has
// entries. It is part of the stored format.
func (s *Space) GroupByFirstByte() { s.prefixed = true }

// DoNotCache is for a space whose entries are read once, in order. Store.Evict removes all of them from memory, and
// Store.Fill does not read them back.
func (s *Space) DoNotCache() { s.uncached = true }

// Part returns the entries of an owner. The result is always the same.
func (s *Space) Part(owner int) *Part {
	if s.parts == nil {
		s.Divide(1)
	}
	if s.parts[owner] == nil {
		p := &Part{space: s, from: firstGroup(owner, len(s.parts)), to: firstGroup(owner+1, len(s.parts))}
		s.parts[owner] = p
		if s.multi {
			p.lists = &lists{}
		}
		if len(s.parts) == 1 {
			s.only = p
		}
	}
	return s.parts[owner]
}

// eachPart iterates over the parts that have been used.
func (s *Space) eachPart(yield func(*Part) bool) {
	for _, p := range s.parts {
		if p != nil && !yield(p) {
			return
		}
	}
}

// groupOf returns the key group of a key.
func (s *Space) groupOf(key []byte) byte {
	switch {
	case !s.prefixed:
		return byte(codecs.KeyHash(key))
	case len(key) == 0:
		return 0
	}
	return key[0]
}

func (s *Space) partOf(key []byte) *Part {
	if s.only != nil {
		return s.only
	}
	return s.findPart(key)
}

func (s *Space) findPart(key []byte) *Part {
	return s.Part(RangeOf(uint64(s.groupOf(key)), len(s.parts)))
}

func (s *Space) size() Size {
	if s.only != nil {
		return s.only.size
	}
	size := s.unplaced
	for p := range s.eachPart {
		size = size.plus(p.size)
	}
	return size
}

func (s *Space) overhead() int64 {
	if s.multi {
		return rowBytes + memberBytes
	}
	return rowBytes
}

// Len returns the number of entries. In a Multimap each member is an entry.
func (s *Space) Len() int64 { return s.size().Entries }

// InMemory reports whether all entries are in memory.
func (s *Space) InMemory() bool { return s.partialPart() == nil }

// partialPart returns the first part that is partial, or nil.
func (s *Space) partialPart() *Part {
	for p := range s.eachPart {
		if p.partial {
			return p
		}
	}
	return nil
}

// Bytes returns the memory that the entries take if all are in memory. It depends only on what the space contains.
func (s *Space) Bytes() int64 {
	size := s.size()
	return size.Encoded + size.Entries*s.overhead()
}

// Map has a value for each key. The zero value is empty and ready to use. A Map must not be copied.
type Map struct{ Space }

// Get returns the value of a key.
func (m *Map) Get(key []byte) (value []byte, found bool) { return m.partOf(key).get(hashOf(key), key) }

// Peek is like Get, but changes nothing, so any number of calls may run at the same time. They may also run during
// calls of Get for keys for which Peek fails. It fails, and ok is false, if the part of the key is not all in memory.
func (m *Map) Peek(key []byte) (value []byte, found, ok bool) {
	p := m.only
	if p == nil && m.parts != nil {
		p = m.parts[RangeOf(uint64(m.groupOf(key)), len(m.parts))]
	}
	if p == nil || p.partial {
		return nil, false, p == nil
	}
	row, found := p.find(hashOf(key), key)
	if !found || p.marks[row]&deleted != 0 {
		return nil, false, true
	}
	_, value = p.entry(row)
	return value, true, true
}

// Put sets the value of a key. The key and the value may be empty. If the key has that value already, nothing changes.
func (m *Map) Put(key, value []byte) { m.partOf(key).put(key, value, false) }

// Insert is like Put for a key that has no value. It never reads the disk.
func (m *Map) Insert(key, value []byte) { m.partOf(key).put(key, value, true) }

// Keep is Insert if isNew is set, and otherwise Put. It also returns what Get would, for a caller that needs the value
// again later.
func (m *Map) Keep(key, value []byte, isNew bool) (stored []byte) {
	p := m.partOf(key)
	_, stored = p.entry(p.put(key, value, isNew))
	return stored
}

// Remove is like Delete for a key that is known to have a value of the given length. It never reads the disk.
func (m *Map) Remove(key []byte, valueBytes int) { m.partOf(key).remove(key, valueBytes) }

// Delete removes a key, and reports whether it had a value.
func (m *Map) Delete(key []byte) (found bool) { return m.partOf(key).delete(key) }
