// Package tablejoin joins tables, whose rows change.
package tablejoin

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/rows"
	"leat/operators"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// Join joins the rows of two tables that have equal keys, and follows their changes: see dataflow.Batch.TakenBack.
// A key that contains null matches no row. If the condition fails for a pair, the pair becomes a dead letter, and both
// rows count as matched.
//
// Process only lists the changes. OnChanges, or the end of a bounded run, applies them one after the other: each is
// joined to the rows that the other side has at that moment. So the emitted rows always add up to the join of the rows
// that the changes so far have left. A change with more pairs than fit in a batch is continued by the next call.
type Join struct {
	joins.Config
	cells  [2][]int // by side: columns that are stored
	filled [2][]int // by side: columns of the joined rows that they are for
	sides  [2]side
	next   uint64 // number of the next row

	changes []change
	data    []byte // memory for the rows of later changes
	first   uint64 // sequence number of changes[0]
	begun   bool   // the rows of changes[0] have been replaced in its side
	joined  uint64 // changes[0] has been joined to the rows with lower numbers
	partner uint32 // the next row that changes[0] is joined to, if begun

	out    dataflow.Batch
	made   []int32 // rows of out without those that became dead letters
	sent   int     // rows of made that have been emitted
	sentAs uint64  // sequence number of made[0]
	failed bool    // out has dead letters
	most   int     // rows in a batch, from which none is begun
	tested dataflow.Batch
	state  state
}

// The data of a row is the length of its join key, that key, which is empty if the row matches nothing, and the stored
// cells. It never changes.

// change replaces a row of a side by another one with the same join key. Either may be nil.
type change struct {
	side     int
	old, new []byte
}

// New returns a Join without rows. It uses Keys, Computed, Columns, Outer, Condition and Names of the Config.
func New(c joins.Config) *Join {
	j := &Join{Config: c, state: newState(), most: maxRows}
	for k, col := range c.Columns {
		if col.Kind == joins.Cell {
			j.cells[col.Side] = append(j.cells[col.Side], col.Column)
			j.filled[col.Side] = append(j.filled[col.Side], k)
		}
	}
	return j
}

// Process implements dataflow.Operator.
func (j *Join) Process(side int, b *dataflow.Batch, out dataflow.Emitter) error {
	j.settle()
	if compute := j.Computed[side]; compute != nil {
		if err := compute.Add(b, out); err != nil {
			return err
		}
	}
	var old []byte
	for _, row := range b.Selected {
		data, size := j.encode(side, &b.Columns, int(row))
		if err := b.Charge(len(data)); err != nil {
			return err
		}
		switch {
		case size > operators.MaxKeyBytes:
			out.Dead(b, int(row), fmt.Sprintf("the join key has %d bytes, more than %d", size, operators.MaxKeyBytes))
		case b.TakenBack[row]:
			j.list(side, old, nil)
			old = data
		default:
			j.list(side, old, data)
			old = nil
		}
	}
	j.list(side, old, nil)
	return nil
}

// encode returns the data of a row, and the size of its join key.
func (j *Join) encode(side int, columns *codecs.Columns, row int) (data []byte, size int) {
	var keys [256]byte
	key := keys[:0]
	for _, c := range j.Keys[side] {
		v := columns.Cols[c].Value(row)
		if v.IsNull() {
			key = key[:0]
			break
		}
		key = codecs.AppendKey(key, v)
	}
	if cap(j.data)-len(j.data) < dataBytes/8 {
		j.data = make([]byte, 0, dataBytes)
	}
	from := len(j.data)
	data = append(binary.AppendUvarint(j.data, uint64(len(key))), key...)
	for _, c := range j.cells[side] {
		data = entry.AppendValue(data, columns.Cols[c].Value(row))
	}
	j.data = data
	return data[from:len(data):len(data)], len(key)
}

// dataBytes is the size of the blocks of memory that the rows of changes are in.
const dataBytes = 16 << 10

// joinKey returns the key in the data of a row, a view.
func joinKey(data []byte) []byte {
	n, from := binary.Uvarint(data)
	return data[from : from+int(n)]
}

// cellsOf returns the cells in the data of a row, a view.
func cellsOf(data []byte) []byte {
	n, from := binary.Uvarint(data)
	return data[from+int(n):]
}

