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

// continueSessions is a faster addCharged for the usual rows of groups with a time to live. Such a row is not late, and
// follows the only part of a session that has already changed. It stops at the first other row, and returns the number
// of rows before that one.
func (o *owner) continueSessions(routes *dataflow.Routes, rows []int32, source uint32) int {
	b, heads, ttl := o.deferred.batch, o.heads, o.ttl
	for i, row := range rows {
		t, key := b.Times[row], routes.Key(row)
		if t < b.Watermarks[row] || len(key) == 0 || b.Retracted != nil && b.Retracted[row] {
			return i
		}
		n, cached := heads.Lookup(routes.Hashes[row], key)
		if !cached || !heads.Changed.Has(n) {
			return i
		}
		g := &o.groups[n]
		if !g.exists || !g.used || len(g.parts) != 1 || o.emitsChanges && !g.dirty {
			return i
		}
		p := &g.parts[0]
		if p.source != source || t < p.last || t >= p.last+ttl {
			return i
		}
		p.last, g.end = t, max(g.end, t+ttl)
		o.deferred.add(row, n, p.slot)
	}
	return len(rows)
}
