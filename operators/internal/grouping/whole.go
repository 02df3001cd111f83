package grouping

import (
	"encoding/binary"
	"math"

	"leat/internal/headroom"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// A partial that spills is encoded whole. Each of these fields follows its length:
//
//	the accumulators, see aggregates.List.Append
//	the name and the value of each entry of a large group, see aggregates.List.Values
//	an empty name

// MixedOutput is stored in place of the hash of a query's output while groups on disk are emitted again after an edit.
// Some of their rows then have the old form and some the new one, so they are outdated whichever output follows.
const MixedOutput = math.MaxUint64

// AppendWhole appends a partial with all of its values. The slot must not be written to the state log afterwards,
// because it then counts as saved.
func (e *Encoder) AppendWhole(dst []byte, groups *aggregates.Groups, slot uint32) []byte {
	e.Value = e.List.Append(e.Value[:0], groups, slot)
	dst = entry.AppendSized(dst, e.Value)
	if groups.HasValues(slot) {
		dst = e.appendValues(dst, groups, slot)
	}
	return append(dst, 0)
}

func (e *Encoder) appendValues(dst []byte, groups *aggregates.Groups, slot uint32) []byte {
	e.List.Values(groups, slot, true, func(name, value []byte) {
		dst = headroom.Grow(dst, len(name)+len(value)+2*binary.MaxVarintLen32)
		dst = entry.AppendSized(entry.AppendSized(dst, name), value)
	})
	return dst
}

// ReadWhole reads what AppendWhole has appended into a slot without rows. The state log has nothing of that slot.
func (e *Encoder) ReadWhole(r *entry.Reader, groups *aggregates.Groups, slot uint32) error {
	if err := e.List.Restore(r.Sized(), groups, slot); err != nil {
		return err
	}
	for name := r.Sized(); len(name) > 0; name = r.Sized() {
		if err := e.List.RestoreValue(name, r.Sized(), groups, slot); err != nil {
			return err
		}
	}
	if r.Bad {
		return entry.ErrDamaged
	}
	groups.ForgetSaved(slot)
	return nil
}
