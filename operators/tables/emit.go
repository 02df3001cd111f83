package tables

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
)

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (t *Table) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if t.changes.len() == 0 {
		t.sweep()
	}
	for limit := maxEntries; t.changes.len() > 0; limit = len(t.offered) / 2 {
		if t.fill(limit); t.out.Rows == 0 {
			t.emitted()
			break
		}
		sent, _, err := dataflow.TryEmit(out, &t.out)
		if sent {
			t.emitted()
		}
		if sent || err != nil || len(t.offered) == 1 { // otherwise there is no room until the epoch has been committed
			return false, err
		}
	}
	if done = t.changes.len() == 0 && !t.sweeps(); !done {
		dataflow.Worked(out)
	}
	return done, nil
}

// OnlyAdds implements dataflow.Adder.
func (t *Table) OnlyAdds() bool {
	return t.changes.olds == 0 && t.changes.befores.Len() == 0 && !t.sweeps()
}

// Drained implements dataflow.Adder.
func (t *Table) Drained() bool { return t.changes.len() == 0 && !t.sweeps() }

// fill fills the batch with the first changes, at most limit, and lists them in t.offered.
func (t *Table) fill(limit int) {
	o := &t.out
	o.Source, o.Names, o.MaxRows = -1, t.Names, 2*operators.MaxElements // also a single change fits
	o.Columns.Reset(2*min(limit, t.changes.len()), t.Width)
	o.Selected, o.TakenBack, o.Times = o.Selected[:0], o.TakenBack[:0], o.Times[:0]
	t.offered, t.buried = t.offered[:0], t.buried[:0]
	const enough = 256 << 10 // bytes
	size, sweeps := 0, t.sweeps()
	t.prefetchFlushed(limit)
	for _, c := range t.changes.after(t.changes.emitted) {
		var v version
		if c.row != nil {
			v.read(c.key, c.row)
		} else {
			v, _ = t.lookup(c.key)
		}
		if sweeps && t.sweepRow(&v) {
			v, _ = t.lookup(c.key)
		}
		if t.offered = append(t.offered, c); v.key != nil && len(v.cells) == 0 {
			t.buried = append(t.buried, v)
		}
		if string(c.before) != string(v.cells) {
			t.addRow(c.before, true)
			t.addRow(v.cells, false)
		}
		if size += len(c.before) + len(v.cells); size >= enough || len(t.offered) == limit {
			break
		}
	}
	o.Rows, o.Columns.Rows, o.Indivisible = len(o.Selected), len(o.Selected), len(t.offered) == 1
}

// prefetchFlushed prepares the lookups for the first changes if these have been flushed, as after a query has caught
// up. It does nothing if the rows before them would have to be read too.
func (t *Table) prefetchFlushed(limit int) {
	q := &t.changes
	if q.emitted >= q.base || q.befores.Len() > 0 {
		return
	}
	t.rows.Prefetch(func(yield func([]byte) bool) {
		for number, c := range q.after(q.emitted) {
			if !yield(c.key) || number == q.emitted+uint64(limit) {
				return
			}
		}
	})
}

// addRow adds a row to the batch, unless it has no cells.
func (t *Table) addRow(cells []byte, takenBack bool) {
	if o := &t.out; len(cells) > 0 {
		row := len(o.Selected)
		fillRow(&o.Columns, row, cells)
		o.Selected, o.Times = append(o.Selected, int32(row)), append(o.Times, 0)
		o.TakenBack = append(o.TakenBack, takenBack)
	}
}

// emitted is called when the offered changes have been emitted.
func (t *Table) emitted() {
	for i := range t.buried {
		t.bury(&t.buried[i])
	}
	t.changes.remove(t.offered)
	clear(t.offered)
	if clear(t.buried); t.rows.Len() == 0 && t.changes.len() == 0 {
		t.startOver()
	}
}

// HasKey reports whether the key of the table consists of these columns, in this order.
func (t *Table) HasKey(columns []int) bool { return slices.Equal(t.Keys, columns) }

// AppendKey appends the canonical key of a row that the table has emitted.
func (t *Table) AppendKey(dst []byte, columns *codecs.Columns, row int) []byte {
	for _, c := range t.Keys {
		dst = codecs.AppendKey(dst, columns.Cols[c].Value(row))
	}
	return dst
}

// Emitted returns the cells of the row of a key as it was last emitted, as package entry writes them; nil if there is
// none. A batch counts as emitted when Emit has returned without an error. The cells do not change afterwards.
func (t *Table) Emitted(key []byte) (cells []byte) {
	v, _ := t.lookup(key)
	if cells = v.cells; t.waits(&v) {
		cells = t.changes.before(v.change)
	}
	if len(cells) == 0 {
		return nil
	}
	return cells
}
