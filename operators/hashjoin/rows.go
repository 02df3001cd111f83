package hashjoin

import (
	"bytes"
	"unsafe"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/dataflow/rows"
	"leat/operators/internal/entry"
)

// A row is stored as its join key and its cells, each after its size. The key is empty if it matches nothing.

// cutRow returns the first of some stored rows.
func cutRow(text []byte) (key, cells, rest []byte) {
	key, rest = keyed.Cut(text)
	cells, rest = keyed.Cut(rest)
	return key, cells, rest
}

// blocks has stored rows in the order in which they came. No row spans two blocks.
type blocks struct {
	list  [][]byte
	bytes int64
}

// add stores a row, and returns where it is.
func (s *blocks) add(key, cells []byte) (block, offset int) {
	const smallest, largest, sizes = 256, 256 << 10, 10
	block = len(s.list) - 1
	if need := len(key) + len(cells) + sizes; block < 0 || cap(s.list[block])-len(s.list[block]) < need {
		s.list, block = append(s.list, make([]byte, 0, max(need, smallest, int(min(s.bytes, largest))))), block+1
	}
	offset = len(s.list[block])
	s.list[block] = entry.AppendSized(entry.AppendSized(s.list[block], key), cells)
	s.bytes += int64(len(s.list[block]) - offset)
	return block, offset
}

// pop removes the first row and returns it.
func (s *blocks) pop() (key, cells []byte) {
	key, cells, rest := cutRow(s.list[0])
	s.bytes -= int64(len(s.list[0]) - len(rest))
	s.list[0] = rest
	if len(rest) == 0 {
		s.list[0], s.list = nil, s.list[1:]
	}
	return key, cells
}

// none stands for no row of a table.
const none = ^uint32(0)

// table finds rows by their join keys.
type table struct {
	blocks
	links []link     // by row
	index rows.Index // has the first row of each key
}

type link struct {
	block, offset uint32
	next          uint32 // with the same key
	last          uint32 // with the same key; only the first one has it
	matched       bool
}

func hashOf(key []byte) uint32 { return uint32(codecs.KeyHash(key) >> 32) }

func (t *table) row(number uint32) (key, cells []byte) {
	l := &t.links[number]
	key, cells, _ = cutRow(t.list[l.block][l.offset:])
	return key, cells
}

// first returns the first row with a key.
func (t *table) first(key []byte) uint32 {
	number, found := t.index.Find(hashOf(key), func(number uint32) bool {
		own, _ := t.row(number)
		return bytes.Equal(own, key)
	})
	if !found {
		return none
	}
	return number
}

func (t *table) insert(key, cells []byte) {
	block, offset := t.add(key, cells)
	number := uint32(len(t.links))
	t.links = append(t.links, link{block: uint32(block), offset: uint32(offset), next: none, last: number})
	if first := t.first(key); first != none {
		t.links[t.links[first].last].next, t.links[first].last = number, number
	} else if len(key) > 0 {
		t.index.Add(hashOf(key), number)
	}
}

func (t *table) memory() int64 {
	return t.bytes + int64(len(t.links))*int64(unsafe.Sizeof(link{})) + int64(t.index.Bytes())
}
