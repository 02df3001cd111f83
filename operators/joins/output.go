package joins

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/operators"
)

// When the watermark rises, each owner puts the first joined rows of its keys into its queue. The join merges the
// queues into a batch, and lets the owners refill them when one runs low. Rows leave the queues only when they have
// been emitted, and the owners forget rows only when all queues are done. So a snapshot between two batches has every
// row that the joined rows after the progress are made of.

// Limits of a batch of joined rows with one worker. More workers get larger batches, see Join.limits.
const (
	batchRows  = 1024
	batchBytes = 256 << 10 // of cells, about
)

// joined is a joined row.
type joined struct {
	t     dataflow.Time
	pair  pair
	cells [2][]byte // by side: views of chunks, nil for a side without a row
}

func (p *joined) before(other *joined) bool {
	if p.t != other.t {
		return p.t < other.t
	}
	return p.pair.compare(&other.pair) < 0
}

// queue has the next joined rows of an owner, in their order.
type queue struct {
	rows   []joined
	head   int  // index of the first row that has not been emitted
	cursor int  // index of the first row that merge has not taken
	more   bool // the owner may have further joined rows before Join.final
}

func (q *queue) len() int { return len(q.rows) - q.head }

// compact drops the rows that have been emitted.
func (q *queue) compact() {
	if q.head > 0 {
		q.rows, q.head = slices.Delete(q.rows, 0, q.head), 0
	}
}

// release empties a queue whose rows have all been emitted. The memory of a huge one is not kept.
func (q *queue) release() {
	q.compact()
	if cap(q.rows) > 8*batchRows {
		q.rows = nil
	}
}

// limits returns the limits of a batch, and the length below which a queue has to be refilled. The bytes grow little
// with the workers, because a batch that the epoch has no room for has to be filled and encoded again.
func (j *Join) limits() (rows, bytes, low int) {
	rows, bytes = batchRows*min(j.workers.Len(), 4), batchBytes
	if j.workers.Len() > 1 {
		bytes += batchBytes / 4
	}
	return rows, bytes, max(batchRows/2, rows/len(j.owners))
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (j *Join) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	defer func() { j.emitting, err = !done, cmp.Or(err, j.owners[0].unknown) }() // a table with edits has one owner
	defer j.reportUnmatched(out)
	j.dropObsolete()
	if j.arrivals != nil {
		return j.arrivals.advance(w, out)
	}
	if j.isSpilled() {
		return j.onWatermarkSpilled(w, out)
	}
	j.refill()
	if !j.hasQueued() {
		j.start(w)
		if !j.hasQueued() {
			j.forget()
			return true, nil
		}
	}
	j.merge()
	rows, err := j.emitMerged(slices.ContainsFunc(j.owners, func(o *owner) bool { return o.failed }), out)
	for _, q := range j.from[:rows] {
		q.head++
	}
	return false, err
}

// emitMerged emits the first rows of j.merged, and returns their number. That is 0 if the output is full. mayFail says
// that the condition may fail for some of them.
func (j *Join) emitMerged(mayFail bool, out dataflow.Emitter) (rows int, err error) {
	defer clear(j.merged)
	for rows = len(j.merged); ; {
		j.fill(j.merged[:rows])
		j.dead = j.dead[:0]
		if mayFail {
			j.deselectFailed()
		}
		sent, fewer, err := dataflow.TryEmit(out, &j.out)
		if fewer > 0 {
			rows = fewer
			continue
		}
		if !sent {
			return 0, err
		}
		operators.Report(j.dead, &j.out, out)
		j.countEmitted(j.merged[:rows])
		last := j.merged[rows-1]
		j.progress = progress{t: last.t, some: true, pair: last.pair, changed: true}
		return rows, nil
	}
}

func (j *Join) hasQueued() bool {
	return slices.ContainsFunc(j.owners, func(o *owner) bool { return o.queue.len() > 0 })
}

