package keyed

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
)

// Multimap has any number of members for each key, and a value for each member. The members of a key are sorted by
// their bytes, and lie next to each other on disk. With a single key it is a sorted map, such as a queue or an index by
// time. A Multimap must not be copied.
type Multimap struct {
	Space
	name, prefix []byte // buffers
	members      []uint32
}

// NewMultimap returns an empty Multimap.
func NewMultimap() *Multimap { return &Multimap{Space: Space{lists: &lists{}}} }

func appendName(dst, key, member []byte) []byte {
	return append(append(binary.AppendUvarint(dst, uint64(len(key))), key...), member...)
}

// prefixOf returns the part of a name that all members of its key have in common.
func prefixOf(name []byte) []byte {
	_, member := Cut(name)
	return name[:len(name)-len(member)]
}

func (m *Multimap) nameOf(key, member []byte) []byte {
	m.name = appendName(m.name[:0], key, member)
	return m.name
}

// Get returns the value of a member.
func (m *Multimap) Get(key, member []byte) (value []byte, found bool) {
	return m.get(m.nameOf(key, member))
}

// Put sets the value of a member. Each argument may be empty. If the member has that value already, nothing changes.
func (m *Multimap) Put(key, member, value []byte) { m.put(m.nameOf(key, member), value, false) }

// Insert is like Put for a member that the key does not have. It never reads the disk.
func (m *Multimap) Insert(key, member, value []byte) { m.put(m.nameOf(key, member), value, true) }

// Delete removes a member, and reports whether the key had it.
func (m *Multimap) Delete(key, member []byte) (found bool) { return m.delete(m.nameOf(key, member)) }

// Scan returns the members of a key that are not less than from, in order, with their values. The Multimap must not be
// used in any other way until the loop has ended.
//
// On disk, a scan may have to pass over members that were deleted recently. So a caller that keeps deleting the first
// members, as from a queue, should remember where the remaining ones begin, and pass that as from.
func (m *Multimap) Scan(key, from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(member, value []byte) bool) { m.scan(key, from, yield) }
}

func (m *Multimap) scan(key, from []byte, yield func(member, value []byte) bool) {
	m.prefix = appendName(m.prefix[:0], key, from)
	start, prefix := m.prefix, m.prefix[:len(m.prefix)-len(from)]
	first, found := m.firstOf(prefix)
	whole := found && m.marks[first]&incomplete == 0 || !m.mayBeOnDisk(prefix)
	if !whole {
		m.misses++
		if len(from) == 0 {
			whole = m.loadMembers(prefix)
			first, found = m.firstOf(prefix)
		}
	}
	switch {
	case !whole:
		m.merge(prefix, start, first, found, yield)
	case found:
		m.ascend(first, start, func(name, value []byte) bool { return yield(name[len(prefix):], value) })
	}
}

// ascend calls yield for the rows of a list whose names are not less than start, in order.
func (m *Multimap) ascend(first uint32, start []byte, yield func(name, value []byte) bool) {
	each := func(row uint32) bool {
		m.marks[row] |= used
		return yield(m.entry(row))
	}
	m.members = m.members[:0]
	if m.marks[first]&sorted == 0 {
		for row := first; len(m.members) <= fewMembers; {
			if m.members, row = append(m.members, row), m.lists.links[row].next; row == first {
				break
			}
		}
	}
	if m.marks[first]&sorted != 0 || len(m.members) > fewMembers {
		m.lists.pivot = start
		m.treeOf(first).Ascend(newTreeRow(pivotRow, start), func(r treeRow) bool { return each(r.row) })
		return
	}
	if len(m.members) > 1 {
		slices.SortFunc(m.members, m.compare)
	}
	for _, row := range m.members {
		if name, _ := m.entry(row); bytes.Compare(name, start) >= 0 && !each(row) {
			return
		}
	}
}

// loadMembers caches the first members of a key that the disk has, and reports whether memory now has all.
func (m *Multimap) loadMembers(prefix []byte) (whole bool) {
	c := m.takeCursor()
	m.seek = m.appendKey(m.seek[:0], prefix)
	more := c.SeekPrefixGE(m.seek)
	none := !more
	for n := 0; more && n < fewMembers; n, more = n+1, c.Next() {
		name := c.Key()[headBytes:]
		if _, cached := m.find(hashOf(name), name); !cached {
			m.add(hashOf(name), name, c.Value(), 0)
		}
	}
	if m.returnCursor(c); none {
		m.noteAbsentKey()
	}
	if first, found := m.firstOf(prefix); found && !more {
		m.marks[first] &^= incomplete
	}
	return !more
}

// merge is scan for a key whose members are partly on disk. first is the first row of those in memory, if found.
func (m *Multimap) merge(prefix, start []byte, first uint32, found bool, yield func(member, value []byte) bool) {
	c := m.takeCursor()
	m.seek = m.appendKey(m.seek[:0], start)
	more, wanted := c.SeekPrefixGE(m.seek), true
	// until yields the members on disk before a name, or all of them for nil.
	until := func(end []byte) bool {
		for more && wanted {
			name := c.Key()[headBytes:]
			if end != nil && bytes.Compare(name, end) >= 0 {
				break
			}
			if _, cached := m.find(hashOf(name), name); !cached {
				wanted = yield(m.keep(name[len(prefix):]), m.keep(c.Value()))
			}
			more = wanted && c.Next()
		}
		check(c.Error())
		return wanted
	}
	defer func() { m.parkCursor(c) }() // also if the disk of another space fails in yield
	if found {
		m.ascend(first, start, func(name, value []byte) bool {
			wanted = until(name) && yield(name[len(prefix):], value)
			return wanted
		})
	}
	until(nil)
}

// isName reports whether some bytes begin with the length of a key and that key.
func isName(name []byte) bool {
	n, from := binary.Uvarint(name)
	return from > 0 && n <= uint64(len(name)-from)
}
