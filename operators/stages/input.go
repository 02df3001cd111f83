// Package stages has the operators that pass rows from one stage of a query to another. The reader of a stage gets one
// of three kinds of rows:
//
//   - a partitioned stream: source batches, whose rows have the watermarks of their partitions
//   - an ordered stream: rows after an exchange, in the order of their event times, none of which is late
//   - a table: rows that are added and retracted, see dataflow.Batch.Retracted
package stages

import "leat/dataflow"

// InputConfig configures an Input.
type InputConfig struct {
	Columns []int    // by column of the reader: the column of the batches that come in
	Names   []string // of the reader's columns, for dead letters
	Lanes   []int    // by lane of the stage that is read: its lane in the reader, see dataflow.Batch.Lane
	Sources int      // number of the source partitions of the query
}

// Input is the first operator of a stage for the rows of another one. It arranges their columns as the reader needs
// them, without copying any.
type Input struct {
	InputConfig
	out []*dataflow.Batch // by source + 1; nil before its first batch
}

// NewInput returns an Input.
func NewInput(c InputConfig) *Input {
	return &Input{InputConfig: c, out: make([]*dataflow.Batch, c.Sources+1)}
}

// Process implements dataflow.Operator. It does not change b, which other stages may read too.
func (in *Input) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if len(b.Selected) == 0 {
		return nil
	}
	if in.out[b.Source+1] == nil {
		in.out[b.Source+1] = &dataflow.Batch{}
	}
	o := in.out[b.Source+1]
	columns, selected, windows := o.Columns, o.Selected, o.Windows
	*o = *b
	o.Columns, o.Selected, o.Windows = columns, append(selected[:0], b.Selected...), windows
	o.Columns.Borrow(&b.Columns, in.Columns, 0, b.Rows)
	o.Names = in.Names
	if b.Source >= 0 {
		o.Shift = in.Lanes[b.Lane()] - b.Source
	} else {
		exchanged(o)
	}
	return out.Emit(o)
}

// Union passes on the rows of all its inputs as they come. They are all tables, or all partitioned streams with
// different lanes.
type Union struct{}

// Process implements dataflow.Operator.
func (Union) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error { return out.Emit(b) }

// Stateless implements dataflow.Stateless.
func (*Input) Stateless() {}

// Stateless implements dataflow.Stateless.
func (Union) Stateless() {}
