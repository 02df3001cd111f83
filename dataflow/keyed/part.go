package keyed

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"leat/codecs"
	"leat/dataflow/rows"
)

// Part has the entries of a space that belong to one owner, see Space.Divide. A space that is not divided has one part.
//
// A part is complete if all of its entries are in memory, and then never reads the disk. Otherwise it is partial, and
// memory is a cache: an entry in memory is the current one, and the disk has the current state of all others. So a
// partial part also keeps deleted entries, until Store.Evict knows that the disk has their deletions.
type Part struct {
	space    *Space
	from, to int // its key groups are from to to-1

	rows  rows.Rows  // of each entry: the length of its name, the name and the value
	index rows.Index // has the rows by the hash of their names
	marks []mark     // by row
	dirty []uint32   // the rows with the mark changed, and rows that have had it
	lists *lists     // nil for a Map

	// size is that of its entries. If uncounted is set, it is only the change since Store.Attach, see Space.unplaced.
	size      Size
	uncounted bool

	memory   int64
	changed  int64 // roughly the bytes that the next snapshot writes
	misses   int64
	hashes   []uint32 // buffer for Prefetch
	fetching fetching
	partial  bool
	era      int     // grows whenever partial changes
	shrinks  int     // how often the rows have got new numbers
	last     uint32  // the row that get or walk has returned last; it may be gone
	hand     uint32  // the next row that evict looks at
	filled   []byte  // the key on disk up to which fill has read; nil at its beginning
	filters  filters // none unless the part is partial
	disk     Disk
	cursor   Cursor // open and not in use; nil if there is none
	seek     []byte // buffer for a key on disk
	streamed []byte // memory for entries that are read from the disk and not cached

	// recentMemory is about the most memory that it has had at the last evictions, and limits its filters. Its present
	// memory would not do, because that is small whenever a dataflow.Spiller is about to spill again.
	recentMemory int64

	name, prefix []byte // buffers of a Multimap
	members      []treeRow
	rewriting    position // of Store.Rewrite
	rewritten    bool

	_ [64]byte // keeps the part of another owner out of the last cache line
}

// Len returns the number of entries if the part is in memory. Otherwise the result may be too high, because only the
// size of a whole space is stored. So 0 always means that the part is empty, but an empty part need not return 0.
func (p *Part) Len() int64 {
	if p.uncounted {
		return p.size.Entries + p.space.unplaced.Entries
	}
	return p.size.Entries
}

// InMemory reports whether all entries are in memory.
func (p *Part) InMemory() bool { return !p.partial }

// likelySize returns the size of the entries, or an estimate of it.
func (p *Part) likelySize() Size {
	if !p.uncounted {
		return p.size
	}
	all, owners := p.space.unplaced, int64(len(p.space.parts))
	return Size{max(0, p.size.Entries+all.Entries/owners), max(0, p.size.Encoded+all.Encoded/owners)}
}

