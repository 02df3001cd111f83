package reads

import (
	"leat/cluster/state"
	"leat/log/bus"
)

// Producers reads what a partition remembers of its producers.
type Producers struct{ ID state.PartitionID }

// In implements Read.
func (p Producers) In(r *Replica) ([]bus.ProducerState, error) {
	if _, err := r.open(p.ID); err != nil {
		return nil, err
	}
	return r.Store.Producers(p.ID), nil
}
