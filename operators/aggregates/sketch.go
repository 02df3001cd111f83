package aggregates

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// approx_count_distinct estimates the number of distinct values of a group with HyperLogLog (P. Flajolet, É. Fusy, O.
// Gandouet, F. Meunier, AofA 2007) with 64-bit hashes and 2^14 registers: the standard error is 1.04/sqrt(2^14), about
// 0.81 %, at any number of values. The hash h of a value is KeyHash of its canonical key; its register is the upper 14
// bits of h. Its rank is one more than the number of leading zeros in the other 50 bits, 1 to 51. A register has the
// highest rank of its values, 0 if it has no value.
//
// Merging takes the maximum of each pair of registers. So the registers, and the estimate, depend only on the set of
// values, not on their order, their frequency or their distribution over partitions and panes.
//
// A sketch starts as a list of the registers that are not 0. When there are more than maxSparse of them, it becomes an
// array of all registers. It is stored as
//
//	list    uvarint n, at most maxSparse, and of each register in ascending order
//	        uvarint distance from the register before, from -1 at first; u8 rank
//	array   uvarint maxSparse+1, all ranks in 6 bits each, the least significant first
//
// The conversion from the list to the array does not change any register.

const (
	sketchBits   = 14
	registers    = 1 << sketchBits
	maxRank      = 64 - sketchBits + 1
	maxSparse    = 2048
	packedBytes  = registers * 6 / 8
	sparseLength = 4 // bytes of a register in the list
)

// sketch is a set of registers. The zero sketch has only registers that are 0.
type sketch struct {
	sparse []uint32 // register<<6 | rank, ascending; nil once there is an array
	dense  []byte   // ranks by register
	// changed has a bit for each block in which a register has risen since the last snapshot, see sketchblocks.go.
	changed uint64
}

// newSketch returns an empty sketch with room for a few registers in the same allocation.
func newSketch() *sketch {
	s := &struct {
		sketch
		first [10]uint32
	}{}
	s.sparse = s.first[:0]
	return &s.sketch
}

// add adds a value by its hash.
func (s *sketch) add(hash uint64) { s.raise(registerOf(hash)) }

// registerOf returns the register and the rank of a value.
func registerOf(hash uint64) (register uint32, rank byte) {
	return uint32(hash >> (64 - sketchBits)), byte(bits.LeadingZeros64(hash<<sketchBits|1<<(sketchBits-1)) + 1)
}

// raise sets a register to rank if that is higher.
func (s *sketch) raise(register uint32, rank byte) {
	block := uint64(1) << (register / blockRegisters)
	if s.dense != nil {
		if rank > s.dense[register] {
			s.dense[register], s.changed = rank, s.changed|block
		}
		return
	}
	s.changed |= block
	entry := register<<6 | uint32(rank)
	at := s.search(register)
	switch {
	case at < len(s.sparse) && s.sparse[at]>>6 == register:
		s.sparse[at] = max(s.sparse[at], entry)
	case len(s.sparse) == maxSparse:
		s.spread()
		s.dense[register] = rank
	default:
		s.sparse = append(s.sparse, 0)
		copy(s.sparse[at+1:], s.sparse[at:])
		s.sparse[at] = entry
	}
}

// search returns the place of a register in the list. Registers are evenly distributed, so it is close to a guess.
func (s *sketch) search(register uint32) int {
	list, least := s.sparse, register<<6
	at := int(register) * len(list) >> sketchBits
	for at > 0 && list[at-1] >= least {
		at--
	}
	for at < len(list) && list[at] < least {
		at++
	}
	return at
}

// spread converts the list to the array.
func (s *sketch) spread() {
	s.dense = make([]byte, registers)
	for _, entry := range s.sparse {
		s.dense[entry>>6] = byte(entry & 63)
	}
	s.sparse = nil
}

// merge adds the values of another sketch.
func (s *sketch) merge(from *sketch) {
	if s.dense == nil && len(from.sparse) > 8 && len(s.sparse)+len(from.sparse) <= maxSparse {
		s.mergeLists(from.sparse)
		return
	}
	for _, entry := range from.sparse {
		s.raise(entry>>6, byte(entry&63))
	}
	if from.dense == nil {
		return
	}
	if s.dense == nil {
		s.spread()
	}
	s.changed = math.MaxUint64
	for i, rank := range from.dense {
		s.dense[i] = max(s.dense[i], rank)
	}
}

// mergeLists merges another list into that of s, which has room for all of its registers.
func (s *sketch) mergeLists(other []uint32) {
	own, merged := s.sparse, make([]uint32, 0, len(s.sparse)+len(other))
	for _, entry := range other {
		s.changed |= 1 << (entry >> 6 / blockRegisters)
		for ; len(own) > 0 && own[0]>>6 < entry>>6; own = own[1:] {
			merged = append(merged, own[0])
		}
		if len(own) > 0 && own[0]>>6 == entry>>6 {
			entry, own = max(entry, own[0]), own[1:]
		}
		merged = append(merged, entry)
	}
	s.sparse = append(merged, own...)
}

// fewRegisters is the number of registers up to which the estimate is that number, whatever their ranks.
const fewRegisters = 100

// rankCounts has the number of registers with each rank.
type rankCounts [maxRank + 1]int

