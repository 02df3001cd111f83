package tablerows

import (
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Stream makes a table of a stream. It numbers the rows from 1 as they come, and forgets each when it has been emitted.
type Stream struct{ queue }

// NewStream returns a Stream without rows.
func NewStream(s Shape) *Stream { return &Stream{queue{Shape: s}} }

// Shares implements dataflow.Sharer.
func (*Stream) Shares() bool { return true }

// OnlyAdds implements dataflow.Adder.
func (*Stream) OnlyAdds() bool { return true }

// Process implements dataflow.Operator.
func (s *Stream) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	for _, row := range b.Selected {
		s.cells = entry.AppendCells(s.cells[:0], &b.Columns, s.Kept, int(row))
		if err := b.Charge(len(s.cells)); err != nil {
			return err
		}
		s.numbered++
		s.push(run{rows: 1, first: s.numbered, cells: s.cells})
	}
	s.seal()
	s.saveCursor()
	if b.Source >= 0 {
		out.Used(len(b.Selected))
	}
	return nil
}
