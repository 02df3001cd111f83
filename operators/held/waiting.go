package held

import (
	"slices"

	"leat/dataflow"
	"leat/operators/internal/journal"
)

// run has rows of one partition that have come together, in the order of their places. They share their memory, which
// has no pointers.
type run struct {
	journal.Link[run]
	source int
	width  int    // columns of each row
	rows   []row  // those that have not been decided on
	data   []byte // of the rows, see appendRow; it never changes once it has been written
	live   int    // bytes of data that belong to rows

	taken     int // so many of the first rows are in Rows.due
	rewritten int // so many of the first rows have been visited by the current rewrite
}

type row struct {
	t        dataflow.Time
	order    int64
	from, to int // in run.data
}

// rowOverhead is the memory of a row besides its data. It allows for a share of its run.
const rowOverhead = 96

func (r *run) place(i int) place { return place{r.rows[i].t, r.source, r.rows[i].order} }

func (r *run) dataOf(i int) []byte { return r.data[r.rows[i].from:r.rows[i].to:r.rows[i].to] }

func (r *run) size() int64 { return int64(r.live + len(r.rows)*rowOverhead) }

// end adds a row whose data has been appended.
func (r *run) end(t dataflow.Time, order int64, from int) {
	r.rows, r.live = append(r.rows, row{t, order, from, len(r.data)}), r.live+len(r.data)-from
}

// removeFirst removes a row that has been taken.
func (r *run) removeFirst() {
	r.live -= r.rows[0].to - r.rows[0].from
	r.rows, r.taken, r.rewritten = r.rows[1:], r.taken-1, max(0, r.rewritten-1)
}

// shrink copies the rows if most of the data belongs to rows that are gone. Otherwise one row that is far ahead in
// event time would keep the memory of a whole batch.
func (r *run) shrink() {
	if 4*r.live >= cap(r.data) {
		return
	}
	data := make([]byte, 0, r.live)
	r.rows = slices.Clone(r.rows)
	for i := range r.rows {
		from := len(data)
		data = append(data, r.dataOf(i)...)
		r.rows[i].from, r.rows[i].to = from, len(data)
	}
	r.data = data
}

// waitingRuns is a heap of the runs that have rows which have not been taken. The run with the first of these is at the
// top. Runs seldom overlap much, so a row usually takes constant time.
type waitingRuns []waitingRun

type waitingRun struct {
	next place // of its first row that has not been taken
	*run
}

func (h *waitingRuns) push(r *run) {
	list := append(*h, waitingRun{r.place(r.taken), r})
	for at := len(list) - 1; at > 0 && list[at].next.before(list[(at-1)/2].next); at = (at - 1) / 2 {
		list[at], list[(at-1)/2] = list[(at-1)/2], list[at]
	}
	*h = list
}

// take takes the first row. The heap must not be empty.
func (h *waitingRuns) take() dueRow {
	list := *h
	r := list[0].run
	first := dueRow{place: list[0].next, run: r, width: r.width, data: r.dataOf(r.taken)}
	if r.taken++; r.taken < len(r.rows) {
		list[0].next = r.place(r.taken)
	} else {
		last := len(list) - 1
		list[0], list[last] = list[last], waitingRun{}
		list = list[:last]
	}
	for at, below := 0, 1; below < len(list); at, below = below, 2*below+1 {
		if below+1 < len(list) && list[below+1].next.before(list[below].next) {
			below++
		}
		if !list[below].next.before(list[at].next) {
			break
		}
		list[at], list[below] = list[below], list[at]
	}
	*h = list
	return first
}

// dueRow is a row that the watermark has passed.
type dueRow struct {
	place
	run   *run // nil for a row from the disk
	width int  // see run.width
	data  []byte
}
