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
//	uniques    see distinctlog.go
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
		all := full || !b.written
		if b.uniques != nil {
			l.block.write(a.bagAt, b.uniques, all, put)
		} else if values, ok := a.bag.(valueWriter); ok {
			values.write(p, b, all, a.valueName(), put)
		}
		b.written, b.pending = true, 0
	}
	if len(l.block.value) > 0 {
		put(l.block.take())
	}
}

// HasValues reports whether Values can have anything to write for a slot. Append has to be called before.
func (p *Groups) HasValues(slot uint32) bool {
	for i := range p.bagWidth {
		if p.bag(slot, i).apart {
			return true
		}
	}
	return false
}

// valueName returns the beginning of the names of the aggregate's values.
func (a *accumulator) valueName() []byte { return binary.BigEndian.AppendUint16(nil, uint16(a.bagAt)) }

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
		values, writes := a.bag.(valueWriter)
		switch b := p.bag(slot, a.bagAt); {
		case !b.apart:
		case b.uniques != nil:
			if !l.block.rewrite(a.bagAt, b.uniques, &from.at, put) {
				return false
			}
		case writes && !values.rewrite(p, b, &from.at, a.valueName(), put):
			return false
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
	number := binary.BigEndian.Uint16(name)
	if number == blockBag {
		return l.restoreBlock(value, p, slot)
	}
	a := l.apartAt(uint64(number), p, slot)
	if a == nil {
		return entry.ErrDamaged
	}
	b := p.bag(slot, a.bagAt)
	defer p.recount(b, b.memory())
	if !a.bag.(divisible).restoreValue(a, name[2:], value, b) {
		return entry.ErrDamaged
	}
	return nil
}

// apartAt returns the aggregate of the bag with a number. It is nil if there is no such bag, or if that is not apart.
func (l *List) apartAt(number uint64, p *Groups, slot uint32) *accumulator {
	for i := range l.all {
		if a := &l.all[i]; a.bag != nil && uint64(a.bagAt) == number && p.bag(slot, a.bagAt).apart {
			return a
		}
	}
	return nil
}

// appendSized appends a text after its length, which is a uvarint.
func appendSized(dst, text []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// ForgetSaved is for a slot that has been restored from another place than the state log. The next call of Values then
// writes all of its values.
func (p *Groups) ForgetSaved(slot uint32) {
	for i := range p.bagWidth {
		if b := p.bag(slot, i); b.apart {
			b.written = false
		}
	}
}
