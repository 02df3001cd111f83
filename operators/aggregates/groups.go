package aggregates

import (
	"bytes"
	"slices"
	"unsafe"

	"leat/dataflow"
	"leat/internal/headroom"
)

// Groups has the partial aggregates of groups: a hash table that maps group keys to slots, and for each slot its key
// and a row of accumulator words. Except for bags, the data is in a few slices without pointers and is freed together.
type Groups struct {
	width    int // words a slot
	bagWidth int // bags a slot

	table  []uint32 // slot+1, 0 = free; open addressing, the length is a power of two
	hashes []uint64 // of each slot's key
	ends   []int    // end of each slot's key in keys
	keys   []byte
	words  []uint64   // len(hashes) * width, unless there are pages
	paged  *wordPages // nil for few or narrow slots
	text   texts      // strings of extremes, and long numbers of sums
	unused int        // bytes in text that no slot uses

	bags     []bag // len(hashes) * bagWidth
	bagBytes int64 // memory they hold
	growth   int64 // bytes by which the bags grew, not yet in changedBytes
	scratch  []byte
	deferred *deferred // nil unless AddRows has queued values
	bagless  bool      // see OmitBags

	Changed      Slots // since the last snapshot
	changedBytes int64 // of the next incremental snapshot
	Dirty        Slots // changed since their last results, if changes are emitted
}

// minPlaces is the length of the smallest hash table.
const minPlaces = 8

func newGroups(size layout) *Groups {
	return &Groups{width: size.words, bagWidth: size.bags, table: make([]uint32, minPlaces)}
}

// NewKeys returns Groups without aggregates, which are a set of keys.
func NewKeys() *Groups { return newGroups(layout{}) }

// Recycle removes all groups and keeps the memory. No slot may be dirty.
func (p *Groups) Recycle() {
	clear(p.table)
	p.hashes, p.ends, p.keys = p.hashes[:0], p.ends[:0], p.keys[:0]
	if p.paged == nil {
		p.words = p.words[:0]
	}
	p.text.reset()
	p.ForgetChanges()
	p.unused = 0
	clear(p.bags)
	p.bags, p.bagBytes, p.growth = p.bags[:0], 0, 0
	p.bagless, p.deferred = false, nil
}

// OmitBags is for empty Groups whose bags will stay empty, see List.CommonBags. All slots then share one row of bags,
// unless Restore finds values for them.
func (p *Groups) OmitBags() { p.bags, p.bagless = make([]bag, p.bagWidth), true }

// ownBags undoes OmitBags.
func (p *Groups) ownBags() {
	n := p.Len() * p.bagWidth
	p.bags, p.bagless = headroom.Make[bag](n)[:n], false
}

// home returns the bits of a hash that choose its place in a table. The lowest byte is the key group, and the keys of
// an owner have only some of these.
func home(hash uint64) uint64 { return hash >> 8 }

// Find returns the slot of key, and creates it if necessary.
func (p *Groups) Find(hash uint64, key []byte) uint32 {
	mask := uint64(len(p.table) - 1)
	for i := home(hash) & mask; ; i = (i + 1) & mask {
		entry := p.table[i]
		if entry == 0 {
			return p.insert(i, hash, key)
		}
		if slot := entry - 1; p.hashes[slot] == hash && bytes.Equal(p.Key(slot), key) {
			return slot
		}
	}
}

// FindAll appends the result of Find for each row. It stops at the first row for which the routes have no key.
func (p *Groups) FindAll(slots []uint32, r *dataflow.Routes, rows []int32) []uint32 {
	for _, row := range rows {
		key, hash := r.Key(row), r.Hashes[row]
		if len(key) == 0 {
			break
		}
		entry := p.table[home(hash)&uint64(len(p.table)-1)]
		if entry == 0 || !isSameShortKey(key, p.Key(entry-1)) {
			entry = p.Find(hash, key) + 1
		}
		slots = append(slots, entry-1)
	}
	return slots
}

// isSameShortKey reports whether two keys are equal and have 8 to 16 bytes, as that of a number has. Unlike
// bytes.Equal, it needs no call.
func isSameShortKey(a, b []byte) bool {
	n := len(a)
	return n == len(b) && n >= 8 && n <= 16 && [8]byte(a) == [8]byte(b) && [8]byte(a[n-8:]) == [8]byte(b[n-8:])
}

// Lookup returns the slot of a key, if there is one.
func (p *Groups) Lookup(hash uint64, key []byte) (slot uint32, found bool) {
	mask := uint64(len(p.table) - 1)
	for i := home(hash) & mask; p.table[i] != 0; i = (i + 1) & mask {
		if slot = p.table[i] - 1; p.hashes[slot] == hash && bytes.Equal(p.Key(slot), key) {
			return slot, true
		}
	}
	return 0, false
}