// count sets the size of an uncounted part whose entries are all in memory.
func (p *Part) count() {
	var size Size
	p.eachChange(true, func(name, value []byte, _ bool) bool {
		size = size.plus(Size{1, int64(len(name) + len(value))})
		return true
	})
	p.space.unplaced = p.space.unplaced.plus(Size{p.size.Entries - size.Entries, p.size.Encoded - size.Encoded})
	p.size, p.uncounted = size, false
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

func (p *Part) entry(row uint32) (name, value []byte) { return Cut(p.rows.Get(row)) }

// hashOf uses other bits than the key group does, so that it also spreads the keys of one group.
func hashOf(name []byte) uint32 { return uint32(codecs.KeyHash(name) >> 32) }

// find returns the row of a name in memory, which may be deleted.
func (p *Part) find(hash uint32, name []byte) (row uint32, found bool) {
	return p.index.Find(hash, func(row uint32) bool {
		other, _ := p.entry(row)
		return bytes.Equal(other, name)
	})
}

// load is like find, but looks on the disk too. It caches what it learns there, also that the entry does not exist.
func (p *Part) load(hash uint32, name []byte) (row uint32, found bool) {
	if row, found = p.find(hash, name); found || !p.mayBeOnDisk(&p.filters.keys, name) {
		return row, found
	}
	f := &p.filters.keys
	if p.lists != nil {
		if f = &p.filters.members; !p.mayBeOnDisk(f, name) || p.hasAllMembers(name) {
			return row, false
		}
	}
	c := p.takeCursor()
	p.seek = p.appendKey(p.seek[:0], name)
	if found = c.SeekPrefixGE(p.seek) && bytes.Equal(c.Key(), p.seek); found {
		row = p.add(hash, name, c.Value(), 0)
	} else {
		row = p.add(hash, name, nil, deleted)
	}
	p.misses++
	p.returnCursor(c)
	if !found {
		p.noteAbsent(f)
	}
	return row, true
}

// textBytes returns the size of the text of a row, and encode writes it.
func textBytes(name, value []byte) int {
	return (bits.Len(uint(len(name))|1)+6)/7 + len(name) + len(value)
}

func encode(text, name, value []byte) {
	text = text[binary.PutUvarint(text, uint64(len(name))):]
	copy(text[copy(text, name):], value)
}

// add adds a row to memory.
func (p *Part) add(hash uint32, name, value []byte, m mark) (row uint32) {
	row, text := p.rows.Make(textBytes(name, value))
	encode(text, name, value)
	p.index.Add(hash, row)
	if int(row) == len(p.marks) {
		p.marks = append(p.marks, 0)
	}
	p.marks[row] = m
	p.memory += int64(len(name)+len(value)) + p.space.overhead()
	if p.lists != nil && m&deleted == 0 {
		p.link(row, name)
	}
	return row
}

// drop removes a row from memory. evicted says that its entry still exists.
func (p *Part) drop(row uint32, evicted bool) {
	name, value := p.entry(row)
	if p.lists != nil && p.marks[row]&deleted == 0 {
		p.unlink(row, name, evicted)
	}
	p.memory -= int64(len(name)+len(value)) + p.space.overhead()
	p.index.Remove(hashOf(name), row)
	p.rows.Remove(row)
	p.marks[row] = 0
}

// dropAll is like drop for the rows of deleted entries. It leaves their marks to the caller.
func (p *Part) dropAll(deleted []uint32) {
	if len(deleted) == p.index.Len() {
		p.rows, p.index, p.memory = rows.Rows{}, rows.Index{}, 0
		return
	}
	for some := range slices.Chunk(deleted, PrefetchedKeys) {
		p.rows.Prefetch(some, false)
		for _, row := range some {
			name, value := p.entry(row)
			p.memory -= int64(len(name)+len(value)) + p.space.overhead()
			p.hashes = append(p.hashes, hashOf(name))
		}
		p.index.Touch(p.hashes)
		for i, row := range some {
			p.index.Remove(p.hashes[i], row)
		}
		p.hashes = p.hashes[:0]
	}
	p.rows.RemoveAll(deleted)
}

// replace sets the value of a row, which then exists.
func (p *Part) replace(row uint32, name, value []byte) {
	_, old := p.entry(row)
	p.memory += int64(len(value) - len(old))
	encode(p.rows.Remake(row, textBytes(name, value)), name, value)
	if p.marks[row]&deleted != 0 {
		p.marks[row] &^= deleted
		if p.lists != nil {
			p.link(row, name)
		}
	}
}

// markDeleted marks an existing row as deleted.
func (p *Part) markDeleted(row uint32, name []byte) {
	if p.lists != nil {
		p.unlink(row, name, false)
	}
	if _, old := p.entry(row); p.partial && len(old) > 0 { // otherwise the row is soon dropped
		p.memory -= int64(len(old))
		encode(p.rows.Remake(row, textBytes(name, nil)), name, nil)
	}
	p.marks[row] |= deleted
}

// touch lists a row for the next snapshot.
func (p *Part) touch(row uint32, bytes int) {
	if p.marks[row]&changed == 0 {
		p.dirty = append(p.dirty, row)
		p.changed += int64(bytes + recordBytes)
	}
	p.marks[row] |= changed | used
}

func (p *Part) get(hash uint32, name []byte) (value []byte, found bool) {
	row, found := p.load(hash, name)
	if !found {
		return nil, false
	}
	if p.marks[row] |= used; p.marks[row]&deleted != 0 {
		return nil, false
	}
	_, value = p.entry(row)
	p.last = row
	return value, true
}

// isLast reports whether p.last is the row of a name. An entry is often put or deleted after it was read.
func (p *Part) isLast(name []byte) bool {
	if int(p.last) >= p.rows.Len() || !p.rows.Has(p.last) {
		return false
	}
	other, _ := p.entry(p.last)
	return bytes.Equal(other, name)
}

// put sets an entry, and returns its row. isNew says that it is known not to exist.
func (p *Part) put(name, value []byte, isNew bool) (row uint32) {
	var hash uint32
	row, found := p.last, !isNew && p.isLast(name)
	if !found {
		hash = hashOf(name)
		if isNew {
			row, found = p.find(hash, name)
		} else {
			row, found = p.load(hash, name)
		}
	}
	switch {
	case found && p.marks[row]&deleted == 0:
		_, old := p.entry(row)
		if bytes.Equal(old, value) {
			p.marks[row] |= used
			return row
		}
		if p.marks[row]&changed != 0 {
			p.changed += int64(len(value) - len(old))
		}
		p.size.Encoded += int64(len(value) - len(old))
		p.replace(row, name, value)
		p.touch(row, len(name)+len(value))
		return row
	case !found:
		row = p.add(hash, name, value, unlogged)
	case p.marks[row]&changed == 0:
		p.marks[row] |= unlogged
		p.replace(row, name, value)
	default:
		p.changed += int64(len(value))
		p.replace(row, name, value)
	}
	p.size.Entries++
	p.size.Encoded += int64(len(name) + len(value))
	p.touch(row, len(name)+len(value))
	return row
}

// putIfAbsent sets an entry unless it exists, and reports whether it has.
func (p *Part) putIfAbsent(name, value []byte) (added bool) {
	hash := hashOf(name)
	row, found := p.load(hash, name)
	switch {
	case !found:
		p.size = p.size.plus(Size{1, int64(len(name) + len(value))})
		p.touch(p.add(hash, name, value, unlogged), len(name)+len(value))
	case p.marks[row]&deleted != 0:
		p.put(name, value, true)
	default:
		p.marks[row] |= used
		return false
	}
	return true
}

func (p *Part) delete(name []byte) (found bool) {
	row, found := p.last, p.isLast(name)
	if !found {
		row, found = p.load(hashOf(name), name)
	}
	if !found || p.marks[row]&deleted != 0 {
		return false
	}
	_, value := p.entry(row)
	p.size.Entries--
	p.size.Encoded -= int64(len(name) + len(value))
	if p.marks[row]&changed != 0 {
		p.changed -= int64(len(value))
	}
	p.markDeleted(row, name)
	if p.marks[row]&unlogged == 0 {
		p.touch(row, len(name))
		return true
	}
	p.changed -= int64(len(name) + recordBytes)
	p.marks[row] &^= changed | unlogged
	if !p.partial {
		p.drop(row, false)
	}
	return true
}

// remove is delete for an entry that is known to exist, with a value of the given length.
func (p *Part) remove(name []byte, valueBytes int) {
	if p.partial {
		hash := hashOf(name)
		if _, cached := p.find(hash, name); !cached {
			p.size = p.size.plus(Size{-1, -int64(len(name) + valueBytes)})
			p.touch(p.add(hash, name, nil, deleted), len(name))
			return
		}
	}
	p.delete(name)
}

// restore sets an entry in memory. A partial part has its size from Attach.
func (p *Part) restore(name, value []byte, gone bool) {
	hash := hashOf(name)
	row, found := p.find(hash, name)
	if !p.partial {
		if found {
			_, old := p.entry(row)
			p.size.Entries, p.size.Encoded = p.size.Entries-1, p.size.Encoded-int64(len(name)+len(old))
		}
		if !gone {
			p.size.Entries, p.size.Encoded = p.size.Entries+1, p.size.Encoded+int64(len(name)+len(value))
		}
	}
	switch {
	case !gone && found:
		p.replace(row, name, value)
	case !gone:
		p.add(hash, name, value, 0)
	case !p.partial && found:
		p.drop(row, false)
	case p.partial && !found:
		p.add(hash, name, nil, deleted)
	case p.partial && p.marks[row]&deleted == 0:
		p.markDeleted(row, name)
	}
}
