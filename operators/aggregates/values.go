package aggregates

import (
	"encoding/binary"

	"leat/operators/internal/entry"
)

// The entries of a large bag's values follow the entry of the group in the state log:
//
//	           name                                value
//	items      u16 bag, u64 number of the item     the item, as collect.go says
//	sketches   u16 bag, number of the block        the block, see sketchblocks.go
//	others     u16 bag, canonical key of the value uvarint count
//
// Numbers in names are big endian. Bags are numbered in the order of the aggregates that have one.

// Values calls put for each entry that belongs to the values of a slot. Append has to be called before. Without full,
// only the values that have changed since the last call are written. name and value are valid during the call.
func (l *List) Values(p *Groups, slot uint32, full bool, put func(name, value []byte)) {
	for i := range l.all {
		a := &l.all[i]
		if a.bag == nil || !p.bag(slot, a.bagAt).apart {
			continue
		}
		b := p.bag(slot, a.bagAt)
		a.bag.(divisible).write(p, b, full || !b.written, binary.BigEndian.AppendUint16(nil, uint16(a.bagAt)), put)
		b.written, b.pending = true, 0
	}
}

// Position is a position among the values of a group. It stays valid while values are added. The zero value is the
// beginning.
type Position struct {
	bag int
	at  place
}

// RewriteValues is like Values for all values from a position on. The slot must not have changed since Values. put
// returns false to refuse an entry, which is then the one at the position.
func (l *List) RewriteValues(p *Groups, slot uint32, from *Position, put func(name, value []byte) bool) (done bool) {
	for i := range l.all {
		a := &l.all[i]
		if a.bag == nil || a.bagAt < from.bag {
			continue
		}
		if b := p.bag(slot, a.bagAt); b.apart {
			name := binary.BigEndian.AppendUint16(nil, uint16(a.bagAt))
			if !a.bag.(divisible).rewrite(p, b, &from.at, name, put) {
				return false
			}
		}
		*from = Position{bag: a.bagAt + 1}
	}
	return true
}

// RestoreValue applies an entry that Values has written.
func (l *List) RestoreValue(name, value []byte, p *Groups, slot uint32) error {
	if len(name) < 2 {
		return entry.ErrDamaged
	}
	for i := range l.all {
		a := &l.all[i]
		if a.bag == nil || a.bagAt != int(binary.BigEndian.Uint16(name)) || !p.bag(slot, a.bagAt).apart {
			continue
		}
		b := p.bag(slot, a.bagAt)
		memory := b.memory()
		ok := a.bag.(divisible).restoreValue(a, name[2:], value, b)
		p.bagBytes += b.memory() - memory
		if ok {
			return nil
		}
	}
	return entry.ErrDamaged
}
