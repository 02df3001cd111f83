package joins

import (
	"bytes"
	"hash/maphash"
	"slices"
	"unsafe"

	"leat/dataflow"
	"leat/dataflow/rows"
	"leat/log"
)

// share is the state of one source partition. Process accesses no other state.
type share struct {
	side    int
	source  uint32
	number  uint32     // number of the partition within its side
	chunks  []*chunk   // chunks with live rows; rows that are not yet in the state log are in the last ones
	empty   *chunk     // a new chunk for the next row; nil if the last of chunks has room
	spare   []*chunk   // empty chunks for reuse
	waiting rowQueue   // rows that the watermark has not passed
	bytes   int64      // of chunks
	live    int64      // part of bytes that belongs to live rows
	written int64      // bytes the next incremental snapshot will take
	next    log.Offset // next offset to assign to a row of another join, which has none of its own

	late      bool   // a row was late
	unchanged bool   // table: a row had unchanged columns, see Join.complete
	name      []byte // of appendNote
}

// chunk has rows of one source partition in order of arrival. Its slices contain no pointers.
type chunk struct {
	share *share
	rows  []chunkRow
	data  []byte // key and cells of each row
	live  int    // number of rows that are still needed
	saved int    // number of rows that are in the state log

	rewritten, toRewrite int // the rows between these indexes have yet to be visited by Join.Rewrite
}

type chunkRow struct {
	t               dataflow.Time
	offset          log.Offset
	at, keyEnd, end uint32 // in data
	gone            bool   // no longer needed
}

// A chunk is full when it has reached one of these sizes.
const (
	chunkRows  = 1024
	chunkBytes = 64 << 10
)

// maxSpare is the number of chunks whose memory a share keeps, unless they are larger than maxSpareBytes.
const (
	maxSpare      = 16
	maxSpareBytes = 2 * chunkBytes
)

// keyOf returns the canonical key of a row, a view. It is empty for a row that cannot match.
func (c *chunk) keyOf(i uint32) []byte {
	r := &c.rows[i]
	return c.data[r.at:r.keyEnd:r.keyEnd]
}

// cells returns the stored columns of a row, encoded by entry.AppendValue; a view.
func (c *chunk) cells(i uint32) []byte {
	r := &c.rows[i]
	return c.data[r.keyEnd:r.end:r.end]
}

func (c *chunk) full() bool { return len(c.rows) >= chunkRows || len(c.data) >= chunkBytes }

func (c *chunk) bytes() int64 { return int64(len(c.rows))*rowBytes + int64(len(c.data)) }

const rowBytes = int64(unsafe.Sizeof(chunkRow{}))

func (r *chunkRow) bytes() int64 { return rowBytes + int64(r.end-r.at) }

// logged returns the approximate size of the row's entry in the state log.
func (r *chunkRow) logged() int64 { return entryBytes + int64(r.end-r.at) }

func bucketOf(t dataflow.Time, length int64) int64 {
	n := int64(t) / length
	if int64(t)%length < 0 {
		n--
	}
	return n
}

// add adds a row whose key and cells have been appended to the data of the chunk that is open.
func (s *share) add(c *chunk, t dataflow.Time, offset log.Offset, keyEnd int, data []byte) {
	i := c.add(t, offset, keyEnd, data)
	s.written += c.rows[i].logged()
	s.waiting.add(waitingRow{t, c, i})
}

// open returns the chunk that takes the next row.
func (s *share) open() *chunk {
	if last := len(s.chunks) - 1; last >= 0 && !s.chunks[last].full() {
		return s.chunks[last]
	}
	if s.empty == nil {
		s.empty = s.newChunk()
	}
	return s.empty
}

// put adds a row, and copies its key and cells into the open chunk.
func (s *share) put(t dataflow.Time, offset log.Offset, key, cells []byte) (c *chunk, i uint32) {
	c = s.open()
	data := append(c.data, key...)
	return c, c.add(t, offset, len(data), append(data, cells...))
}

