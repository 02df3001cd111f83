package aggregates

import (
	"bytes"
	"encoding/binary"
	"slices"

	"leat/codecs"
)

// A large sketch is stored in blocks of registers, so that a change rewrites only one of them. A block is named by its
// number in one byte. For each register that is not 0, in ascending order, it has one byte with its place in the block
// and one with its rank. The summary of a set has, for each rank from 1 on, the number of its registers as a uvarint.

const (
	blockRegisters = 256
	sketchBlocks   = registers / blockRegisters
)

// Invariant: a word has a bit for each block, see sketch.changed.
const _ = uint(64 - sketchBlocks)

func (s *sketch) appendBlock(dst []byte, block uint32) []byte {
	from := block * blockRegisters
	if s.dense != nil {
		for place, rank := range s.dense[from:][:blockRegisters] {
			if rank > 0 {
				dst = append(dst, byte(place), rank)
			}
		}
		return dst
	}
	at, _ := slices.BinarySearch(s.sparse, from<<6)
	for ; at < len(s.sparse) && s.sparse[at]>>6 < from+blockRegisters; at++ {
		dst = append(dst, byte(s.sparse[at]>>6), byte(s.sparse[at]&63))
	}
	return dst
}

// mergeBlock raises the registers to those of a stored block. It returns false if that is damaged.
func (s *sketch) mergeBlock(name, value []byte) (ok bool) {
	if len(name) != 1 || name[0] >= sketchBlocks || len(value)%2 != 0 {
		return false
	}
	for ; len(value) > 0; value = value[2:] {
		if value[1] == 0 || value[1] > maxRank {
			return false
		}
		s.raise(uint32(name[0])*blockRegisters+uint32(value[0]), value[1])
	}
	return true
}

func (sketches) write(p *Groups, b *bag, all bool, name []byte, put func(name, value []byte)) {
	s := b.sketchOf()
	for block := range uint32(sketchBlocks) {
		if all || s.changed>>block&1 != 0 {
			if p.scratch = s.appendBlock(p.scratch[:0], block); len(p.scratch) > 0 {
				put(append(name, byte(block)), p.scratch)
			}
		}
	}
	s.changed = 0
}

// rewrite counts blocks in at.items.
func (sketches) rewrite(p *Groups, b *bag, at *place, name []byte, put func(name, value []byte) bool) (done bool) {
	for ; b.sketch != nil && at.items < sketchBlocks; at.items++ {
		p.scratch = b.sketch.appendBlock(p.scratch[:0], uint32(at.items))
		if len(p.scratch) > 0 && !put(append(name, byte(at.items)), p.scratch) {
			return false
		}
	}
	return true
}

func (sketches) restoreValue(_ *accumulator, name, value []byte, b *bag) (ok bool) {
	ok = b.sketchOf().mergeBlock(name, value)
	b.sketch.changed = 0
	return ok
}

func rankCountsOf(s *set) (counts rankCounts) {
	counts[0] = registers
	r := readerOf(s.summary)
	for rank := 1; rank <= maxRank && len(r.Src) > 0; rank++ {
		counts[rank] = int(r.Uvarint())
		counts[0] -= counts[rank]
	}
	return counts
}

func (sketches) store(a *accumulator, s *set, b *bag) {
	in, counts := a.sets, rankCountsOf(s)
	for block := range uint32(sketchBlocks) {
		if in.member = b.sketch.appendBlock(in.member[:0], block); len(in.member) == 0 {
			continue
		}
		name := []byte{byte(block)}
		old, found := in.members.Get(in.key(s, 0), name)
		if !found {
			s.members++
		}
		in.value = in.value[:0]
		for added := in.member; len(added) > 0; added = added[2:] {
			for len(old) > 0 && old[0] < added[0] {
				in.value, old = append(in.value, old[0], old[1]), old[2:]
			}
			var before byte
			if len(old) > 0 && old[0] == added[0] {
				before, old = old[1], old[2:]
			}
			after := max(before, added[1])
			counts[before]--
			counts[after]++
			in.value = append(in.value, added[0], after)
		}
		in.value = append(in.value, old...)
		in.members.Put(in.key(s, 0), name, in.value)
	}
	s.summary = make([]byte, 0, 2*maxRank)
	for _, n := range counts[1:] {
		s.summary = binary.AppendUvarint(s.summary, uint64(n))
	}
	s.summary = bytes.TrimRight(s.summary, "\x00")
}

func (sketches) load(a *accumulator, s *set, b *bag) {
	for name, value := range a.sets.members.Scan(a.sets.key(s, 0), nil) {
		b.sketchOf().mergeBlock(name, value)
	}
}

func (sketches) resultOfSets(a *accumulator, parts []Partial) (codecs.Value, error) {
	counts := rankCountsOf(parts[0].bag(a).set)
	return codecs.IntValue(counts.estimate()), nil
}
