package aggregates

import (
	"encoding/binary"
	"math"

	"leat/codecs"
	"leat/operators/internal/entry"
)

// The state log has the values of uniques as they are in their lists. While all lists of a group are short, each is in
// the entry of the group, after the flag bagListed and its length. Then the bags are apart, and each snapshot writes
// one block with the values that have been added to any of them, or several blocks if there are many:
//
//	name    u16 0xFFFF, u64 hash of the value; so no block replaces another
//	value   for one or more bags: the number of the bag, a length, and so many bytes of its list
//
// Numbers in the value are uvarints. Blocks can be applied in any order, and more than once.
//
// Releases up to 0.3 have stored uniques as tallies, and so have 0.4 and 0.5 beside them. That form is only read.
//
// The entry of a Stored group has the flag bagListed and the list too, until the values move to a set.

const (
	blockBag          = math.MaxUint16 // in the name of a block, in place of the number of a bag
	uniquesBlockBytes = 32 << 10       // a block is full at this size
	maxListedInEntry  = 128            // bytes of all lists of a group
	tallyEntryBytes   = 10             // how much more a value takes in the form of a tally, roughly
)

// separateUniques makes the bags of a slot apart if their lists have become too long for the entry of the group.
func (l *List) separateUniques(p *Groups, slot uint32) {
	size := 0
	for i := range p.bagWidth {
		if u := p.bag(slot, i).uniques; u != nil {
			size += u.size()
		}
	}
	for i := 0; size > maxListedInEntry && i < p.bagWidth; i++ {
		if b := p.bag(slot, i); b.uniques != nil {
			b.apart = true
		}
	}
}

// piece returns the values from an offset on that fill a block or end a page, and at least one.
func (u *uniques) piece(from int) []byte {
	values := u.from(from)
	if len(values) <= uniquesBlockBytes {
		return values
	}
	to := from
	for to-from < uniquesBlockBytes {
		_, to = u.compare(to, unique{})
	}
	return values[:to-from]
}

// uniquesBlock is a block that is being filled.
type uniquesBlock struct {
	name  [2 + wordBytes]byte
	value []byte
}

func (k *uniquesBlock) add(bag int, piece []byte) {
	k.value = entry.AppendSized(binary.AppendUvarint(k.value, uint64(bag)), piece)
}

// take empties the block. The results are valid until the next call of add.
func (k *uniquesBlock) take() (name, value []byte) {
	binary.BigEndian.PutUint16(k.name[:], blockBag)
	binary.BigEndian.PutUint64(k.name[2:], codecs.KeyHash(k.value))
	value, k.value = k.value, k.value[:0]
	return k.name[:], value
}

// write adds the new values of a bag, or all of them, and calls put whenever the block is full.
func (k *uniquesBlock) write(bag int, u *uniques, all bool, put func(name, value []byte)) {
	if all {
		u.saved = 0
	}
	for u.saved < u.size() {
		piece := u.piece(u.saved)
		u.saved += len(piece)
		k.add(bag, piece)
		if len(k.value) >= uniquesBlockBytes {
			put(k.take())
		}
	}
}

// rewrite is like valueWriter.rewrite.
func (k *uniquesBlock) rewrite(bag int, u *uniques, at *place, put func(name, value []byte) bool) (done bool) {
	for at.bytes < u.size() {
		piece := u.piece(at.bytes)
		k.add(bag, piece)
		if !put(k.take()) {
			return false
		}
		at.bytes += len(piece)
	}
	return true
}

// restoreBlock applies the value of a block.
func (l *List) restoreBlock(value []byte, p *Groups, slot uint32) error {
	for r := readerOf(value); len(r.Src) > 0; {
		bag, piece := r.Uvarint(), r.Sized()
		a := l.apartAt(bag, p, slot)
		if r.Bad || a == nil || !a.isDistinct() {
			return entry.ErrDamaged
		}
		b := p.bag(slot, a.bagAt)
		memory := b.memory()
		ok := a.restoreListed(piece, b)
		p.recount(b, memory)
		if !ok {
			return entry.ErrDamaged
		}
	}
	return nil
}

// listedValue reads a value of a list. If head is odd, the value has a key, which is not verified.
func (r *reader) listedValue() (head uint64, key []byte) {
	switch head = r.Uvarint(); {
	case head&1 == 0:
		r.Bad = r.Bad || !isListedInt(intOfHead(head))
	case head>>1 > uint64(len(r.Src)):
		r.Bad = true
	default:
		key = r.Take(int(head >> 1))
	}
	return head, key
}

// restoreListed adds a part of a list to a bag. It returns false if that is damaged.
func (a *accumulator) restoreListed(piece []byte, b *bag) (ok bool) {
	for r := readerOf(piece); len(r.Src) > 0; {
		switch head, key := r.listedValue(); {
		case r.Bad:
			return false
		case head&1 == 0:
			b.uniquesOf().add(unique{mark: markOfInt(intOfHead(head))})
			b.uniques.saved = b.uniques.size()
		case !a.restoreKey(key, b):
			return false
		}
	}
	return true
}

// decodeUniques reads the list in the entry of a Stored group. Such a group is decoded again and again, often for a
// single row. Its values are known to differ, so they are only counted.
func decodeUniques(r *reader) *uniques {
	list := r.Sized()
	u := &uniques{list: append(make([]byte, 0, len(list)+2*wordBytes), list...)}
	values := readerOf(list)
	for ; len(values.Src) > 0 && !values.Bad; u.n++ {
		values.listedValue()
	}
	r.Bad = r.Bad || values.Bad || len(list) == 0
	return u
}

// restoreKey adds a value that the state log has. It returns false if the key is damaged.
func (a *accumulator) restoreKey(key []byte, b *bag) (ok bool) {
	if !a.isValue(key) {
		return false
	}
	b.uniquesOf().add(uniqueOfKey(key))
	b.uniques.saved = b.uniques.size()
	return true
}

// The remaining methods are for the form of tallies.

// append is only called for a bag without values, which is stored as an empty tally.
func (distincts) append(dst []byte, _ *bag) []byte { return append(dst, 0) }

func (distincts) restore(a *accumulator, r *reader, b *bag) {
	r.tally(func(key []byte, _ uint64) bool { return a.restoreKey(key, b) })
}

func (distincts) restoreValue(a *accumulator, key, value []byte, b *bag) (ok bool) {
	r := readerOf(value)
	return r.Uvarint() > 0 && !r.Bad && len(r.Src) == 0 && a.restoreKey(key, b)
}