// start lets the owners move the rows that have arrived to their lists, and make the first joined rows that are final.
func (j *Join) start(w dataflow.Time) {
	arrived := j.reach.arrived(w)
	j.final = max(j.final, j.reach.final(w))
	tried := j.advanceTried()
	_, _, low := j.limits()
	j.each(j.sum(func(o *owner) int { return o.due(arrived, j.final) }), func(o *owner) {
		o.gather()
		o.take(arrived)
		o.countListed(tried, j.final)
		o.match(j.final, 2*low)
	})
}

// refill lets the owners make further joined rows if the queue of one has run low.
func (j *Join) refill() {
	_, _, low := j.limits()
	if !slices.ContainsFunc(j.owners, func(o *owner) bool { return o.queue.more && o.queue.len() < low }) {
		return
	}
	j.each(low*len(j.owners), func(o *owner) {
		if o.queue.more && o.queue.len() < low*3/2 {
			o.match(j.final, 2*low)
		}
	})
}

// merge lists the rows of the next batch, at least one. It stops at the end of a queue whose owner has more rows,
// because the next of those may come before the rest of the other queues.
func (j *Join) merge() {
	heads := j.heads[:0]
	for _, o := range j.owners {
		if q := &o.queue; q.len() > 0 {
			q.cursor, heads = q.head, append(heads, q)
		}
	}
	j.heads = heads
	for at := len(heads)/2 - 1; at >= 0; at-- {
		sink(heads, at)
	}
	merged, from := j.merged[:0], j.from[:0]
	for rows, bytes, _ := j.limits(); len(heads) > 0 && len(merged) < rows && bytes > 0; {
		q := heads[0]
		p := &q.rows[q.cursor]
		merged, from = append(merged, p), append(from, q)
		bytes -= len(p.cells[Left]) + len(p.cells[Right])
		if q.cursor++; q.cursor == len(q.rows) {
			if q.more {
				break
			}
			heads[0], heads = heads[len(heads)-1], heads[:len(heads)-1]
		}
		if len(heads) > 1 {
			sink(heads, 0)
		}
	}
	j.merged, j.from = merged, from
}

// sink moves a queue down to its place in a heap, which is ordered by the rows at the cursors.
func sink(heap []*queue, at int) {
	q := heap[at]
	row := &q.rows[q.cursor]
	for child := 2*at + 1; child < len(heap); at, child = child, 2*child+1 {
		least := &heap[child].rows[heap[child].cursor]
		if next := child + 1; next < len(heap) {
			if other := &heap[next].rows[heap[next].cursor]; other.before(least) {
				child, least = next, other
			}
		}
		if !least.before(row) {
			break
		}
		heap[at] = heap[child]
	}
	heap[at] = q
}

// deselectFailed moves the rows for which the condition fails from the output batch to dead.
func (j *Join) deselectFailed() {
	b := &j.out
	kept := b.Selected[:0]
	for _, row := range b.Selected {
		if p := &j.merged[row].pair; p.left.partition >= 0 && p.right.partition >= 0 {
			if _, err := j.evaluate(b, int(row)); err != nil {
				j.dead = append(j.dead, operators.Rejected{Row: int(row), Reason: err.Error()})
				continue
			}
		}
		kept = append(kept, row)
	}
	b.Selected = kept
}

// forget is called when all joined rows before final have been emitted. It removes the rows that are no longer needed.
func (j *Join) forget() {
	if j.final > j.progress.t {
		j.progress = progress{t: j.final, changed: true}
	}
	needed := [2]dataflow.Time{j.reach.needed(Left, j.final), j.reach.needed(Right, j.final)}
	rows := j.sum(func(o *owner) (rows int) {
		for side := range o.sides {
			rows += o.sides[side].count(o.sides[side].first, needed[side])
		}
		return rows
	})
	j.each(rows, func(o *owner) { o.forget(needed) })
}
