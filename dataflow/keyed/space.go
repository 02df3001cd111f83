// Package keyed stores the state of operators by key. It records what has changed, counts bytes, and reads the entries
// that do not fit in memory from a local copy on disk.
//
// An operator keeps its entries in spaces: a Map has one value for each key, and a Multimap has sorted members for each
// key. A Store has the spaces of all operators of a query, and is used by the job that runs the query.
//
// A space is not safe for concurrent use, not even for reading, but different spaces may be used at the same time. Keys
// and values that are passed to a space are copied. Those that it returns must not be changed, and stay valid for ever,
// although each may keep up to 256 KiB of memory alive.
//
// Methods of spaces return no errors. If the disk fails, they panic with a value that Recover turns into an error. The
// graph does that around each call of an operator, and the job then starts again from its checkpoint.
package keyed

import (
	"bytes"
	"encoding/binary"

	"leat/codecs"
	"leat/dataflow/rows"
)

// Space is what a Map and a Multimap have in common.
//
// A space is complete if all of its entries are in memory, and then never reads the disk. Otherwise it is partial, and
// memory is a cache: an entry in memory is the current one, and the disk has the current state of all others. So a
// partial space also keeps deleted entries, until Store.Evict knows that the disk has their deletions.
type Space struct {
	rows  rows.Rows  // of each entry: the length of its name, the name and the value
	index rows.Index // has the rows by the hash of their names
	marks []mark     // by row
	dirty []uint32   // the rows with the mark changed, and rows that have had it
	lists *lists     // nil for a Map

	size     Size
	memory   int64
	changed  int64 // roughly the bytes that the next snapshot writes
	misses   int64
	text     []byte   // buffer for the text of a row
	hashes   []uint32 // buffer for Prefetch
	partial  bool
	era      int    // grows whenever partial changes
	shrinks  int    // how often the rows have got new numbers
	last     uint32 // the row that get has returned last; it may be gone
	hand     uint32 // the next row that evict looks at
	filled   []byte // the key on disk up to which fill has read; nil at its beginning
	filter   filter // none unless the space is partial
	id       ID
	disk     Disk
	cursor   Cursor // open and not in use; nil if there is none
	seek     []byte // buffer for a key on disk
	streamed []byte // memory for entries that are read from the disk and not cached
}

// Size is the size of all entries of a space, in memory and on disk.
type Size struct {
	Entries int64
	Encoded int64 // bytes of their keys, members and values
}

// mark has the flags of a row.
type mark uint8

const (
	changed  mark = 1 << iota // the next snapshot writes the row
	deleted                   // the entry does not exist
	unlogged                  // the entry did not exist at the last snapshot
	used                      // it was read or written since evict last looked at it
	// These two are set on the first row of a list only.
	incomplete // the disk may have members of the key that are not in memory
	sorted     // the list has a tree
)

// The approximate bytes of an entry besides its name and value, in memory and in the log.
const (
	rowBytes    = rows.Overhead + rows.IndexOverhead + 8
	memberBytes = 24 // more in a Multimap
	recordBytes = 8
)

// The name of an entry is its key in a Map. In a Multimap it is the length of the key, the key and the member.

// Cut returns the bytes that follow their length, a uvarint, at the beginning of a text, and the rest of the text. It
// does not check the length.
func Cut(text []byte) (first, rest []byte) {
	n, from := uint64(text[0]), 1
	if n >= 0x80 {
		n, from = binary.Uvarint(text)
	}
	end := from + int(n)
	return text[from:end:end], text[end:]
}

func (s *Space) entry(row uint32) (name, value []byte) { return Cut(s.rows.Get(row)) }

// hashOf uses other bits than the key group does, so that it also spreads the keys of one group.
func hashOf(name []byte) uint32 { return uint32(codecs.KeyHash(name) >> 32) }

func (s *Space) overhead() int64 {
	if s.lists != nil {
		return rowBytes + memberBytes
	}
	return rowBytes
}

// Len returns the number of entries. In a Multimap each member is an entry.
func (s *Space) Len() int64 { return s.size.Entries }

// InMemory reports whether all entries are in memory.
func (s *Space) InMemory() bool { return !s.partial }

// Bytes returns the memory that the entries take if all are in memory. It depends only on what the space contains.
func (s *Space) Bytes() int64 { return s.size.Encoded + s.size.Entries*s.overhead() }

// find returns the row of a name in memory, which may be deleted.
func (s *Space) find(hash uint32, name []byte) (row uint32, found bool) {
	return s.index.Find(hash, func(row uint32) bool {
		other, _ := s.entry(row)
		return bytes.Equal(other, name)
	})
}

// load is like find, but looks on the disk too. It caches what it learns there, also that the entry does not exist.
func (s *Space) load(hash uint32, name []byte) (row uint32, found bool) {
	if row, found = s.find(hash, name); found || !s.mayBeOnDisk(name) || s.lists != nil && s.hasAllMembers(name) {
		return row, found
	}
	c := s.takeCursor()
	s.seek = s.appendKey(s.seek[:0], name)
	if found = c.SeekPrefixGE(s.seek) && bytes.Equal(c.Key(), s.seek); found {
		row = s.add(hash, name, c.Value(), 0)
	} else {
		row = s.add(hash, name, nil, deleted)
	}
	s.misses++
	if s.returnCursor(c); !found && s.lists == nil {
		s.noteAbsentKey()
	}
	return row, true
}

func (s *Space) encode(name, value []byte) []byte {
	s.text = append(append(binary.AppendUvarint(s.text[:0], uint64(len(name))), name...), value...)
	return s.text
}

