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
type Multimap struct{ Space }

// NewMultimap returns an empty Multimap.
func NewMultimap() *Multimap { return &Multimap{Space{multi: true}} }

// FilterByMember is for a Multimap with few keys, whose members are looked up one by one. The Bloom filters of the disk
// then have each member instead of each key, so a scan has to read all levels of the disk. Call it before the space is
// added to a store. It is part of the stored format.
func (m *Multimap) FilterByMember() { m.byMember = true }

func appendName(dst, key, member []byte) []byte {
	return append(append(binary.AppendUvarint(dst, uint64(len(key))), key...), member...)
}

// prefixOf returns the part of a name that all members of its key have in common.
func prefixOf(name []byte) []byte {
	_, member := Cut(name)
	return name[:len(name)-len(member)]
}

func (p *Part) nameOf(key, member []byte) []byte {
	p.name = appendName(p.name[:0], key, member)
	return p.name
}

// Get returns the value of a member.
func (m *Multimap) Get(key, member []byte) (value []byte, found bool) {
	p := m.partOf(key)
	name := p.nameOf(key, member)
	return p.get(hashOf(name), name)
}

// Put sets the value of a member. Each argument may be empty. If the member has that value already, nothing changes.
func (m *Multimap) Put(key, member, value []byte) {
	p := m.partOf(key)
	p.put(p.nameOf(key, member), value, false)
}

// Insert is like Put for a member that the key does not have. It never reads the disk.
func (m *Multimap) Insert(key, member, value []byte) {
	p := m.partOf(key)
	p.put(p.nameOf(key, member), value, true)
}

// Add is like Insert for a member that the key may have, whose value then stays. It reports whether the member is new.
func (m *Multimap) Add(key, member, value []byte) (added bool) {
	p := m.partOf(key)
	return p.putIfAbsent(p.nameOf(key, member), value)
}

// Delete removes a member, and reports whether the key had it.
func (m *Multimap) Delete(key, member []byte) (found bool) {
	p := m.partOf(key)
	return p.delete(p.nameOf(key, member))
}

// Remove is like Delete for a member that is known to have a value of the given length. It never reads the disk.
func (m *Multimap) Remove(key, member []byte, valueBytes int) {
	p := m.partOf(key)
	p.remove(p.nameOf(key, member), valueBytes)
}

// Scan returns the members of a key that are not less than from, in order, with their values. The owner of the key must
// not use the Multimap in any other way until the loop has ended.
//
// On disk, a scan may have to pass over members that were deleted recently. So a caller that keeps deleting the first
// members, as from a queue, should remember where the remaining ones begin, and pass that as from.
func (m *Multimap) Scan(key, from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(member, value []byte) bool) { m.partOf(key).scan(key, from, yield) }
}

func (p *Part) scan(key, from []byte, yield func(member, value []byte) bool) {
	p.prefix = appendName(p.prefix[:0], key, from)
	start, prefix := p.prefix, p.prefix[:len(p.prefix)-len(from)]
	first, found := p.firstOf(prefix)
	whole := found && p.marks[first]&incomplete == 0 || !p.mayBeOnDisk(&p.filters.keys, prefix)
	if !whole {
		p.misses++
		if len(from) == 0 {
			whole = p.loadMembers(prefix)
			first, found = p.firstOf(prefix)
		}
	}
	switch {
	case !whole:
		p.merge(prefix, start, first, found, yield)
	case found:
		p.ascend(first, start, func(name, value []byte) bool { return yield(name[len(prefix):], value) })
	}
}

// ascend calls yield for the rows of a list whose names are not less than start, in order.
func (p *Part) ascend(first uint32, start []byte, yield func(name, value []byte) bool) {
	each := func(row uint32) bool {
		p.marks[row] |= used
		return yield(p.entry(row))
	}
	p.members = p.members[:0]
	if p.marks[first]&sorted == 0 {
		for row := first; len(p.members) <= fewMembers; {
			name, _ := p.entry(row)
			p.members, row = append(p.members, newTreeRow(row, name)), p.lists.links[row].next
			if row == first {
				break
			}
		}
	}
	if p.marks[first]&sorted != 0 || len(p.members) > fewMembers {
		p.lists.pivot = start
		treeOf(p, first).Ascend(newTreeRow(pivotRow, start), func(r treeRow) bool { return each(r.row) })
		return
	}
	if len(p.members) > 1 {
		slices.SortFunc(p.members, p.compareInTree)
	}
	for _, m := range p.members {
		if name, _ := p.entry(m.row); bytes.Compare(name, start) >= 0 && !each(m.row) {
			return
		}
	}
}

// memberCursor reads the members of one key from the disk.
type memberCursor struct {
	Cursor
	prefix []byte // of their keys on disk; nil if the cursor sees no others
}

// seekMembers moves a cursor to the first member of a key whose name is not less than start.
func (p *Part) seekMembers(c *memberCursor, start []byte) (found bool) {
	p.seek = p.appendKey(p.seek[:0], start)
	if !p.space.byMember {
		return c.SeekPrefixGE(p.seek)
	}
	c.prefix = bytes.Clone(p.seek[:headBytes+len(prefixOf(start))])
	return c.SeekGE(p.seek) && bytes.HasPrefix(c.Key(), c.prefix)
}

func (c *memberCursor) next() (found bool) { return c.Next() && bytes.HasPrefix(c.Key(), c.prefix) }

// loadMembers caches the first members of a key that the disk has, and reports whether memory now has all.
func (p *Part) loadMembers(prefix []byte) (whole bool) {
	c := memberCursor{Cursor: p.takeCursor()}
	more := p.seekMembers(&c, prefix)
	none := !more
	for n, size := 0, 0; more && n < fewMembers && size < maxFetchedBytes; n, more = n+1, c.next() {
		name := c.Key()[headBytes:]
		size += len(name) + len(c.Value())
		if _, cached := p.find(hashOf(name), name); !cached {
			p.add(hashOf(name), name, c.Value(), 0)
		}
	}
	p.returnCursor(c.Cursor)
	if none {
		p.noteAbsent(&p.filters.keys)
	}
	if first, found := p.firstOf(prefix); found && !more {
		p.marks[first] &^= incomplete
	}
	return !more
}

// merge is scan for a key whose members are partly on disk. first is the first row of those in memory, if found.
func (p *Part) merge(prefix, start []byte, first uint32, found bool, yield func(member, value []byte) bool) {
	c := memberCursor{Cursor: p.takeCursor()}
	more, wanted := p.seekMembers(&c, start), true
	// until yields the members on disk before a name, or all of them for nil.
	until := func(end []byte) bool {
		for more && wanted {
			name := c.Key()[headBytes:]
			if end != nil && bytes.Compare(name, end) >= 0 {
				break
			}
			if _, cached := p.find(hashOf(name), name); !cached {
				wanted = yield(p.keep(name[len(prefix):]), p.keep(c.Value()))
			}
			more = wanted && c.next()
		}
		check(c.Error())
		return wanted
	}
	defer func() { p.parkCursor(c.Cursor) }() // also if the disk of another space fails in yield
	if found {
		p.ascend(first, start, func(name, value []byte) bool {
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
