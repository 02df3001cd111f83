package aggregates

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"unsafe"

	"leat/codecs"
	"leat/internal/headroom"
)

// uniques has the different values of a group in the order of their arrival, and a hash table to find them. Values are
// never removed, so the ones that were added since some moment are the end of the list.
//
// A value in the list begins with a uvarint:
//
//	2 * the zigzag encoding of an integer   for a whole number whose absolute value is less than 2^53
//	2 * length + 1                          for any other value; its canonical key follows
//
// The state log has values in this form too, so it must never change.
type uniques struct {
	list []byte // the first page of the list, see uniquespages.go
	// table has 0 in a free place. Otherwise the low bits are 1 + the offset of a value in the list, and the other bits
	// are from its hash. The length is a power of two. It is nil until a value is looked for among more than
	// maxUnindexed.
	table      []uint32
	n          uint32 // number of values
	offsetBits uint8
	saved      int // length of the part of the list that the state log has, if the bag is apart

	large *largeUniques // nil while the list has one page
	kept  *keptCount    // nil unless results are repeated
}

// unique is a value of uniques.
type unique struct {
	// mark is even for an integer, and then has its uvarint in little endian. Otherwise it is the hash of key, made odd.
	mark uint64
	key  []byte // a view; nil for an integer
}

const (
	wordBytes      = 8
	maxListedInt   = 1<<53 - 1
	maxUnindexed   = 8 // values
	minIndexPlaces = 32
)

// isListedInt reports whether an integer is listed as such.
func isListedInt(i int64) bool { return uint64(i+maxListedInt) <= 2*maxListedInt }

// markOfInt returns the mark of an integer for which isListedInt holds.
func markOfInt(i int64) uint64 {
	x := uint64(i<<1^i>>63) << 1
	x = x&(1<<28-1) | x>>28<<32 // these steps spread groups of 7 bits over the bytes
	x = x&0x00003FFF00003FFF | x&0x0FFFC0000FFFC000<<2
	x = x&0x007F007F007F007F | x&0x3F803F803F803F80<<1
	return x | 0x8080808080808080&(1<<(8*(markBytes(x)-1)&63)-1)
}

// markBytes returns the length of the uvarint in the mark of an integer.
func markBytes(mark uint64) int { return (bits.Len64(mark|1) + 7) / 8 }

// uniqueOf returns a value as it is listed. Its key is a view of *buffer.
func uniqueOf(v codecs.Value, buffer *[]byte) unique {
	if v.Kind == codecs.Int && isListedInt(v.Int()) {
		return unique{mark: markOfInt(v.Int())}
	}
	*buffer = codecs.AppendKey((*buffer)[:0], v)
	if v.IsNumber() {
		return uniqueOfKey(*buffer)
	}
	return unique{codecs.KeyHash(*buffer) | 1, *buffer}
}

// uniqueOfKey is like uniqueOf for a canonical key. Through their keys, 1, 1.0 and 1.00 all become the same integer.
func uniqueOfKey(key []byte) unique {
	if v, _, _ := codecs.DecodeKey(key); v.Kind == codecs.Int && isListedInt(v.Int()) {
		return unique{mark: markOfInt(v.Int())}
	}
	return unique{codecs.KeyHash(key) | 1, key}
}

// canonical returns the canonical key of the value, which may be a view of *buffer.
func (x unique) canonical(buffer *[]byte) []byte {
	if x.mark&1 != 0 {
		return x.key
	}
	var encoded [wordBytes]byte
	binary.LittleEndian.PutUint64(encoded[:], x.mark)
	head, _ := binary.Uvarint(encoded[:])
	*buffer = codecs.AppendKey((*buffer)[:0], codecs.IntValue(intOfHead(head)))
	return *buffer
}

// intOfHead returns the integer that an even uvarint in the list stands for.
func intOfHead(head uint64) int64 { return int64(head>>2) ^ -int64(head>>1&1) }

// hash returns bits that are all well mixed.
func (x unique) hash() uint64 {
	h := x.mark * 0x9E3779B97F4A7C15
	return (h ^ h>>32) * 0xD6E8FEB86659FD93
}

// headOf returns the bytes of the first uvarint in the rest of a page, in little endian, and their number.
func headOf(values []byte) (word uint64, size int) {
	word = binary.LittleEndian.Uint64(values[:wordBytes])
	last := ^word & 0x8080808080808080
	return word & (last ^ (last - 1)), bits.TrailingZeros64(last)/8 + 1
}

// keyAt returns the key of the value at an offset, which is not an integer, and the offset of the next value.
func (u *uniques) keyAt(at int) (key []byte, next int) {
	values := u.from(at)
	head, size := binary.Uvarint(values)
	end := size + int(head>>1)
	return values[size:end], at + end
}

// at returns the value at an offset, and the offset of the next one.
func (u *uniques) at(at int) (x unique, next int) {
	if word, size := headOf(u.from(at)); word&1 == 0 {
		return unique{mark: word}, at + size
	}
	key, next := u.keyAt(at)
	return unique{codecs.KeyHash(key) | 1, key}, next
}

// compare reports whether the value at an offset is x, and returns the offset of the next one.
func (u *uniques) compare(at int, x unique) (equal bool, next int) {
	if word, size := headOf(u.from(at)); word&1 == 0 {
		return word == x.mark, at + size
	}
	key, next := u.keyAt(at)
	return bytes.Equal(key, x.key), next
}

