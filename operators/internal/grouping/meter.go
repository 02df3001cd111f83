package grouping

import "leat/dataflow"

// Meter charges the growth of an operator's groups while it processes a batch. The operator cannot know in
// advance what a row adds, because that depends on whether the group exists and on what its aggregates keep.
type Meter struct {
	charged   int64 // size of the state at the last call of Charge
	allocated int64 // the least memory since Due last returned true
}

const (
	MeterRows  = 32      // rows between two measurements
	meterBytes = 1 << 20 // smaller growth is charged only at the end of the batch
)

// NewMeter returns a Meter for groups with the given size and allocated memory.
func NewMeter(bytes, allocated int64) Meter { return Meter{bytes, allocated} }

// Due reports whether the groups have allocated so much that the operator should free their garbage and call Charge.
func (m *Meter) Due(allocated int64) bool {
	if allocated-m.allocated <= meterBytes {
		m.allocated = min(m.allocated, allocated)
		return false
	}
	m.allocated = allocated
	return true
}

// Charge charges the growth since the last call.
func (m *Meter) Charge(b *dataflow.Batch, bytes int64) error {
	grown := bytes - m.charged
	m.charged = bytes
	return b.Charge(int(grown))
}
