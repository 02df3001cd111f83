package aggregates

import (
	"math/bits"
	"slices"
)

// Slots is a set of slots in the order in which they were added, unless Sort is called.
type Slots struct {
	list []uint32
	bits []uint64
}

// Add reports whether the slot was not in the set.
func (s *Slots) Add(slot uint32) bool {
	for int(slot)>>6 >= len(s.bits) {
		s.bits = append(s.bits, 0)
	}
	word, bit := &s.bits[slot>>6], uint64(1)<<(slot&63)
	if *word&bit != 0 {
		return false
	}
	*word |= bit
	s.list = append(s.list, slot)
	return true
}

// Has reports whether the slot is in the set.
func (s *Slots) Has(slot uint32) bool {
	return int(slot)>>6 < len(s.bits) && s.bits[slot>>6]>>(slot&63)&1 != 0
}

// List returns a view.
func (s *Slots) List() []uint32 { return s.list }

// Sort makes List ascending, if the set has so many of the slots that this takes little time. Visiting groups in that
// order is faster.
func (s *Slots) Sort() {
	if len(s.list) < len(s.bits) {
		return
	}
	s.list = s.list[:0]
	for i, word := range s.bits {
		for ; word != 0; word &= word - 1 {
			s.list = append(s.list, uint32(64*i+bits.TrailingZeros64(word)))
		}
	}
}

// Clear removes all slots.
func (s *Slots) Clear() {
	for _, slot := range s.list {
		s.bits[slot>>6] = 0
	}
	if s.list = s.list[:0]; cap(s.list) > maxSpareSlots {
		s.list = nil
	}
}

// maxSpareSlots is the longest list whose memory is reused. After a restore, all slots are in a list once.
const maxSpareSlots = 1 << 18

// trim frees the spare capacity.
func (s *Slots) trim() {
	used := len(s.bits)
	for used > 0 && s.bits[used-1] == 0 {
		used--
	}
	s.list, s.bits = slices.Clone(s.list), slices.Clone(s.bits[:used])
}

// renumber updates the set after the slots for which live is true have moved, and the others have been removed.
func (s *Slots) renumber(live func(uint32) bool, moved []uint32) {
	old := s.list
	*s = Slots{}
	for _, slot := range old {
		if live(slot) {
			s.Add(moved[slot])
		}
	}
}

func (s *Slots) bytes() int { return 4*cap(s.list) + 8*cap(s.bits) }

// MarkChanged marks a slot for the next snapshot, and returns the number of bytes that this adds to the snapshot.
// keyBytes is the size of the slot's key there.
func (p *Groups) MarkChanged(slot uint32, keyBytes int) int64 {
	size := p.growth
	p.growth = 0
	if p.Changed.Add(slot) {
		size = int64(keyBytes + 8*p.width)
		for i := range p.bagWidth {
			// The size of an unchanged bag that is apart is 0, and computing it would cause a cache miss.
			if b := p.bag(slot, i); !b.apart || b.changes > 0 {
				size += int64(b.size())
			}
		}
	}
	p.changedBytes += size
	return size
}

// MarkGrown is for slots that were marked before rows were added to them. It returns the bytes that their bags have
// added to the next snapshot since.
func (p *Groups) MarkGrown() int64 {
	size := p.growth
	p.growth, p.changedBytes = 0, p.changedBytes+size
	return size
}

// ChangedBytes is the sum of what MarkChanged and MarkGrown have returned since ForgetChanges.
func (p *Groups) ChangedBytes() int64 { return p.changedBytes }

// ForgetChanges is called after a snapshot.
func (p *Groups) ForgetChanges() {
	p.Changed.Clear()
	p.changedBytes = 0
}
