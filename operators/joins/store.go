package joins

import (
	"slices"
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
)

// share has the rows of one source partition that belong to one owner. Process accesses no other state of the owner.
type share struct {
	lane
	spares  int      // the most chunks in spare
	chunks  []*chunk // chunks with live rows; rows that are not yet in the state log are in the last ones
	empty   *chunk   // a new chunk for the next row; nil if the last of chunks has room
	spare   []*chunk // empty chunks for reuse
	waiting rowQueue // rows that the watermark has not passed
	bytes   int64    // of chunks
	live    int64    // part of bytes that belongs to live rows
	written int64    // bytes the next incremental snapshot will take

	late      bool   // a row was late
	unchanged bool   // table: a row had unchanged columns, see owner.complete
	name      []byte // of appendNote
}

// chunk has rows of one source partition in order of arrival. Its slices contain no pointers.
type chunk struct {
	share *share
	rows  []chunkRow
	data  []byte // key and cells of each row
	live  int    // number of rows that are still needed
	saved int    // number of rows that are in the state log

	rewritten, toRewrite int  // the rows between these indexes have yet to be visited by owner.rewrite
	hasNewMarks          bool // a row may be newlyMarked
}

type chunkRow struct {
	t               dataflow.Time
	offset          log.Offset
	at, keyEnd, end uint32 // in data
	gone            bool   // no longer needed
	mark            mark
}

// A chunk is full when it has reached one of these sizes.
const (
	chunkRows  = 1024
	chunkBytes = 64 << 10
)

// maxSpare is the number of chunks whose memory the shares of a partition keep together, unless they are larger than
// maxSpareBytes.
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

func bucketOf(t dataflow.Time, length int64) int64 { return codecs.FloorDiv(int64(t), length) }

// add adds a row whose key and cells have been appended to the data of the chunk that is open. intake.addRun
// does the work of this method and of chunk.add for many rows.
func (s *share) add(c *chunk, t dataflow.Time, offset log.Offset, keyEnd int, data []byte) {
	i := c.add(t, offset, keyEnd, data)
	s.written += c.rows[i].logged()
	s.waiting.add(waitingRow{t, c, i}, offset)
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
	copy(s.chunks[1:], s.chunks[:at])
	s.chunks[0], s.chunks = nil, s.chunks[1:]
	c.rows, c.data, c.saved, c.toRewrite = c.rows[:0], c.data[:0], 0, 0
	if len(s.spare) < s.spares && cap(c.data) <= maxSpareBytes {
		s.spare = append(s.spare, c)
	}
}

// forget removes, by side, the rows before a time. All joined rows that have been made must have been emitted.
func (o *owner) forget(needed [2]dataflow.Time) {
	o.queue.release()
	o.failed = false
	if !o.forgetAll(needed) {
		for side := range o.sides {
			for s := &o.sides[side]; s.len() > 0 && s.row(s.first).t < needed[side]; {
				o.removeFirst(side)
			}
		}
	}
	if o.table {
		o.dropReplaced()
	}
	for side := range o.sides {
		o.sides[side].settle()
	}
	if o.index.len() == 0 && len(o.index.keys) > 64<<10 {
		o.index = keyIndex{}
	}
}

// forgetAll removes all rows in the lists at once if none of them is needed. That is the usual case when a window
// closes.
func (o *owner) forgetAll(needed [2]dataflow.Time) bool {
	if o.table {
		return false
	}
	rows := 0
	for side := range o.sides {
		s := &o.sides[side]
		if s.len() > 0 && s.row(s.end()-1).t >= needed[side] {
			return false
		}
		rows += s.len()
	}
	if 64*rows < o.index.places.Bytes() {
		return false // clearing the hash table would take longer than removing the rows one by one
	}
	for side := range o.sides {
		for s := &o.sides[side]; s.first < s.end(); s.first++ {
			r := s.row(s.first)
			r.chunk.remove(r.i)
		}
	}
	o.index.clear()
	return true
}

// compact copies the live rows of a side to new chunks if its chunks consist mostly of dead rows. All rows must be in
// the state log.
func (o *owner) compact(side int) {
	var bytes, live int64
	for _, s := range o.shares {
		if s.side == side {
			bytes, live = bytes+s.bytes, live+s.live
		}
	}
	if bytes < 2*live+2*chunkBytes/int64(o.peers) {
		return
	}
	for _, s := range o.shares {
		if s.side == side {
			s.chunks, s.spare, s.bytes, s.live = nil, nil, 0, 0
		}
	}
	move := func(from *chunk, i uint32) (*chunk, uint32) {
		r := &from.rows[i]
		c, at := from.share.put(r.t, r.offset, from.keyOf(i), from.cells(i))
		c.rows[at].mark = r.mark
		c.saved++
		return c, at
	}
	list := &o.sides[side]
	for slot := list.first; slot < list.end(); slot++ {
		if r := list.row(slot); r.chunk != nil {
			r.chunk, r.i = move(r.chunk, r.i)
		}
	}
	for _, s := range o.shares {
		if s.side != side {
			continue
		}
		for i := range s.waiting.all() {
			w := &s.waiting.all()[i]
			w.chunk, w.i = move(w.chunk, w.i)
		}
	}
}

// stateBytes is the owner's part of Join.StateBytes. Dead rows and gaps do not count: compact and closeGaps remove
// them.
func (o *owner) stateBytes() int64 {
	var total int64
	for _, s := range o.shares {
		total += s.live + int64(unsafe.Sizeof(waitingRow{}))*int64(len(s.waiting.all()))
	}
	for side := range o.sides {
		total += int64(unsafe.Sizeof(listRow{})) * int64(o.sides[side].len()-o.sides[side].gaps)
	}
	return total + int64(unsafe.Sizeof(keyLists{}))*int64(o.index.len())
}

// changedBytes is the owner's part of Join.ChangedBytes.
func (o *owner) changedBytes() int64 {
	var total int64
	for _, s := range o.shares {
		total += s.written
	}
	return total
}