func (p *Groups) insert(at, hash uint64, key []byte) uint32 {
	slot := p.AddSlot(hash)
	p.table[at] = slot + 1
	p.setKey(key)
	if crowded(len(p.hashes), len(p.table)) {
		p.rehash(2 * len(p.table))
	}
	return slot
}

// setKey sets the key of the slot that was added last.
func (p *Groups) setKey(key []byte) {
	p.keys = append(headroom.Grow(p.keys, len(key)), key...)
	p.ends = append(headroom.Grow(p.ends, 1), len(p.keys))
}

// AddSlot adds a slot without a key.
func (p *Groups) AddSlot(hash uint64) uint32 {
	slot := uint32(len(p.hashes))
	p.hashes = append(headroom.Grow(p.hashes, 1), hash)
	p.addWords(slot)
	if p.bagWidth > 0 && !p.bagless {
		p.bags = append(withRoom(p.bags, p.bagWidth), make([]bag, p.bagWidth)...)
	}
	return slot
}

// withRoom returns a list with room for n more elements. It adds half to the capacity of a list of medium size. With
// append alone, which adds a quarter, each element would be copied twice as often.
func withRoom[T any](list []T, n int) []T {
	const least, most = 64 << 10, 16 << 20 // bytes
	if len(list)+n <= cap(list) {
		return list
	}
	if size := len(list) * int(unsafe.Sizeof(*new(T))); size < least || size > most {
		return headroom.Grow(list, n)
	}
	return append(headroom.Make[T](len(list)+max(len(list)/2, n)), list...)
}

// Reserve makes room for n more slots.
func (p *Groups) Reserve(n int) {
	p.hashes = slices.Grow(p.hashes, n)
	p.bags = slices.Grow(p.bags, n*p.bagWidth)
	if p.paged == nil {
		p.words = slices.Grow(p.words, n*p.width)
	}
}

// crowded reports whether a table of groups has to grow. With a third of its places in use, most keys are found at the
// first try. For many groups that would take too much memory.
func crowded(groups, places int) bool {
	if groups > fewGroups {
		return 3*groups > 2*places
	}
	return 3*groups > places
}

// fewGroups is the number of groups up to which a hash table is kept sparse.
const fewGroups = 1 << 16

// rehash makes a new hash table. places is a power of two.
func (p *Groups) rehash(places int) {
	p.table = headroom.Make[uint32](places)[:places]
	mask := uint64(len(p.table) - 1)
	for slot, hash := range p.hashes {
		i := home(hash) & mask
		for p.table[i] != 0 {
			i = (i + 1) & mask
		}
		p.table[i] = uint32(slot) + 1
	}
}

// Len returns the number of slots.
func (p *Groups) Len() int { return len(p.hashes) }

// Key is the canonical key of a slot, a view.
func (p *Groups) Key(slot uint32) []byte {
	from := 0
	if slot > 0 {
		from = p.ends[slot-1]
	}
	return p.keys[from:p.ends[slot]:p.ends[slot]]
}

// Hash is the hash of a slot's key.
func (p *Groups) Hash(slot uint32) uint64 { return p.hashes[slot] }

// Prefetch brings the accumulators of a slot into the processor's cache. The caller has to use the result, which has no
// meaning, so that the compiler does not remove the read.
func (p *Groups) Prefetch(slot uint32) uint64 {
	if p.width == 0 {
		return 0
	}
	return p.wordsFrom(slot, 0)[0]
}

// KeyGroup is the key group of a slot, by which state can be divided.
func (p *Groups) KeyGroup(slot uint32) byte { return byte(p.hashes[slot] % dataflow.KeyGroups) }

// Bytes returns the size of the groups, which depends only on what they contain: spare capacity and unused texts do not
// count. It includes the struct itself, because there may be many panes with few rows and many groups with a tally.
func (p *Groups) Bytes() int64 { return p.keyedBytes(p.Len(), len(p.keys)) }

// GroupBytes is the part of Bytes that adds up: if groups are divided among several Groups, its sum stays the same.
func (p *Groups) GroupBytes() int64 { return p.Bytes() - TableBytes(p.Len()) }

// TableBytes is the rest of Bytes for n groups: the struct and its hash table.
func TableBytes(n int) int64 {
	return int64(int(unsafe.Sizeof(Groups{})) + 12*min(n, fewGroups) + 6*max(0, n-fewGroups)) // see crowded
}

// keyedBytes is like Bytes, if only n slots with so many bytes of keys are in use.
func (p *Groups) keyedBytes(n, keys int) int64 {
	return p.SlotBytes(n) + int64(8*n+keys) + TableBytes(n) - TableBytes(0)
}