// estimate returns the estimated number of distinct values.
func (s *sketch) estimate() int64 {
	if s.dense == nil && len(s.sparse) <= fewRegisters {
		return int64(len(s.sparse))
	}
	var count rankCounts
	count[0] = registers - len(s.sparse)
	for _, entry := range s.sparse {
		count[entry&63]++
	}
	if s.dense != nil {
		count[0] = 0
		for _, rank := range s.dense {
			count[rank]++
		}
	}
	return count.estimate()
}

// estimateOfAll returns the estimate of the merged sketches. ranks is scratch memory, all zero before and after.
func estimateOfAll(all []*sketch, ranks *[registers]byte) int64 {
	total := sketch{dense: ranks[:]}
	if slices.ContainsFunc(all, func(s *sketch) bool { return s.dense != nil }) {
		for _, s := range all {
			total.merge(s)
		}
		defer clear(total.dense)
		return total.estimate()
	}
	for _, s := range all {
		for _, entry := range s.sparse {
			rank := &ranks[entry>>6%registers]
			*rank = max(*rank, byte(entry&63))
		}
	}
	var count [64]int
	found := 0
	for _, s := range all {
		for _, entry := range s.sparse {
			rank := &ranks[entry>>6%registers]
			count[*rank&63]++ // a register that was counted already has the rank 0 again
			found += int(min(*rank, 1))
			*rank = 0
		}
	}
	count[0] = registers - found
	if found <= fewRegisters {
		return int64(found)
	}
	return (*rankCounts)(count[:]).estimate()
}

// estimate uses the improved raw estimator of O. Ertl, "New cardinality estimation algorithms for HyperLogLog
// sketches", arXiv:1702.01284, algorithm 6. Products are rounded before they are added, so that no processor fuses the
// two.
func (count *rankCounts) estimate() int64 {
	if count[0] == registers {
		return 0
	}
	const m = float64(registers)
	z := m * tau(1-float64(count[maxRank])/m)
	for rank := maxRank - 1; rank > 0; rank-- {
		z = 0.5 * (z + float64(count[rank]))
	}
	z += float64(m * sigma(float64(count[0])/m))
	return int64(math.Round(m / (2 * math.Ln2) * m / z))
}

// sigma returns x + the sum of x^(2^k) * 2^(k-1) over k from 1, for 0 <= x < 1.
func sigma(x float64) float64 {
	z, weight := x, 0.5
	for {
		x *= x
		weight *= 2
		next := z + float64(x*weight)
		if next == z {
			return z
		}
		z = next
	}
}

// tau returns a third of 1 - x - the sum of (1 - x^(2^-k))^2 * 2^-k over k from 1, for 0 <= x <= 1.
func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	z, weight := 1-x, 1.0
	for {
		x = math.Sqrt(x)
		weight *= 0.5
		d := 1 - x
		next := z - float64(float64(d*d)*weight)
		if next == z {
			return z / 3
		}
		z = next
	}
}

// size returns the approximate size of the sketch in a snapshot.
func (s *sketch) size() int {
	if s.dense != nil {
		return packedBytes
	}
	return 3 * len(s.sparse)
}

// memory returns the memory of the sketch in bytes.
func (s *sketch) memory() int { return sparseLength*len(s.sparse) + len(s.dense) }

func (s *sketch) append(dst []byte) []byte {
	if s.dense == nil {
		dst = binary.AppendUvarint(dst, uint64(len(s.sparse)))
		before := -1
		for _, entry := range s.sparse {
			register := int(entry >> 6)
			dst = binary.AppendUvarint(dst, uint64(register-before))
			dst = append(dst, byte(entry&63))
			before = register
		}
		return dst
	}
	dst = binary.AppendUvarint(dst, maxSparse+1)
	for i := 0; i < registers; i += 4 {
		r := s.dense[i : i+4]
		word := uint32(r[0]) | uint32(r[1])<<6 | uint32(r[2])<<12 | uint32(r[3])<<18
		dst = append(dst, byte(word), byte(word>>8), byte(word>>16))
	}
	return dst
}

// sketch decodes the result of sketch.append.
func (r *reader) sketch(s *sketch) {
	*s = sketch{}
	n := r.Uvarint()
	switch {
	case n > maxSparse+1:
		r.Bad = true
	case n == maxSparse+1:
		packed := r.Take(packedBytes)
		if r.Bad {
			return
		}
		s.dense = make([]byte, registers)
		for i := range s.dense {
			at := i / 4 * 3
			word := uint32(packed[at]) | uint32(packed[at+1])<<8 | uint32(packed[at+2])<<16
			s.dense[i] = byte(word >> (i % 4 * 6) & 63)
			r.Bad = r.Bad || s.dense[i] > maxRank
		}
	default:
		register := uint64(0)
		for i := range n {
			step, rank := r.Uvarint(), r.Byte()
			if i == 0 {
				step-- // the first distance is counted from -1
			}
			if register += step; r.Bad || step > registers || i > 0 && step == 0 || register >= registers || rank == 0 ||
				rank > maxRank {
				r.Bad = true
				return
			}
			s.sparse = append(s.sparse, uint32(register)<<6|uint32(rank))
		}
	}
}
