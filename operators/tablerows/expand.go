package tablerows

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/entry"
)

// Expand makes several rows of each row of a table, and retracts them with it. It numbers those of each row from 1.
type Expand struct {
	queue
	operand int
	decoder operators.Elements

	decoded  codecs.Columns
	elements []byte // buffer
}

// NewExpand returns an Expand without rows. The column operand has arrays, and decoder gives a value of each element
// for each of Shape.Elements. If decoder is nil, that column has the number of rows instead.
func NewExpand(s Shape, operand int, decoder operators.Elements) *Expand {
	return &Expand{queue: queue{Shape: s}, operand: operand, decoder: decoder}
}

// Backlogged implements dataflow.Queuer.
func (e *Expand) Backlogged() bool { return !e.Drained() }

// Process implements dataflow.Operator.
func (e *Expand) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	for _, row := range b.Selected {
		before := e.chunks.Bytes()
		e.cells = entry.AppendCells(e.cells[:0], &b.Columns, e.Kept, int(row))
		r := run{first: 1, retracted: b.Retracted[row], cells: e.cells}
		if err := e.expand(r, b.Columns.Cols[e.operand].Value(int(row))); err != nil {
			out.Dead(b, int(row), err.Error())
		}
		if err := b.Charge(int(e.chunks.Bytes() - before)); err != nil {
			return err
		}
	}
	e.seal()
	return nil
}

// expand queues the rows for one operand. r is their first run, still without rows.
func (e *Expand) expand(r run, operand codecs.Value) error {
	if e.decoder == nil {
		count, err := operators.RowCount(operand)
		r.rows = uint64(count)
		if count > 0 {
			e.push(r)
		}
		return err
	}
	array, err := operators.ArrayText(operand)
	if err != nil {
		return err
	}
	ends, err := e.decoder.Elements([]string{array}, &e.decoded)
	if err != nil {
		return err
	}
	r.elements = e.elements
	for i := range ends[0] {
		for c := range e.Elements {
			r.elements = entry.AppendValue(r.elements, e.decoded.Cols[c].Value(i))
		}
		// Each run repeats the cells, so its elements should take at least as much.
		r.rows++
		if i == ends[0]-1 || len(r.elements) >= max(maxBytes, len(r.cells)) {
			e.push(r)
			r.first, r.rows, r.elements = r.first+r.rows, 0, r.elements[:0]
		}
	}
	e.elements = operators.Reusable(r.elements)
	if ends[0] > operators.MaxElements {
		e.decoded = codecs.Columns{}
	}
	return nil
}