// find returns the offset of a value. If there is none, at is the free place of the table where it belongs.
// It may make the table.
func (u *uniques) find(x unique) (at int, found bool) {
	if u.table == nil && !u.isWide() && u.n > maxUnindexed {
		u.index()
	}
	switch {
	case u.table != nil:
		return probe(u, u.table, x)
	case u.isWide():
		return probe(u, u.large.wide, x)
	}
	for next := 0; at < u.size(); at = next {
		if found, next = u.compare(at, x); found {
			return at, true
		}
	}
	return 0, false
}

// indexEntry is an element of the hash table of uniques.
type indexEntry interface{ uint32 | uint64 }

// homeOf returns the first place for a hash in a table.
func homeOf(hash uint64, places int) int {
	place, _ := bits.Mul64(hash, uint64(places))
	return int(place)
}

// tagOf returns the part of an entry that is from the hash. It does not use the bits that homeOf does.
func tagOf[T indexEntry](hash uint64, offsetBits uint8) T {
	return T(hash<<(8*unsafe.Sizeof(T(0))-32)) & T(^uint64(0)<<(offsetBits&63))
}

func probe[T indexEntry](u *uniques, table []T, x unique) (at int, found bool) {
	hash := x.hash()
	tag, offsets := tagOf[T](hash, u.offsetBits), T(uint64(1)<<(u.offsetBits&63)-1)
	for place := homeOf(hash, len(table)); ; place = (place + 1) & (len(table) - 1) {
		entry := table[place]
		if entry == 0 {
			return place, false
		}
		if entry^tag > offsets {
			continue
		}
		at = int(entry^tag) - 1
		if word, _ := headOf(u.from(at)); word&1 == 0 {
			found = word == x.mark
		} else {
			found, _ = u.compare(at, x)
		}
		if found {
			return at, true
		}
	}
}

// add adds a value unless it is there already. It returns by how many bytes the list has grown.
func (u *uniques) add(x unique) (bytes int) {
	var place int
	var found bool
	if u.table != nil { // the usual case, without the call of find
		place, found = probe(u, u.table, x)
	} else {
		place, found = u.find(x)
	}
	if found {
		return 0
	}
	at, page := u.size(), &u.list
	if at >= listPageBytes {
		page = u.lastPage()
	}
	end := len(*page)
	if size := len(x.key) + 2*wordBytes; cap(*page)-end < size {
		*page = growPage(*page, size)
	}
	if x.mark&1 == 0 {
		binary.LittleEndian.PutUint64((*page)[end:end+wordBytes], x.mark)
		*page = (*page)[:end+markBytes(x.mark)]
	} else {
		*page = append(binary.AppendUvarint(*page, uint64(2*len(x.key)+1)), x.key...)
	}
	bytes = len(*page) - end
	if at >= listPageBytes {
		u.large.bytes += bytes
	}
	fits := (at+bytes)>>(u.offsetBits&63) == 0
	switch u.n++; {
	case fits && !isCrowded(u.n, len(u.table)):
		u.table[place] = tagOf[uint32](x.hash(), u.offsetBits) | uint32(at+1)
	case u.table == nil && !u.isWide():
	case fits && u.isWide() && !isCrowded(u.n, len(u.large.wide)):
		u.large.wide[place] = tagOf[uint64](x.hash(), u.offsetBits) | uint64(at+1)
	default:
		u.index()
	}
	return bytes
}

func isCrowded(values uint32, places int) bool { return 4*int(values) > 3*places }

// index makes a new hash table.
func (u *uniques) index() {
	const spareBits = 3 // so the table is usually crowded before its offsets run out
	places := minIndexPlaces
	for isCrowded(u.n, places) {
		places *= 2
	}
	if needed := uint8(bits.Len(uint(u.size()))); needed <= 32 && !u.isWide() {
		u.offsetBits = min(needed+spareBits, 32)
		u.table = fillIndex(u, headroom.Make[uint32](places)[:places])
	} else {
		u.offsetBits = needed + spareBits
		u.table, u.large.wide = nil, fillIndex(u, headroom.Make[uint64](places)[:places])
	}
}

// borrow builds the hash table in memory that the caller provides, which must be zeroed. The uniques must not have a
// table yet, and their list must be short. The caller takes the memory back by setting u.table to nil.
func (u *uniques) borrow(table []uint32) {
	u.offsetBits = uint8(bits.Len(uint(u.size() + maxBorrowing*wordBytes)))
	u.table = fillIndex(u, table)
}

// fillIndex enters all values in an empty table.
func fillIndex[T indexEntry](u *uniques, table []T) []T {
	places := len(table)
	for at, end := 0, u.size(); at < end; {
		word, size := headOf(u.from(at))
		x, next := unique{mark: word}, at+size
		if word&1 != 0 {
			x, next = u.at(at)
		}
		hash := x.hash()
		place := homeOf(hash, places)
		for table[place] != 0 {
			place = (place + 1) & (places - 1)
		}
		table[place], at = tagOf[T](hash, u.offsetBits)|T(at+1), next
	}
	return table
}

// addAll adds the values of other uniques from an offset on.
func (u *uniques) addAll(from *uniques, at int) {
	for at < from.size() {
		var x unique
		x, at = from.at(at)
		u.add(x)
	}
}

// clone returns new uniques with the same values.
func (u *uniques) clone() *uniques {
	return &uniques{
		list: clonePage(u.list), large: u.large.clone(),
		table: headroom.Clone(u.table), n: u.n, offsetBits: u.offsetBits,
	}
}

// indexBytes is the average size of the table for each value. The memory is counted with this, so that it does not jump
// past the warning and the limit of a query when a table is made or doubles.
const indexBytes = 8

// memory returns the size without the spare capacity of the list. It does not depend on the order of the values.
func (u *uniques) memory() int64 {
	return int64(int(unsafe.Sizeof(*u)) + u.size() + indexBytes*int(u.n))
}
