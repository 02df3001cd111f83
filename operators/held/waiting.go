package held

import (
	"container/heap"
	"slices"
)

// waitingRows is a priority queue of rows by their places. Most rows come in order, and those take constant time.
type waitingRows struct {
	ordered []*row // each came after the one before it
	others  rowHeap
}

func (q *waitingRows) push(r *row) {
	if n := len(q.ordered); n == 0 || q.ordered[n-1].before(r.place) {
		q.ordered = append(q.ordered, r)
	} else {
		heap.Push(&q.others, r)
	}
}

// first returns the first row, or nil if there is none.
func (q *waitingRows) first() *row {
	switch {
	case len(q.others) > 0 && (len(q.ordered) == 0 || q.others[0].before(q.ordered[0].place)):
		return q.others[0]
	case len(q.ordered) > 0:
		return q.ordered[0]
	}
	return nil
}

// remove removes a row that first has returned.
func (q *waitingRows) remove(first *row) {
	if len(q.ordered) > 0 && q.ordered[0] == first {
		q.ordered[0], q.ordered = nil, q.ordered[1:]
	} else {
		heap.Pop(&q.others)
	}
}

// all returns a new list of the rows, in no particular order.
func (q *waitingRows) all() []*row { return slices.Concat(q.ordered, q.others) }

// rowHeap is a heap with the first row at the top.
type rowHeap []*row

func (h rowHeap) Len() int           { return len(h) }
func (h rowHeap) Less(i, j int) bool { return h[i].before(h[j].place) }
func (h rowHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *rowHeap) Push(x any)        { *h = append(*h, x.(*row)) }
func (h *rowHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return x
}