// add adds a row. data is c.data with the row's key and then its cells appended. The key ends at keyEnd.
func (c *chunk) add(t dataflow.Time, offset log.Offset, keyEnd int, data []byte) (i uint32) {
	if c == c.share.empty {
		c.share.chunks, c.share.empty = append(c.share.chunks, c), nil
	}
	c.rows = append(c.rows, chunkRow{})
	r := &c.rows[len(c.rows)-1]
	r.t, r.offset = t, offset
	r.at, r.keyEnd, r.end = uint32(len(c.data)), uint32(keyEnd), uint32(len(data))
	c.data = data
	c.live++
	c.share.bytes += r.bytes()
	c.share.live += r.bytes()
	return uint32(len(c.rows) - 1)
}

func (s *share) newChunk() *chunk {
	if last := len(s.spare) - 1; last >= 0 {
		c := s.spare[last]
		s.spare[last], s.spare = nil, s.spare[:last]
		return c
	}
	c := &chunk{share: s}
	if last := len(s.chunks) - 1; last >= 0 { // expect the same size as that of the last one
		c.rows = make([]chunkRow, 0, len(s.chunks[last].rows))
		c.data = make([]byte, 0, min(len(s.chunks[last].data)*9/8, maxSpareBytes))
	}
	return c
}

// remove marks a row as no longer needed, and frees the chunk with its last live row.
func (c *chunk) remove(i uint32) {
	r, s := &c.rows[i], c.share
	r.gone = true
	s.live -= r.bytes()
	if int(i) >= c.saved {
		s.written -= r.logged()
	}
	if c.live--; c.live > 0 {
		return
	}
	s.bytes -= c.bytes()
	at := slices.Index(s.chunks, c) // found quickly: mostly one of the first chunks
	s.chunks = slices.Delete(s.chunks, at, at+1)
	c.rows, c.data, c.saved, c.toRewrite = c.rows[:0], c.data[:0], 0, 0
	if len(s.spare) < maxSpare && cap(c.data) <= maxSpareBytes {
		s.spare = append(s.spare, c)
	}
}

// sideRows has the rows of one side that the watermark has passed.
type sideRows struct {
	rows  []listRow
	base  int64 // slot of rows[0], which may already be removed from the list
	first int64 // slot of the first row in the list
	swept int64 // slot of the first row that has not been joined yet
	gaps  int   // table: number of dropped rows in the list, see dropReplaced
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
	places rows.Index // indexes in keys
	keys   []keyLists
	unused []uint32
}

var seed = maphash.MakeSeed()

// keyLists has the lists of one key, by side. A slot is -1 if there is no row.
type keyLists struct {
	first, last [2]int64
	cursor      [2]int64 // searches start at this row, see Join.first
	hash        uint32
}

var noLists = keyLists{first: [2]int64{-1, -1}, last: [2]int64{-1, -1}, cursor: [2]int64{-1, -1}}

func (x *keyIndex) clear() {
	x.places.Clear()
	x.keys, x.unused = x.keys[:0], x.unused[:0]
}

func (x *keyIndex) len() int { return len(x.keys) - len(x.unused) }

