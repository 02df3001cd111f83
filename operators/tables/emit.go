package tables

import (
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
)

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (t *Table) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if t.changes.len() == 0 {
		t.purge()
	}
	o := &t.output
	for limit := maxEntries; t.changes.len() > 0; limit = len(o.offered) / 2 {
		if err := t.fill(limit); err != nil {
			return false, err
		}
		if o.batch.Rows == 0 {
			if err := t.emitted(); err != nil {
				return false, err
			}
			break
		}
		sent, _, err := dataflow.TryEmit(out, &o.batch)
		if sent {
			err = t.emitted()
		}
		if sent || err != nil || len(o.offered) == 1 { // otherwise there is no room until the epoch has been committed
			return false, err
		}
	}
	if done = t.changes.len() == 0 && !t.purges(); !done {
		dataflow.Worked(out)
	}
	return done, nil
}

// OnlyAdds implements dataflow.Adder.
func (t *Table) OnlyAdds() bool {
	return t.changes.olds == 0 && t.changes.befores.Len() == 0 && !t.purges()
}

// Drained implements dataflow.Adder.
func (t *Table) Drained() bool { return t.changes.len() == 0 && !t.purges() }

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
//
// Several calls may run at the same time, but not during any other use of the table.
func (t *Table) Emitted(key []byte) (cells []byte) {
	var v version
	if value, known := t.get(&t.rows, key); known {
		v.read(key, value)
	}
	switch q := &t.changes; {
	case !t.waits(&v):
		cells = v.cells
	case v.change > q.base:
		cells = q.at(v.change).before
	default:
		var name [binary.MaxVarintLen64]byte
		cells, _ = t.get(&q.befores, binary.AppendUvarint(name[:0], v.change))
	}
	if len(cells) == 0 {
		return nil
	}
	return cells
}

// get reads an entry for Emitted. Reading a part of a space that is on disk changes its cache, so that takes a lock.
func (t *Table) get(space *keyed.Map, key []byte) (value []byte, found bool) {
	if value, found, ok := space.Peek(key); ok {
		return value, found
	}
	t.reading.Lock()
	defer t.reading.Unlock()
	return space.Get(key)
}
