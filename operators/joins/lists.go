package joins

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"slices"
	"sort"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/rows"
	"leat/internal/headroom"
)

// sideRows has the rows of one side that the watermark has passed.
type sideRows struct {
	rows     []listRow
	base     int64 // slot of rows[0], which may already be removed from the list
	first    int64 // slot of the first row in the list
	unjoined int64 // slot of the first row that has not been joined yet
	gaps     int   // table: number of dropped rows in the list, see dropReplaced
}

// listRow is a row in two lists: that of its side and that of its key. The list of a side is ordered by (event time,
// partition, offset). The slot of a row is its position there, counted from the first row that was ever added.
type listRow struct {
	t          dataflow.Time
	chunk      *chunk
	prev, next int64  // slots of the neighbours with the same key and side, -1 for none; prev may have been removed
	i          uint32 // in chunk
	key        uint32 // index in keyIndex.keys, noKey for a row that cannot match
}

func (s *sideRows) row(slot int64) *listRow { return &s.rows[slot-s.base] }

func (s *sideRows) end() int64 { return s.base + int64(len(s.rows)) }

func (s *sideRows) len() int { return int(s.end() - s.first) }

// count returns the number of rows from a slot on that are before a time.
func (s *sideRows) count(from int64, before dataflow.Time) int {
	rows := s.rows[max(from, s.first)-s.base:]
	if len(rows) == 0 || rows[0].t >= before {
		return 0
	}
	return sort.Search(len(rows), func(i int) bool { return rows[i].t >= before })
}

// settle frees the memory of removed rows when they are at least half of rows.
func (s *sideRows) settle() {
	gone := int(s.first - s.base)
	if 2*gone < len(s.rows) {
		return
	}
	n := copy(s.rows, s.rows[gone:])
	clear(s.rows[n:])
	s.rows, s.base = s.rows[:n], s.first
	if cap(s.rows) > 64<<10 && 8*n < cap(s.rows) {
		s.rows = slices.Clone(s.rows)
	}
}

// lists has the rows of both sides that the watermark has passed, by side and by key.
type lists struct {
	sides [2]sideRows
	index keyIndex
}

const noKey = ^uint32(0)

// keyIndex finds the lists of a key.
type keyIndex struct {
	places  rows.Index // indexes in keys
	keys    []keyLists
	unused  []uint32
	reached map[uint32]*reached // by index in keys, for the hot keys of a semi or an anti join
}

var seed = maphash.MakeSeed()

// indexHash returns the hash of a key in a keyIndex. Unlike codecs.KeyHash, producers cannot predict it.
func indexHash(key []byte) uint32 { return uint32(maphash.Bytes(seed, key)) }

// keyLists has the lists of one key, by side. A slot is -1 if there is no row.
type keyLists struct {
	first, last [2]int64
	cursor      [2]int64 // searches start at this row, see owner.first
	hash        uint32
}

var noLists = keyLists{first: [2]int64{-1, -1}, last: [2]int64{-1, -1}, cursor: [2]int64{-1, -1}}

func (x *keyIndex) clear() {
	x.places.Clear()
	x.keys, x.unused, x.reached = x.keys[:0], x.unused[:0], nil
}

func (x *keyIndex) len() int { return len(x.keys) - len(x.unused) }

// keyOf returns the canonical key for an index in keyIndex.keys.
func (l *lists) keyOf(key uint32) []byte {
	k := &l.index.keys[key]
	for side, slot := range k.last { // the last rows are the most likely to be in the processor's cache
		if slot >= 0 {
			r := l.sides[side].row(slot)
			return r.chunk.keyOf(r.i)
		}
	}
	return nil
}

// lookup returns the index of a key in keyIndex.keys, noKey if it has no rows.
func (l *lists) lookup(key []byte) uint32 {
	is := func(id uint32) bool { return bytes.Equal(l.keyOf(id), key) }
	if id, found := l.index.places.Find(indexHash(key), is); found {
		return id
	}
	return noKey
}

// find returns the index of a key in keyIndex.keys, and adds the key if necessary.
func (l *lists) find(key []byte, hash uint32) uint32 {
	x := &l.index
	id, found := x.places.Find(hash, func(id uint32) bool { return bytes.Equal(l.keyOf(id), key) })
	if found {
		return id
	}
	id = uint32(len(x.keys))
	if last := len(x.unused) - 1; last >= 0 {
		id = x.unused[last]
		x.unused = x.unused[:last]
	} else {
		x.keys = append(doubled(x.keys, 1), keyLists{})
	}
	x.keys[id] = noLists
	x.keys[id].hash = hash
	x.places.Add(hash, id)
	return id
}

