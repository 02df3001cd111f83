package windows

import (
	"leat/codecs"
	"leat/dataflow"
)

// WholeMs is the size of the window of Whole. Only the last watermark of a bounded run reaches its end.
const WholeMs = 2 * dataflow.MaxEventTime

// Whole assigns all rows to the one tumbling window that starts at 0, whatever their event times are.
type Whole struct{}

// Process implements dataflow.Operator.
func (Whole) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	b.Windows = codecs.Resize(b.Windows, b.Rows)
	clear(b.Windows)
	return out.Emit(b)
}

// Stateless implements dataflow.Stateless.
func (Whole) Stateless() {}
