package operators

import "leat/dataflow"

// Backdate moves the append times of a source to the start of the range of event times. Its rows then precede those of
// other sources, and keep their own order. It comes after Decode, so append_time() is not affected.
type Backdate struct{}

// Process implements dataflow.Operator.
func (Backdate) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	for row := range b.Times {
		b.Times[row] -= dataflow.MaxEventTime
	}
	return out.Emit(b)
}

// Stateless implements dataflow.Stateless.
func (Backdate) Stateless() {}
