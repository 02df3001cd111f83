package tablejoin

import (
	"sort"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
)

// span stands for consecutive rows of the batch, up to those of the next span. They are pairs of one joiner.
type span struct {
	owner int32 // -1 for the joiner of the Join itself
	pair  int32 // the first of them among its pairs
	row   int32 // the first of them in the batch
}

// makeRows fills the batch with the joined rows of the next changes.
func (j *Join) makeRows(out dataflow.Emitter) error {
	clear(j.pairs)
	j.pairs, j.size, j.spans = j.pairs[:0], 0, j.spans[:0]
	if j.owners != nil {
		rows, err := j.joinTogether()
		if err != nil {
			return err
		}
		return j.fillRows(rows, out)
	}
	for j.spans = append(j.spans, span{owner: -1}); len(j.queue.changes) > 0 && j.hasRoom(); j.pop(1) {
		j.prefetch()
		if !j.join(&j.queue.changes[0]) {
			break
		}
	}
	return j.fillRows(len(j.pairs), out)
}

// beginRows begins a batch with room for some joined rows.
func (j *Join) beginRows(rows int) {
	o := &j.out
	o.Rows, o.Source, o.Names = 0, -1, j.Names
	o.Columns.Reset(rows, len(j.Columns))
	o.Retracted, o.Times = o.Retracted[:0], o.Times[:0]
}

// fillRows makes the batch of the pairs in j.spans. One for which the condition fails is a dead letter.
func (j *Join) fillRows(rows int, out dataflow.Emitter) error {
	o, tasks := &j.out, j.workers.Len()
	j.beginRows(rows)
	o.Rows, o.Retracted, o.Times = rows, codecs.Resize(o.Retracted, rows), codecs.Resize(o.Times, rows)
	j.failed = codecs.Resize(j.failed, tasks)
	err := j.workers.Each(tasks, rows, func(task int) error {
		j.failed[task] = j.fillRange(task*rows/tasks, (task+1)*rows/tasks)
		return nil
	})
	next := int32(0)
	keepUntil := func(end int) {
		for ; int(next) < end; next++ {
			j.made = append(j.made, next)
		}
	}
	for _, failed := range j.failed {
		for _, f := range failed {
			keepUntil(f.Row)
			out.Dead(o, f.Row, f.Reason)
			next++
		}
	}
	keepUntil(rows)
	return err
}

// fillRange fills some rows of the batch, and returns those for which the condition fails.
func (j *Join) fillRange(from, to int) (failed []operators.Rejected) {
	o := &j.out
	if j.Condition != nil && from < to {
		own := j.out // it counts the work of the condition
		o = &own
	}
	at := sort.Search(len(j.spans), func(i int) bool { return int(j.spans[i].row) > from }) - 1
	for row := from; row < to; row++ {
		for at+1 < len(j.spans) && int(j.spans[at+1].row) <= row {
			at++
		}
		s, by := j.spans[at], &j.joiner
		if s.owner >= 0 {
			by = &j.owners[s.owner].joiner
		}
		p := &by.pairs[int(s.pair-s.row)+row]
		j.fill(o, row, p.cells)
		o.Retracted[row], o.Times[row] = p.retracted, 0
		if j.Condition != nil && p.cells[0] != nil && p.cells[1] != nil {
			o.BeginRow()
			if _, err := j.Condition.Eval(o, row); err != nil {
				failed = append(failed, operators.Rejected{Row: row, Reason: err.Error()})
			}
		}
	}
	return failed
}