// add adds a row to memory.
func (s *Space) add(hash uint32, name, value []byte, m mark) (row uint32) {
	row = s.rows.Add(s.encode(name, value))
	s.index.Add(hash, row)
	if int(row) == len(s.marks) {
		s.marks = append(s.marks, 0)
	}
	s.marks[row] = m
	s.memory += int64(len(name)+len(value)) + s.overhead()
	if s.lists != nil && m&deleted == 0 {
		s.link(row, name)
	}
	return row
}

// drop removes a row from memory. evicted says that its entry still exists.
func (s *Space) drop(row uint32, evicted bool) {
	name, value := s.entry(row)
	if s.lists != nil && s.marks[row]&deleted == 0 {
		s.unlink(row, name, evicted)
	}
	s.memory -= int64(len(name)+len(value)) + s.overhead()
	s.index.Remove(hashOf(name), row)
	s.rows.Remove(row)
	s.marks[row] = 0
}

// replace sets the value of a row, which then exists.
func (s *Space) replace(row uint32, name, value []byte) {
	_, old := s.entry(row)
	s.memory += int64(len(value) - len(old))
	s.rows.Replace(row, s.encode(name, value))
	if s.marks[row]&deleted != 0 {
		if s.marks[row] &^= deleted; s.lists != nil {
			s.link(row, name)
		}
	}
}

// bury marks an existing row as deleted.
func (s *Space) bury(row uint32, name []byte) {
	if s.lists != nil {
		s.unlink(row, name, false)
	}
	if _, old := s.entry(row); s.partial && len(old) > 0 { // otherwise the row is soon dropped
		s.memory -= int64(len(old))
		s.rows.Replace(row, s.encode(name, nil))
	}
	s.marks[row] |= deleted
}

// touch lists a row for the next snapshot.
func (s *Space) touch(row uint32, bytes int) {
	if s.marks[row]&changed == 0 {
		s.dirty = append(s.dirty, row)
		s.changed += int64(bytes + recordBytes)
	}
	s.marks[row] |= changed | used
}

func (s *Space) get(name []byte) (value []byte, found bool) {
	row, found := s.load(hashOf(name), name)
	if !found {
		return nil, false
	}
	if s.marks[row] |= used; s.marks[row]&deleted != 0 {
		return nil, false
	}
	_, value = s.entry(row)
	s.last = row
	return value, true
}

// isLast reports whether s.last is the row of a name. A put often follows a get of the same name.
func (s *Space) isLast(name []byte) bool {
	if int(s.last) >= s.rows.Len() || !s.rows.Has(s.last) {
		return false
	}
	other, _ := s.entry(s.last)
	return bytes.Equal(other, name)
}

// put sets an entry, and returns its row. isNew says that it is known not to exist.
func (s *Space) put(name, value []byte, isNew bool) (row uint32) {
	var hash uint32
	row, found := s.last, !isNew && s.isLast(name)
	if !found {
		if hash = hashOf(name); isNew {
			row, found = s.find(hash, name)
		} else {
			row, found = s.load(hash, name)
		}
	}
	switch {
	case found && s.marks[row]&deleted == 0:
		_, old := s.entry(row)
		if bytes.Equal(old, value) {
			s.marks[row] |= used
			return row
		}
		if s.marks[row]&changed != 0 {
			s.changed += int64(len(value) - len(old))
		}
		s.size.Encoded += int64(len(value) - len(old))
		s.replace(row, name, value)
		s.touch(row, len(name)+len(value))
		return row
	case !found:
		row = s.add(hash, name, value, unlogged)
	case s.marks[row]&changed == 0:
		s.marks[row] |= unlogged
		s.replace(row, name, value)
	default:
		s.changed += int64(len(value))
		s.replace(row, name, value)
	}
	s.size.Entries++
	s.size.Encoded += int64(len(name) + len(value))
	s.touch(row, len(name)+len(value))
	return row
}

func (s *Space) delete(name []byte) (found bool) {
	row, found := s.load(hashOf(name), name)
	if !found || s.marks[row]&deleted != 0 {
		return false
	}
	_, value := s.entry(row)
	s.size.Entries--
	s.size.Encoded -= int64(len(name) + len(value))
	if s.marks[row]&changed != 0 {
		s.changed -= int64(len(value))
	}
	if s.bury(row, name); s.marks[row]&unlogged == 0 {
		s.touch(row, len(name))
		return true
	}
	s.changed -= int64(len(name) + recordBytes)
	if s.marks[row] &^= changed | unlogged; !s.partial {
		s.drop(row, false)
	}
	return true
}

// Map has a value for each key. The zero value is empty and ready to use. A Map must not be copied.
type Map struct{ Space }

// Get returns the value of a key.
func (m *Map) Get(key []byte) (value []byte, found bool) { return m.get(key) }

// Put sets the value of a key. The key and the value may be empty. If the key has that value already, nothing changes.
func (m *Map) Put(key, value []byte) { m.put(key, value, false) }

// Insert is like Put for a key that has no value. It never reads the disk.
func (m *Map) Insert(key, value []byte) { m.put(key, value, true) }

// Keep is Insert if isNew is set, and otherwise Put. It also returns what Get would, for a caller that needs the value
// again later.
func (m *Map) Keep(key, value []byte, isNew bool) (stored []byte) {
	_, stored = m.entry(m.put(key, value, isNew))
	return stored
}

// Delete removes a key, and reports whether it had a value.
func (m *Map) Delete(key []byte) (found bool) { return m.delete(key) }