// remove removes a key without rows.
func (x *keyIndex) remove(id uint32) {
	x.places.Remove(x.keys[id].hash, id)
	x.unused = append(x.unused, id)
	delete(x.reached, id)
}

// appendAll appends rows in their order. They have mostly left the processor's cache while they waited. So it first
// reads the keys of several rows in a short loop, in which the processor fetches many of them at once.
func (l *lists) appendAll(side int, rows []waitingRow) {
	const groupRows, fewRows = 64, 4
	if len(rows) <= fewRows {
		for i := range rows {
			l.append(side, &rows[i], indexHash(rows[i].chunk.keyOf(rows[i].i)))
		}
		return
	}
	var (
		recent      recentKeys
		numbers     [groupRows]uint64
		ids, hashes [groupRows]uint32
		unknown     [groupRows]uint8 // indexes of the rows whose keys are not recent
	)
	s := &l.sides[side]
	s.rows = doubled(s.rows, len(rows))
	for group := range slices.Chunk(rows, groupRows) {
		for i := range group {
			numbers[i] = numberOf(group[i].chunk.keyOf(group[i].i))
		}
		n := 0
		for i := range group {
			r := recent.at(numbers[i])
			ids[i] = r.id
			if r.number != numbers[i] || r.number == 0 {
				ids[i], unknown[n] = noKey, uint8(i)
				n++
			}
		}
		for k, i := range unknown[:n] {
			hashes[k] = indexHash(group[i].chunk.keyOf(group[i].i))
		}
		l.index.places.Touch(hashes[:n])
		n = 0
		for i := range group {
			if ids[i] != noKey {
				l.appendTo(side, &group[i], ids[i])
				continue
			}
			*recent.at(numbers[i]) = recentKey{numbers[i], l.append(side, &group[i], hashes[n])}
			n++
		}
	}
}

// recentKeys has the indexes in keyIndex.keys of some keys that are numbers. It is valid until a key is removed.
type recentKeys [256]recentKey

type recentKey struct {
	number uint64 // see numberOf
	id     uint32
}

func (r *recentKeys) at(number uint64) *recentKey { return &r[byte(spread(int64(number^number>>32)))] }

// numberOf returns a word that identifies a key with a single small number. It returns 0 for other keys.
func numberOf(key []byte) uint64 {
	if !codecs.IsShortNumberKey(key) {
		return 0
	}
	return binary.BigEndian.Uint64(key[1:])
}

// append adds a row at the end of the lists of its side and its key, and returns the index of the key. hash is the
// indexHash of the key.
func (l *lists) append(side int, w *waitingRow, hash uint32) (id uint32) {
	id = noKey
	if key := w.chunk.keyOf(w.i); len(key) > 0 {
		id = l.find(key, hash)
	}
	l.sides[side].rows = doubled(l.sides[side].rows, 1)
	l.appendTo(side, w, id)
	return id
}

// appendTo is like append for a key whose index is known. The list of the side must have room.
func (l *lists) appendTo(side int, w *waitingRow, id uint32) {
	s := &l.sides[side]
	slot := s.end()
	s.rows = s.rows[:len(s.rows)+1]
	r := &s.rows[len(s.rows)-1]
	r.t, r.chunk, r.i, r.key, r.prev, r.next = w.t, w.chunk, w.i, id, -1, -1
	if id != noKey {
		l.link(side, slot, r)
	}
}

// doubled returns s with room for n more elements, and doubles its capacity if it is full. append would grow a long
// slice by only a quarter, and so copy it more often.
func doubled[T any](s []T, n int) []T {
	if n <= cap(s)-len(s) {
		return s
	}
	return headroom.Grow(s, max(n, len(s)))
}

// link adds a row at the end of the list of its key.
func (l *lists) link(side int, slot int64, r *listRow) {
	k := &l.index.keys[r.key]
	if r.prev = k.last[side]; r.prev >= 0 {
		l.sides[side].row(r.prev).next = slot
	} else {
		k.first[side] = slot
	}
	k.last[side] = slot
	if k.cursor[side] < 0 {
		k.cursor[side] = slot
	}
}

// removeFirst removes the first row of a side from the lists.
func (l *lists) removeFirst(side int) {
	s := &l.sides[side]
	slot, r := s.first, s.row(s.first)
	if r.chunk == nil { // replaced in a table
		s.first++
		s.gaps--
		return
	}
	if r.key != noKey {
		k := &l.index.keys[r.key]
		k.first[side] = r.next
		if k.cursor[side] == slot {
			k.cursor[side] = r.next
		}
		if r.next < 0 {
			k.last[side] = -1
		}
		if k.first[Left] < 0 && k.first[Right] < 0 {
			l.index.remove(r.key)
		}
	}
	r.chunk.remove(r.i)
	r.chunk = nil
	s.first++
}
