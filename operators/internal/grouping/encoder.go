package grouping

import (
	"leat/dataflow"
	"leat/operators/aggregates"
)

// ValueEntry is the first byte of the key of a state entry that holds one value of a large group. See PutGroup.
const ValueEntry = 'b'

// Encoder writes groups to the state log. It is not safe for concurrent use.
type Encoder struct {
	List       *aggregates.List
	Key, Value []byte // buffers for the entry of a group
}

// PutGroup appends the accumulators of a group to e.Value, and writes that under e.Key. The values of a large group do
// not fit into this entry, so it writes one more entry for each of them that has changed.
func (e *Encoder) PutGroup(w *dataflow.StateWriter, groups *aggregates.Groups, slot uint32) {
	e.Value = e.List.Append(e.Value, groups, slot)
	w.Put(groups.KeyGroup(slot), e.Key, e.Value)
	if !groups.HasValues(slot) { // the function below would be allocated for each group
		return
	}
	e.List.Values(groups, slot, false, func(name, value []byte) { e.putValue(w, groups.KeyGroup(slot), name, value) })
}

// RewriteGroup is like PutGroup, but writes all values from a position on, as far as w allows and at least one. When it
// is done, the position is the beginning again.
func (e *Encoder) RewriteGroup(
	w *dataflow.StateWriter, groups *aggregates.Groups, slot uint32, from *aggregates.Position,
) (done bool) {
	e.PutGroup(w, groups, slot)
	first := true
	done = e.List.RewriteValues(groups, slot, from, func(name, value []byte) bool {
		if !first && !w.More() {
			return false
		}
		first = false
		e.putValue(w, groups.KeyGroup(slot), name, value)
		return true
	})
	if done {
		*from = aggregates.Position{}
	}
	return done
}

func (e *Encoder) putValue(w *dataflow.StateWriter, group byte, name, value []byte) {
	e.Key[0] = ValueEntry
	w.Put(group, append(e.Key, name...), value)
}
