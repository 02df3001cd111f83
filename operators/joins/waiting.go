package joins

import (
	"cmp"
	"slices"
	"sort"

	"leat/dataflow"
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
	rows  []waitingRow
	head  int          // index of the first row in the queue
	new   int          // index of the first new row
	mixed bool         // the new rows are not in order
	moved []waitingRow // of sort
}

func (q *rowQueue) all() []waitingRow { return q.rows[q.head:] }

// add adds a new row.
func (q *rowQueue) add(w waitingRow) {
	if last := len(q.rows) - 1; last >= q.new && w.t <= q.rows[last].t && w.compare(&q.rows[last]) < 0 {
		q.mixed = true
	}
	q.rows = append(doubled(q.rows, 1), w)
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
	if q.mixed {
		slices.SortFunc(added, func(a, b waitingRow) int { return a.compare(&b) })
		q.mixed = false
	}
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
	clear(q.moved)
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
	if q.mixed {
		return count(q.rows[q.head:q.new]) + len(q.rows) - q.new
	}
	return count(q.rows[q.head:q.new]) + count(q.rows[q.new:])
}

// gather puts the new rows of all partitions in their order.
func (o *owner) gather() {
	for _, s := range o.shares {
		q := &s.waiting
		if q.new == len(q.rows) {
			continue
		}
		q.sort()
		q.settle()
	}
}

// dropGone removes obsolete restored rows: those before a time, and duplicates. Of a row of a table that has been
// completed, it keeps the complete version.
func (o *owner) dropGone(s *share, before dataflow.Time) {
	q := &s.waiting
	q.sort()
	kept := q.rows[:q.head]
	for _, w := range q.all() {
		last := len(kept) - 1
		twice := last >= q.head && kept[last].compare(&w) == 0
		if twice && s.unchanged && o.noteOf(new(w.chunk.view(w.i))).unchanged == nil {
			kept[last], w = w, kept[last]
		}
		if twice || w.t < before {
			w.chunk.remove(w.i)
			continue
		}
		kept = append(kept, w)
	}
	clear(q.rows[len(kept):])
	q.rows, q.new = kept, len(kept)
}

// takenRows is about how many rows of a partition are merged with those of the others at a time. It keeps the buffers
// in the processor's cache when a large window closes.
const takenRows = 1024

// take moves the waiting rows before arrived to the lists.
func (o *owner) take(arrived dataflow.Time) {
	for side := range o.sides {
		for before := dataflow.MinTime; before < arrived; {
			before = arrived
			for _, s := range o.shares {
				if rows := s.waiting.all(); s.side == side && len(rows) > takenRows {
					before = min(before, rows[takenRows].t.Plus(1))
				}
			}
			o.takeSide(side, before)
		}
	}
}

// takeSide moves the waiting rows of a side before a time to the lists.
func (o *owner) takeSide(side int, before dataflow.Time) {
	o.runs = o.runs[:0]
	for _, s := range o.shares {
		if s.side != side {
			continue
		}
		if taken := s.waiting.take(before); len(taken) > 0 {
			o.runs = append(o.runs, taken)
		}
	}
	if len(o.runs) == 0 {
		return
	}
	runs := o.runs
	rows := o.mergeRuns()
	if side == Right && o.edits != nil {
		o.appendEdited(rows)
	} else {
		o.appendAll(side, rows)
	}
	clear(runs)
	for i := range o.merged {
		clear(o.merged[i])
		if cap(o.merged[i]) > 64<<10 {
			o.merged[i] = nil // the memory of a huge list is not kept for the next one
		}
		o.merged[i] = o.merged[i][:0]
	}
}

// mergeRuns merges the sorted runs into one list. Of rows with equal times, those of earlier runs come first.
func (o *owner) mergeRuns() []waitingRow {
	for turn := 0; len(o.runs) > 1; turn++ {
		to := o.merged[turn%2][:0]
		runs := o.runs[:0]
		for k := 0; k < len(o.runs); k += 2 {
			from := len(to)
			if k+1 < len(o.runs) {
				to = mergeTwo(to, o.runs[k], o.runs[k+1])
			} else {
				to = append(to, o.runs[k]...)
			}
			runs = append(runs, to[from:])
		}
		o.merged[turn%2], o.runs = to, runs
	}
	return o.runs[0]
}

func mergeTwo(to, a, b []waitingRow) []waitingRow {
	for len(a) > 0 && len(b) > 0 {
		if b[0].t < a[0].t {
			to, b = append(to, b[0]), b[1:]
		} else {
			to, a = append(to, a[0]), a[1:]
		}
	}
	return append(append(to, a...), b...)
}