// keyOf returns the canonical key for an index in keyIndex.keys.
func (l *lists) keyOf(key uint32) []byte {
	k := &l.index.keys[key]
	for side, slot := range k.first {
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
	if id, found := l.index.places.Find(uint32(maphash.Bytes(seed, key)), is); found {
		return id
	}
	return noKey
}

// find returns the index of a key in keyIndex.keys, and adds the key if necessary.
func (l *lists) find(key []byte) uint32 {
	x, hash := &l.index, uint32(maphash.Bytes(seed, key))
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
}

// append adds a row at the end of the lists of its side and its key.
func (l *lists) append(side int, w *waitingRow) {
	s, id := &l.sides[side], noKey
	if key := w.chunk.keyOf(w.i); len(key) > 0 {
		id = l.find(key)
	}
	slot := s.end()
	s.rows = append(doubled(s.rows, 1), listRow{})
	r := s.row(slot)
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
	return slices.Grow(s, max(n, len(s)))
}

// link adds a row at the end of the list of its key.
func (l *lists) link(side int, slot int64, r *listRow) {
	k := &l.index.keys[r.key]
	if r.prev = k.last[side]; r.prev >= 0 {
		l.sides[side].row(r.prev).next = slot
	} else {
		k.first[side] = slot
	}
	if k.last[side] = slot; k.cursor[side] < 0 {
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

// forget is called when all joined rows before final have been emitted. It removes the rows that are no longer needed.
func (j *Join) forget() {
	if j.final > j.progress.t {
		j.progress = progress{t: j.final, changed: true}
	}
	needed := [2]dataflow.Time{j.reach.needed(Left, j.final), j.reach.needed(Right, j.final)}
	if !j.forgetAll(needed) {
		for side := range j.sides {
			for s := &j.sides[side]; s.len() > 0 && s.row(s.first).t < needed[side]; {
				j.removeFirst(side)
			}
		}
	}
	if j.table {
		j.dropReplaced()
	}
	for side := range j.sides {
		j.sides[side].settle()
	}
	if j.index.len() == 0 && len(j.index.keys) > 64<<10 {
		j.index = keyIndex{}
	}
}

// forgetAll removes all rows in the lists at once if none of them is needed. That is the usual case when a window
// closes.
func (j *Join) forgetAll(needed [2]dataflow.Time) bool {
	if j.table {
		return false
	}
	rows := 0
	for side := range j.sides {
		s := &j.sides[side]
		if s.len() > 0 && s.row(s.end()-1).t >= needed[side] {
			return false
		}
		rows += s.len()
	}
	if 64*rows < j.index.places.Bytes() {
		return false // clearing the hash table would take longer than removing the rows one by one
	}
	for side := range j.sides {
		for s := &j.sides[side]; s.first < s.end(); s.first++ {
			r := s.row(s.first)
			r.chunk.remove(r.i)
		}
	}
	j.index.clear()
	return true
}

// compact copies the live rows of a side to new chunks if its chunks consist mostly of dead rows. All rows must be in
// the state log.
func (j *Join) compact(side int) {
	var bytes, live int64
	for _, s := range j.shares {
		if s.side == side {
			bytes, live = bytes+s.bytes, live+s.live
		}
	}
	if bytes < 2*live+2*chunkBytes {
		return
	}
	for _, s := range j.shares {
		if s.side == side {
			s.chunks, s.spare, s.bytes, s.live = nil, nil, 0, 0
		}
	}
	move := func(from *chunk, i uint32) (*chunk, uint32) {
		r := &from.rows[i]
		c, at := from.share.put(r.t, r.offset, from.keyOf(i), from.cells(i))
		c.saved++
		return c, at
	}
	list := &j.sides[side]
	for slot := list.first; slot < list.end(); slot++ {
		if r := list.row(slot); r.chunk != nil {
			r.chunk, r.i = move(r.chunk, r.i)
		}
	}
	for _, s := range j.shares {
		if s.side != side {
			continue
		}
		for i := range s.waiting.all() {
			w := &s.waiting.all()[i]
			w.chunk, w.i = move(w.chunk, w.i)
		}
	}
}

// StateBytes implements dataflow.Stateful. Dead rows and gaps do not count; compact and closeGaps remove them.
func (j *Join) StateBytes() int64 {
	if j.restored {
		j.gather() // remove obsolete rows from the state log first
	}
	var total int64
	for _, s := range j.shares {
		total += s.live + int64(unsafe.Sizeof(waitingRow{}))*int64(len(s.waiting.all()))
	}
	for side := range j.sides {
		total += int64(unsafe.Sizeof(listRow{})) * int64(j.sides[side].len()-j.sides[side].gaps)
	}
	return total + int64(unsafe.Sizeof(keyLists{}))*int64(j.index.len())
}

// ChangedBytes implements dataflow.Stateful.
func (j *Join) ChangedBytes() int64 {
	var total int64
	for _, s := range j.shares {
		total += s.written
	}
	return total
}