// SlotBytes is like Bytes for slots without keys, of which n are in use. The others must have been reset.
func (p *Groups) SlotBytes(n int) int64 {
	slot := 8 + 8*p.width + int(unsafe.Sizeof(bag{}))*p.bagWidth
	return p.bagBytes + int64(int(unsafe.Sizeof(*p))+n*slot+p.text.len()-p.unused)
}

// Capacity returns the memory that p has allocated. It is much more than Bytes if p was recycled from many groups.
func (p *Groups) Capacity() int64 {
	return p.bagBytes + p.deferred.spareBytes() + int64(int(unsafe.Sizeof(*p))+4*cap(p.table)+8*cap(p.hashes)+
		8*cap(p.ends)+cap(p.keys)+p.wordsCapacity()+p.text.capacity()+p.Changed.bytes()+p.Dirty.bytes()+
		int(unsafe.Sizeof(bag{}))*cap(p.bags))
}

// Trim frees the spare capacity. The slots must have keys, and they keep their numbers. No values may be deferred.
func (p *Groups) Trim() {
	p.deferred = nil
	p.hashes, p.ends, p.keys = headroom.Clone(p.hashes), headroom.Clone(p.ends), headroom.Clone(p.keys)
	p.bags = headroom.Clone(p.bags)
	p.trimWords()
	p.text.trim()
	p.Changed.trim()
	p.Dirty.trim()
	places := minPlaces
	for crowded(p.Len(), places) {
		places *= 2
	}
	p.rehash(places)
}

const (
	textLengthBits = 24
	textLengthMask = 1<<textLengthBits - 1
)

// Invariant: the length of every text fits in a place.
const _ = uint(textLengthMask - MaxTextBytes)

// textAt is the text at a place, a view.
func (p *Groups) textAt(place uint64) string {
	n := place & textLengthMask
	if n == 0 {
		return ""
	}
	return view(p.text.at(place>>textLengthBits, n))
}

// store writes s to text and returns its place. It overwrites the earlier text at place if s fits there.
func (p *Groups) store(place uint64, s string) uint64 {
	at, n := place>>textLengthBits, place&textLengthMask
	if uint64(len(s)) <= n {
		copy(p.text.at(at, n), s)
		p.unused += int(n) - len(s)
		return at<<textLengthBits | uint64(len(s))
	}
	p.unused += int(n)
	return p.text.add(s)<<textLengthBits | uint64(len(s))
}

// Compact rewrites the texts of p once more than half of them are unused, and there are enough of these to pay
// for a pass over all slots.
func (l *List) Compact(p *Groups) {
	if p.unused < 1<<10+p.Len() || 2*p.unused < p.text.len() {
		return
	}
	used := p.text.len() - p.unused
	text := texts{open: make([]byte, 0, min(2*used, pageBytes))}
	for slot := range p.Len() {
		for i := range l.all {
			for _, at := range l.all[i].placesIn(p) {
				place := &l.all[i].of(p, uint32(slot))[at]
				if s := p.textAt(*place); s != "" {
					*place = text.add(s)<<textLengthBits | uint64(len(s))
				} else {
					*place = 0
				}
			}
		}
	}
	p.text, p.unused = text, 0
}

// Reset makes the partial results of a slot those of a group without rows.
func (l *List) Reset(p *Groups, slot uint32) {
	row := p.row(slot)
	for i := range l.all {
		for _, at := range l.all[i].placesIn(p) {
			p.unused += int(row[l.all[i].at+at] & textLengthMask)
		}
	}
	clear(row)
	for i := range p.bagWidth {
		b := p.bag(slot, i)
		p.bagBytes -= b.memory()
		*b = bag{}
	}
}

// Reuse gives a slot without a key, which has been reset, to another key.
func (p *Groups) Reuse(slot uint32, hash uint64) { p.hashes[slot] = hash }

// Retain removes the slots without keys for which live is false, and frees their memory. It returns the new number of
// each remaining slot.
func (p *Groups) Retain(live func(slot uint32) bool) (moved []uint32) {
	moved = make([]uint32, p.Len())
	to := uint32(0)
	for from := range moved {
		if !live(uint32(from)) {
			continue
		}
		moved[from] = to
		p.hashes[to] = p.hashes[from]
		copy(p.row(to), p.row(uint32(from)))
		copy(p.bags[int(to)*p.bagWidth:], p.bags[from*p.bagWidth:(from+1)*p.bagWidth])
		to++
	}
	p.hashes = headroom.Clone(p.hashes[:to])
	p.bags = headroom.Clone(p.bags[:int(to)*p.bagWidth])
	p.trimWords()
	p.Changed.renumber(live, moved)
	p.Dirty.renumber(live, moved)
	return moved
}
