package operators

import (
	"bytes"
	"slices"

	"leat/dataflow"
)

// tableChange has the first row of a key in a batch if it is taken back, and the last row if it is not. -1 = none.
type tableChange struct{ before, after int }

// processTable writes the changes of a table's rows: for each key its last row, or the withdrawal of the row before. It
// writes nothing for a row that stays the same, or that was never written because it could not be computed.
func (o *projection) processTable(p *Project, b *dataflow.Batch, out dataflow.Emitter) error {
	for _, c := range o.changesOf(p, b) {
		o.change(p, b, c)
		if len(o.text) > maxProjected {
			return dataflow.ErrFull
		}
	}
	if err := out.Emit(o.batch(p, b)); err != nil {
		return err
	}
	Report(o.dead, b, out)
	return nil
}

// changesOf returns the changes of all keys, in the order of their first rows.
func (o *projection) changesOf(p *Project, b *dataflow.Batch) (list []tableChange) {
	known := make(map[string]int, len(b.Selected))
	var key []byte
	for _, row := range b.Selected {
		key = appendRowKey(key[:0], p.keyed, b, int(row))
		at, found := known[string(key)]
		if !found {
			at = len(list)
			known[string(key)] = at
			list = append(list, tableChange{-1, -1})
		}
		switch c := &list[at]; {
		case !b.TakenBack[row]:
			c.after = int(row)
		case !found:
			c.before = int(row)
		default:
			c.after = -1
		}
	}
	return list
}

// change appends the row or the withdrawal of a key, if there is one.
func (o *projection) change(p *Project, b *dataflow.Batch, c tableChange) {
	from := len(o.text)
	b.BeginRow()
	written := c.before >= 0 && o.appendWhole(p, b, c.before) == nil
	before := len(o.text)
	if !written {
		o.text, before = o.text[:from], from
	}
	if c.after >= 0 {
		b.BeginRow()
		err := o.appendWhole(p, b, c.after)
		if err == nil && written && bytes.Equal(o.text[from:before], o.text[before:]) {
			o.text = o.text[:from]
			return
		}
		if err == nil {
			o.text = append(o.text[:from], o.text[before:]...)
			o.end(p, b, c.after, false)
			return
		}
		o.dead = append(o.dead, Rejected{Row: c.after, Reason: err.Error()})
	}
	if o.text = o.text[:from]; written && o.appendWithdrawn(p, b, c.before) == nil {
		o.end(p, b, c.before, true)
	}
}

// end ends an output row.
func (o *projection) end(p *Project, b *dataflow.Batch, row int, withdrawn bool) {
	o.ends = append(o.ends, len(o.text))
	o.appendKey(p.keyed, b, row, withdrawn)
}

// withdrawFirst moves the withdrawals before the other rows.
func (o *projection) withdrawFirst() {
	values, keys := slices.Clone(o.out.Values), slices.Clone(o.out.Keys)
	at := 0
	for _, withdrawn := range [2]bool{true, false} {
		for i, key := range keys {
			if (key[0] == WithdrawnKey) == withdrawn {
				o.out.Values[at], o.out.Keys[at] = values[i], key
				at++
			}
		}
	}
}
