package jsoncodec

import (
	"math"
	"slices"
)

const (
	maxPlaces    = 512 // maximum number of remembered members of one object
	maxTaken     = 64  // maximum number of those whose act is take
	maxNameBytes = 52  // maximum length of the remembered text of a member name
	headBytes    = 32  // maximum length of the text that readMembers can compare
	maxSearched  = 32  // maximum number of places that are compared with a name
	maxAbsent    = 8   // maximum number of consecutive places that readMembers passes because a record lacks them
	maxInserted  = 64  // number of places from which a new name replaces another one
	staleMisses  = 8   // number of misses for each place after which an order is learned again
	maxDoublings = 5   // how often that number may double
)

// order has the member names of an object in the order of earlier records, because the next record most likely has the
// same order. If a name has the same bytes as the remembered one, the decoder neither has to validate it nor to look it
// up. This does not change the result of decoding.
//
// If members are optional, the order has the names of several records. It is forgotten after many misses, so that the
// names of a rare record do not slow down the others for long.
type order struct {
	places    []place
	taken     int   // number of places whose act is take
	misses    int   // number of names that were not at the expected place
	doublings uint8 // of staleMisses
}

// place has the remembered text of a member name: everything after the preceding brace or comma, up to and including
// the colon and the white space after it.
type place struct {
	head   [headBytes]byte // the text, if it has at most headBytes
	mask   uint64          // has a bit for each byte of head to compare, the lowest bit for the first byte
	act    act
	column uint32 // column of the value if act is take
	last   uint32 // length of the value in the previous record, see readVectors
	// general is the number of further calls in which readOpenings skips the fast path for positive integers.
	general uint32 //lint:ignore U1000 only the assembly in members_amd64.s uses it
	size    int
	child   *node // the node to which the name leads, or nil
	text    [maxNameBytes]byte
	// beyond is how many bytes more than 32 readOpenings searches for the end of a string. It grows with the strings.
	beyond uint32 //lint:ignore U1000 only the assembly in members_amd64.s uses it
}

// act says what readMembers does with the value of a member. pass skips it.
type act uint32

const (
	pass   act = iota
	take       // return it for a column
	stopAt     // stop before it, so that the caller decodes it
)

// begins reports whether b[i:] begins with the remembered text.
func (p *place) begins(b []byte, i int) bool {
	return len(b)-i >= p.size && string(b[i:i+p.size]) == string(p.text[:p.size])
}

// forgetIfStale forgets the names after many misses. Each time it allows twice as many, because learning optional
// members again gains nothing.
func (o *order) forgetIfStale() {
	if o.misses>>o.doublings > staleMisses*len(o.places) {
		*o = order{places: o.places[:0], doublings: min(o.doublings+1, maxDoublings)}
	}
}

// next returns the position of the name at b[i] if it is at or one of the maxAbsent following ones, else -1.
func (o *order) next(b []byte, i, at int) int {
	for k := at; k < min(len(o.places), at+1+maxAbsent); k++ {
		if o.places[k].begins(b, i) {
			o.misses += min(k-at, 1)
			return k
		}
	}
	return -1
}

// find returns the place of the name at b[i] and its position, or nil. It tries the position at, then the following
// ones, and then the first ones.
func (o *order) find(b []byte, i, at int) (*place, int) {
	if len(b)-i < 2 {
		return nil, 0
	}
	k, letter := at, b[i+1]
	for tried := range min(len(o.places), maxSearched) {
		if k >= len(o.places) {
			k = 0
		}
		if p := &o.places[k]; p.text[1] == letter && p.begins(b, i) {
			o.misses += min(tried, 1)
			return p, k
		}
		k++
	}
	return nil, 0
}

// learn remembers text, which leads to child, as the name at position at. text must be a valid member name with its
// colon.
func (o *order) learn(at int, text []byte, child *node) {
	if at >= maxPlaces || at > len(o.places) {
		return
	}
	if len(text) > maxNameBytes && at < len(o.places) && o.places[at].size == math.MaxInt {
		return
	}
	o.misses++
	if at == len(o.places) || len(o.places) < maxInserted {
		o.places = slices.Insert(o.places, at, place{})
	}
	p := &o.places[at]
	if p.act == take {
		o.taken--
	}
	*p = place{mask: 1 << headBytes, last: math.MaxUint32, size: math.MaxInt} // this place matches no text
	if len(text) > maxNameBytes {
		return
	}
	p.size, p.child = len(text), child
	copy(p.text[:], text)
	if len(text) <= headBytes {
		copy(p.head[:], text)
		p.mask = 1<<len(text) - 1
	}
	switch {
	case child == nil:
	case child.below == nil && child.packer == nil && o.taken < maxTaken:
		p.act, p.column = take, uint32(child.column)
		o.taken++
	default:
		p.act = stopAt
	}
}
