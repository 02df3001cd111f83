package windows

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"

	"leat/internal/headroom"
	"leat/operators/aggregates"
)

// listing has an owner's groups of one window in the order of their keys.
type listing struct {
	parts   []*aggregates.Groups // in the order in which their partials are merged
	entries []ranked             // by key, then by part
	starts  []int32              // for each group the index of its first entry, and then the number of entries
	spare   []ranked             // for sorting
}

// ranked is a partial with the beginning of its key, which decides most comparisons.
type ranked struct {
	high, low  uint64 // the first prefixBytes of the key, padded with zeros, and a byte that is 1 if the key is longer
	part, slot uint32
}

const prefixBytes = 15

func (l *listing) key(r *ranked) []byte { return l.parts[r.part].Key(r.slot) }

// add adds an entry. Those of a part come after those of earlier parts.
func (l *listing) add(key []byte, part int, slot uint32) {
	r := ranked{part: uint32(part), slot: slot}
	switch n := len(key); {
	case n > prefixBytes:
		r.high, r.low = binary.BigEndian.Uint64(key), binary.BigEndian.Uint64(key[8:])&^0xFF|1
	case n >= 8:
		r.high, r.low = binary.BigEndian.Uint64(key), binary.BigEndian.Uint64(key[n-8:])<<(8*(16-n))
	default:
		for i, c := range key {
			r.high |= uint64(c) << (56 - 8*i)
		}
	}
	l.entries = append(l.entries, r)
}

// addAll adds the groups of all parts whose keys are after a key, see isAfter.
func (l *listing) addAll(after []byte) {
	for i, p := range l.parts {
		l.entries = headroom.Grow(l.entries, p.Len())
		for slot := range uint32(p.Len()) {
			if key := p.Key(slot); isAfter(key, after) {
				l.add(key, i, slot)
			}
		}
	}
}

// compareKeys compares the keys of entries of two listings.
func compareKeys(l *listing, x *ranked, other *listing, y *ranked) int {
	switch {
	case x.high != y.high:
		return cmp.Compare(x.high, y.high)
	case x.low != y.low || x.low&1 == 0:
		return cmp.Compare(x.low, y.low)
	}
	return bytes.Compare(l.key(x), other.key(y))
}

// arrange sorts the entries and finds the groups.
func (l *listing) arrange() {
	l.spare = headroom.Grow(l.spare[:0], len(l.entries))[:len(l.entries)]
	l.sort(l.entries)
	for i := range l.entries {
		if i == 0 || compareKeys(l, &l.entries[i-1], l, &l.entries[i]) != 0 {
			l.starts = append(l.starts, int32(i))
		}
	}
	l.starts = append(l.starts, int32(len(l.entries)))
}

// fewEntries is the length up to which insertion is the fastest way to sort.
const fewEntries = 20

// sort is a stable radix sort. Each step distributes the entries by the highest bits in which they differ.
func (l *listing) sort(list []ranked) {
	if len(list) <= fewEntries {
		l.insert(list)
		return
	}
	var high, low uint64
	for i := range list {
		high, low = high|(list[i].high^list[0].high), low|(list[i].low^list[0].low)
	}
	if high|low == 0 {
		if list[0].low&1 != 0 {
			slices.SortFunc(list, func(x, y ranked) int {
				return cmp.Or(bytes.Compare(l.key(&x), l.key(&y)), cmp.Compare(x.part, y.part))
			})
		}
		return
	}
	shift := uint(max(0, bits.Len64(cmp.Or(high, low))-8))
	digit := func(r *ranked) byte {
		if high != 0 {
			return byte(r.high >> shift)
		}
		return byte(r.low >> shift)
	}
	var ends [256]int32
	for i := range list {
		ends[digit(&list[i])]++
	}
	sum := int32(0)
	for d, n := range ends {
		ends[d], sum = sum, sum+n
	}
	for i := range list {
		d := digit(&list[i])
		l.spare[ends[d]] = list[i]
		ends[d]++
	}
	copy(list, l.spare)
	from := int32(0)
	for _, to := range ends {
		if to-from > 1 {
			l.sort(list[from:to])
		}
		from = to
	}
}

func (l *listing) insert(list []ranked) {
	for i := 1; i < len(list); i++ {
		r, at := list[i], i
		for ; at > 0 && list[at-1].high >= r.high && compareKeys(l, &list[at-1], l, &r) > 0; at-- {
			list[at] = list[at-1]
		}
		list[at] = r
	}
}

// reset empties the listing.
func (l *listing) reset() {
	clear(l.parts)
	l.parts, l.entries, l.starts, l.spare = l.parts[:0], keptList(l.entries), keptList(l.starts), keptList(l.spare)
}

// keptList returns the memory of a list for reuse, or nil if the list is very large.
func keptList[T any](list []T) []T {
	if cap(list) > 64<<10 {
		return nil
	}
	return list[:0]
}
