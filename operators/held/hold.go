package held

import (
	"cmp"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/operators"
)

// taskRows is the least number of rows that is worth a task of its own.
const taskRows = 128

// Divide lets the workers encode and decode rows. They are still decided on by one goroutine, in their order.
func (h *Rows) Divide(w dataflow.Workers) { h.workers = w }

// tasksFor returns the number of tasks among which rows are divided.
func (h *Rows) tasksFor(rows int) int { return max(1, min(h.workers.Len(), rows/taskRows)) }

// hold holds back the rows of a source batch. Each task makes a run of some of them.
func (h *Rows) hold(b *dataflow.Batch, out dataflow.Emitter) error {
	if b.Lane() >= len(h.fresh) {
		return fmt.Errorf("source %d of %d", b.Lane(), len(h.fresh))
	}
	n, tasks := len(b.Selected), h.tasksFor(len(b.Selected))
	runs, dead := make([]*run, tasks), make([][]operators.Rejected, tasks)
	err := h.workers.Each(tasks, n, func(task int) (err error) {
		runs[task], dead[task], err = h.encode(b, b.Selected[task*n/tasks:(task+1)*n/tasks])
		return err
	})
	if err != nil {
		return err
	}
	for task, r := range runs {
		operators.Report(dead[task], b, out)
		if len(r.rows) > 0 {
			h.fresh[b.Lane()] = append(h.fresh[b.Lane()], r)
			out.Waiting(len(r.rows))
		}
	}
	return nil
}

// encode makes a run of some rows of a batch.
func (h *Rows) encode(b *dataflow.Batch, selected []int32) (r *run, dead []operators.Rejected, err error) {
	key, size := make([]byte, 0, 64), 0
	for _, at := range selected {
		key = h.appendKey(key[:0], b, int(at))
		if err := h.checkKey(len(key)); err != nil {
			dead = append(dead, operators.Rejected{Row: int(at), Reason: err.Error()})
			continue
		}
		bytes := rowBytes(key, b, int(at))
		if err := b.Charge(bytes); err != nil {
			return nil, nil, err
		}
		size += bytes
	}
	r = &run{source: b.Lane(), width: len(b.Columns.Cols), rows: make([]row, 0, len(selected)-len(dead)),
		data: make([]byte, 0, size)}
	for _, at := range selected {
		if key = h.appendKey(key[:0], b, int(at)); len(key) <= operators.MaxKeyBytes {
			from := len(r.data)
			r.data = appendRow(r.data, key, b, int(at))
			r.end(b.Times[at], int64(b.Order[at]), from)
		}
	}
	slices.SortFunc(r.rows, func(x, y row) int {
		if x.t != y.t {
			return cmp.Compare(x.t, y.t)
		}
		return cmp.Compare(x.order, y.order)
	})
	return r, dead, nil
}
