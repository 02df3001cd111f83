package running

import (
	"leat/dataflow"
	"leat/operators/aggregates"
)

// If the arguments of all aggregates are columns of a batch, its rows are added in two passes. The first finds the
// group, the session and the part of each row. The second adds all rows to one aggregate after the other, which takes
// far less time than adding each row to all aggregates.

// deferred has the rows that belong to the newest sessions of their groups, and that the accumulators do not have yet.
// It is empty outside of addRows.
type deferred struct {
	batch    *dataflow.Batch // nil if its rows are evaluated one by one
	operands aggregates.Prepared

	rows            []int32
	common, ordered []uint32 // slots of each row, in cache.heads and cache.cells
}

// minDeferred is the number of rows below which two passes take longer than one.
const minDeferred = 4

// prepare decides how the rows of a batch are added.
func (o *owner) prepare(b *dataflow.Batch) {
	d := &o.deferred
	d.batch = nil
	if !o.hasBags && !o.retracts && len(b.Selected) >= minDeferred && o.List.PrepareColumns(&d.operands, b) {
		d.batch = b
	}
}

func (d *deferred) add(row int32, common, ordered uint32) {
	d.rows, d.common, d.ordered = append(d.rows, row), append(d.common, common), append(d.ordered, ordered)
}

// addDeferred updates the accumulators. It has to be called before their slots are read or freed.
func (o *owner) addDeferred() {
	d := &o.deferred
	if len(d.rows) == 0 {
		return
	}
	o.List.AddRows(&d.operands, d.batch, d.rows,
		aggregates.Target{Groups: o.cells, Slots: d.ordered}, aggregates.Target{Groups: o.heads, Slots: d.common})
	d.rows, d.common, d.ordered = d.rows[:0], d.common[:0], d.ordered[:0]
}
