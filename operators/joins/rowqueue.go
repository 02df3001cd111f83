package joins

import (
	"cmp"
	"slices"
	"sort"

	"leat/dataflow"
	"leat/internal/headroom"
	"leat/log"
)

// waitingRow is a row that has not been moved to the lists yet.
type waitingRow struct {
	t     dataflow.Time
	chunk *chunk
	i     uint32
}

func (w *waitingRow) offset() log.Offset { return w.chunk.rows[w.i].offset }

func (w *waitingRow) compare(other *waitingRow) int {
	if w.t != other.t {
		return cmp.Compare(w.t, other.t)
	}
	return cmp.Compare(w.offset(), other.offset())
}

// rowQueue is a queue of rows in the order of (event time, offset), followed by new rows.
type rowQueue struct {
	rows []waitingRow
	head int // index of the first row in the queue
	new  int // index of the first new row

	mixedTimes   bool       // the event times of the new rows do not ascend
	mixedOffsets bool       // their offsets do not ascend, which happens after a restore
	lastOffset   log.Offset // of the last new row

	moved []waitingRow // buffer of sort
}

func (q *rowQueue) all() []waitingRow { return q.rows[q.head:] }

// add adds a new row.
func (q *rowQueue) add(w waitingRow, offset log.Offset) {
	if last := len(q.rows) - 1; last >= q.new {
		q.mixedTimes = q.mixedTimes || w.t < q.rows[last].t
		q.mixedOffsets = q.mixedOffsets || offset < q.lastOffset
	}
	q.rows, q.lastOffset = append(doubled(q.rows, 1), w), offset
}

// addAll adds the rows of a chunk from an index on.
func (q *rowQueue) addAll(c *chunk, from int) {
	rows := c.rows[from:]
	if len(rows) == 0 {
		return
	}
	q.add(waitingRow{rows[0].t, c, uint32(from)}, rows[0].offset)
	first := len(q.rows) - 1
	q.rows = doubled(q.rows, len(rows)-1)[:first+len(rows)]
	added, mixedTimes, mixedOffsets := q.rows[first:], q.mixedTimes, q.mixedOffsets
	for i := 1; i < len(rows); i++ {
		mixedTimes = mixedTimes || rows[i].t < rows[i-1].t
		mixedOffsets = mixedOffsets || rows[i].offset < rows[i-1].offset
		added[i] = waitingRow{rows[i].t, c, uint32(from + i)}
	}
	q.mixedTimes, q.mixedOffsets, q.lastOffset = mixedTimes, mixedOffsets, rows[len(rows)-1].offset
}

// take removes and returns the rows before a time. They stay valid until sort. There must be no new rows.
func (q *rowQueue) take(before dataflow.Time) []waitingRow {
	all := q.all()
	n := 0
	for n < len(all) && all[n].t < before {
		n++
	}
	q.head += n
	return all[:n]
}

// sort puts the new rows in their places. They are mostly newer than the others, so few rows are moved.
func (q *rowQueue) sort() {
	added := q.rows[q.new:]
	switch {
	case q.mixedOffsets, q.mixedTimes && len(added) < radixRows:
		slices.SortFunc(added, func(a, b waitingRow) int { return a.compare(&b) })
	case q.mixedTimes:
		q.moved = headroom.Grow(q.moved[:0], len(added))[:len(added)]
		copy(added, sortByTime(added, q.moved))
		q.releaseMoved()
	}
	q.mixedTimes, q.mixedOffsets = false, false
	old := q.new - 1
	q.new = len(q.rows)
	if len(added) == 0 || old < q.head || added[0].compare(&q.rows[old]) >= 0 {
		return
	}
	q.moved = append(q.moved[:0], added...)
	for at, rows := len(q.rows)-1, q.moved; len(rows) > 0; at-- {
		if last := len(rows) - 1; old < q.head || rows[last].compare(&q.rows[old]) >= 0 {
			q.rows[at], rows = rows[last], rows[:last]
		} else {
			q.rows[at] = q.rows[old]
			old--
		}
	}
	q.releaseMoved()
}

// radixRows is the minimum number of rows for a radix sort, each pass of which has a fixed cost of 256 counters.
const radixRows = 48

// sortByTime sorts rows by event time, and keeps the order of those with the same time. It is a radix sort that visits
// only the bytes in which the distances from the earliest time differ. These are usually one or two. The result is
// either rows or buffer, which has the same length.
func sortByTime(rows, buffer []waitingRow) []waitingRow {
	earliest := rows[0].t
	for i := range rows {
		earliest = min(earliest, rows[i].t)
	}
	var bits uint64
	for i := range rows {
		bits |= uint64(rows[i].t - earliest)
	}
	from, to := rows, buffer
	for shift := 0; bits>>shift != 0; shift += 8 {
		if byte(bits>>shift) != 0 {
			distribute(to, from, earliest, shift)
			from, to = to, from
		}
	}
	return from
}

// distribute copies rows in the order of one byte of their distance from a time. It keeps the order of rows for which
// that byte is equal.
func distribute(to, from []waitingRow, earliest dataflow.Time, shift int) {
	digit := func(w *waitingRow) byte { return byte(uint64(w.t-earliest) >> shift) }
	var next [256]int
	for i := range from {
		next[digit(&from[i])]++
	}
	sum := 0
	for d, n := range next {
		next[d], sum = sum, sum+n
	}
	for i := range from {
		d := digit(&from[i])
		to[next[d]] = from[i]
		next[d]++
	}
}

// releaseMoved clears the buffer's pointers so that their chunks can be collected, and frees a very large buffer.
func (q *rowQueue) releaseMoved() {
	clear(q.moved)
	if cap(q.moved) > 64<<10 {
		q.moved = nil
	}
}

// settle frees the memory of the rows that have been taken when they are at least half of rows.
func (q *rowQueue) settle() {
	if q.head == 0 || 2*q.head < len(q.rows) {
		return
	}
	n := copy(q.rows, q.rows[q.head:])
	clear(q.rows[n:])
	q.rows, q.new, q.head = q.rows[:n], q.new-q.head, 0
	if cap(q.rows) > 64<<10 && 8*n < cap(q.rows) {
		q.rows = slices.Clone(q.rows)
	}
}

// due returns roughly how many rows sort and take have to move for the rows before a time.
func (q *rowQueue) due(before dataflow.Time) int {
	count := func(rows []waitingRow) int {
		if len(rows) == 0 || rows[0].t >= before {
			return 0
		}
		return sort.Search(len(rows), func(i int) bool { return rows[i].t >= before })
	}
	if q.mixedTimes {
		return count(q.rows[q.head:q.new]) + len(q.rows) - q.new
	}
	return count(q.rows[q.head:q.new]) + count(q.rows[q.new:])
}