// list lists the change of a row, as two changes if its join key is another one.
func (j *Join) list(side int, old, next []byte) {
	if old != nil && next != nil && string(joinKey(old)) != string(joinKey(next)) {
		j.list(side, old, nil)
		old = nil
	}
	if old == nil && next == nil || string(old) == string(next) {
		return
	}
	j.changes = append(j.changes, change{side, old, next})
	j.state.bytes += int64(len(old) + len(next) + changeBytes)
}

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it applies the changes.
func (j *Join) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return j.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (j *Join) OnChanges(out dataflow.Emitter) (done bool, err error) {
	j.settle()
	for j.sent == len(j.made) {
		if len(j.changes) == 0 {
			return true, nil
		}
		if j.makeRows(out); len(j.made) == 0 && j.failed {
			return false, nil // the dead letters refer to the batch
		}
	}
	for limit := len(j.made) - j.sent; limit > 0; limit /= 2 {
		j.out.Selected = append(j.out.Selected[:0], j.made[j.sent:j.sent+limit]...)
		sent, _, err := dataflow.TryEmit(out, &j.out)
		if sent {
			j.sent += limit
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil // there is no room until the epoch has been committed
}

// key returns the join key of the rows of a change.
func (c *change) key() []byte {
	if c.new != nil {
		return joinKey(c.new)
	}
	return joinKey(c.old)
}

// makeRows fills the batch with the joined rows of the next changes.
func (j *Join) makeRows(out dataflow.Emitter) {
	o := &j.out
	j.beginRows(j.most + perChange)
	for size := 0; len(j.changes) > 0 && o.Rows < j.most && size < maxBytes; {
		c := &j.changes[0]
		own := len(c.old) + len(c.new)
		others := &j.sides[1-c.side]
		first := others.first(c.key())
		if !j.begun {
			j.replace(c)
			j.alone(c.side, c.old, first, true, out)
			j.partner = first
		}
		for ; j.partner != rows.None && o.Rows < j.most && size < maxBytes; j.partner = others.after(j.partner, first) {
			data := others.Get(j.partner)
			j.pair(c, data, out)
			j.joined = others.links[j.partner].number + 1
			size += len(data) + own
		}
		if j.partner != rows.None {
			break
		}
		j.alone(c.side, c.new, first, false, out)
		size += own
		j.state.bytes -= int64(own + changeBytes)
		j.changes[0] = change{}
		j.changes, j.begun, j.joined = j.changes[1:], false, 0
		j.first++
	}
	if len(j.changes) == 0 {
		j.changes = nil
	}
	o.Columns.Rows = o.Rows
}

// beginRows begins a batch of joined rows.
func (j *Join) beginRows(rows int) {
	o := &j.out
	j.sentAs += uint64(len(j.made))
	j.made, j.sent, j.failed = j.made[:0], 0, false
	o.Rows, o.Source, o.Names = 0, -1, j.Names
	o.Columns.Reset(rows, len(j.Columns))
	o.TakenBack, o.Times = o.TakenBack[:0], o.Times[:0]
}

// Limits of a batch of joined rows.
const (
	maxRows  = 1024
	maxBytes = 256 << 10 // of cells, about
)

// perChange is the maximum number of rows that a change and one of its partners lead to.
const perChange = 6

// replace replaces the rows of a change in its side.
func (j *Join) replace(c *change) {
	j.begun = true
	if len(c.key()) == 0 {
		return
	}
	if c.old != nil {
		j.remove(c.side, c.old)
	}
	if c.new != nil {
		j.add(c.side, c.new, j.next)
		j.next++
	}
}

// pair makes the rows that change because of a row of the other side. Those that are taken back come before the others,
// here and in makeRows, because they may have the same identity.
func (j *Join) pair(c *change, partner []byte, out dataflow.Emitter) {
	before, after := j.holds(c.side, c.old, partner), j.holds(c.side, c.new, partner)
	alone := before != after && j.Outer[1-c.side] && !j.hasOther(c, partner) // the partner was, or is now
	if before {
		j.make(c.side, c.old, partner, true, out)
	}
	if alone && after {
		j.make(c.side, nil, partner, true, out)
	}
	if after {
		j.make(c.side, c.new, partner, false, out)
	}
	if alone && before {
		j.make(c.side, nil, partner, false, out)
	}
}

// hasOther reports whether a row of the other side matches a row besides those of the change.
func (j *Join) hasOther(c *change, partner []byte) bool {
	own, skipped := &j.sides[c.side], c.new == nil
	first := own.first(c.key())
	for row := first; row != rows.None; row = own.after(row, first) {
		data := own.Get(row)
		switch {
		case !skipped && (j.Condition == nil || bytes.Equal(data, c.new)):
			skipped = true
		case j.holds(c.side, data, partner):
			return true
		}
	}
	return false
}

// alone makes the joined row for a row of a change if it matches nothing. first is the first row of the other side with
// its join key.
func (j *Join) alone(side int, row []byte, first uint32, takenBack bool, out dataflow.Emitter) {
	if row == nil || !j.Outer[side] {
		return
	}
	others := &j.sides[1-side]
	for other := first; other != rows.None; other = others.after(other, first) {
		if j.holds(side, row, others.Get(other)) {
			return
		}
	}
	j.make(side, row, nil, takenBack, out)
}

// holds reports whether two rows with equal keys match. They do if the condition fails.
func (j *Join) holds(side int, own, other []byte) bool {
	if own == nil || j.Condition == nil {
		return own != nil
	}
	j.tested.Columns.Reset(1, len(j.Columns))
	j.fill(&j.tested, 0, side, own, other)
	j.tested.BeginRow()
	v, err := j.Condition.Eval(&j.tested, 0)
	return err != nil || v.Bool()
}

// make adds a joined row to the batch. One for which the condition fails is a dead letter.
func (j *Join) make(side int, own, other []byte, takenBack bool, out dataflow.Emitter) {
	o, row := &j.out, j.out.Rows
	j.fill(o, row, side, own, other)
	o.Rows++
	o.TakenBack, o.Times = append(o.TakenBack, takenBack), append(o.Times, 0)
	if j.Condition != nil && own != nil && other != nil {
		o.BeginRow()
		if _, err := j.Condition.Eval(o, row); err != nil {
			out.Dead(o, row, err.Error())
			j.failed = j.failed || !takenBack
			return
		}
	}
	j.made = append(j.made, int32(row))
}

// fill sets the columns of a joined row.
func (j *Join) fill(o *dataflow.Batch, at, side int, own, other []byte) {
	rows := [2][]byte{own, other}
	if side == joins.Right {
		rows = [2][]byte{other, own}
	}
	for side, data := range rows {
		if data == nil {
			for _, c := range j.filled[side] {
				if j.Columns[c].Whole {
					o.Columns.Cols[c].Set(at, codecs.NullValue())
				}
			}
			continue
		}
		in := entry.Reader{Src: cellsOf(data)}
		for _, c := range j.filled[side] {
			o.Columns.Cols[c].Set(at, in.Value())
		}
	}
}
