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

// Key reads what a partition has stored under an idempotency key. It needs feature.LastingKeys.
type Key struct {
	ID  state.PartitionID
	Key state.KeyHash
}

// In implements Read. The entry has no records if the key is unknown.
func (k Key) In(r *Replica) (state.KeyEntry, error) {
	if _, err := r.open(k.ID); err != nil {
		return state.KeyEntry{}, err
	}
	return r.Store.Key(k.ID, k.Key), nil
}
