// Package blocks keeps sorted records in the keyed store, many of them in one entry. Operators use it for state that
// they write in large sorted runs and read back in order. A record then costs a small part of what an entry does.
//
// The records are in lists, which are the keys of a Multimap:
//
//	block     member  the key of its first record
//	          value   the value of that record, and the key and the value of each further one; each after its length
//	position  member  empty
//	          value   a key: the records up to it are gone, although blocks may still have them
//
// The records of a block are sorted by the bytes of their keys, but the ranges of blocks may overlap. A Queue merges
// the blocks while it reads them. So it keeps a block in memory for each run that has records near its front.
//
// The key of a record is not empty. A list is a set: of records with the same key, any one is read.
package blocks

import (
	"iter"

	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// blockBytes is the size at which a block ends.
const blockBytes = 8 << 10

// Lists has any number of lists. Like the space that it has, it is not safe for concurrent use.
type Lists struct{ blocks *keyed.Multimap }

// NewLists returns Lists whose records are read in order. Blocks do not stay in memory once the disk has them.
func NewLists() Lists {
	l := Lists{keyed.NewMultimap()}
	l.blocks.DoNotCache()
	return l
}

// NewIndexedLists returns Lists whose records are also found by their keys, see Lists.Put. They are stored differently
// from those of NewLists.
func NewIndexedLists() Lists {
	l := Lists{keyed.NewMultimap()}
	l.blocks.FilterByMember()
	return l
}

// Space returns the space of the lists.
func (l Lists) Space() *keyed.Space { return &l.blocks.Space }

// IsEmpty reports whether no list has a record.
func (l Lists) IsEmpty() bool { return l.blocks.Len() == 0 }

// Put adds a record as a block of its own, so that Take can find it. The list must not have the key, and no Queue
// may be reading it.
func (l Lists) Put(list, key, value []byte) {
	l.blocks.Insert(list, key, entry.AppendSized(nil, value))
}

// Fetch prepares calls of Take for some keys, see keyed.Space.Fetch.
func (l Lists) Fetch(list []byte, keys iter.Seq[[]byte]) { l.blocks.FetchMembers(list, keys) }

// Take removes a record that Put has added, and returns its value. No Queue may be reading the list.
func (l Lists) Take(list, key []byte) (value []byte, found bool) {
	stored, found := l.blocks.Get(list, key)
	if !found {
		return nil, false
	}
	l.blocks.Delete(list, key)
	return newCursor(block{key, stored}).value, true
}

// block is an entry of a list. Its bytes never change.
type block struct{ member, records []byte }

// cursor is at a record of a block.
type cursor struct {
	block
	key, value []byte
	rest       []byte // the records after it
	moved      bool   // it is not at the first record
}

// newCursor returns a cursor at the first record of a block.
func newCursor(b block) *cursor {
	c := &cursor{block: b, key: b.member}
	c.value, c.rest = cut(b.records)
	return c
}

// next moves to the next record. At the end it returns false, and leaves the cursor at the last record.
func (c *cursor) next() bool {
	if len(c.rest) == 0 {
		return false
	}
	c.key, c.rest = cut(c.rest)
	c.value, c.rest = cut(c.rest)
	c.moved = true
	return true
}

// remainder returns a block with the records from the cursor on.
func (c *cursor) remainder() block {
	return block{c.key, append(entry.AppendSized(nil, c.value), c.rest...)}
}

// cut returns the first field of some records, and the rest.
func cut(records []byte) (field, rest []byte) {
	if len(records) > 0 && records[0] < 0x80 && int(records[0]) < len(records) { // most fields are short
		end := 1 + int(records[0])
		return records[1:end:end], records[end:]
	}
	r := entry.Reader{Src: records}
	field = r.Sized()
	if r.Bad {
		keyed.Fail(entry.ErrDamaged)
	}
	return field[:len(field):len(field)], r.Src
}
