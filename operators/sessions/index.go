package sessions

import (
	"cmp"
	"slices"

	"leat/dataflow"
)

// A row may belong to any session of its key. Usually that is one of the newest, which a short walk along the ring
// finds. A key with many sessions, whose rows come in random order, also has an index of them.

const (
	// indexAfter is the number of sessions that a search passes before the key gets an index.
	indexAfter = 32
	// indexBlock is the maximum length of a block in an index.
	indexBlock = 512
)

// sessionIndex has the slots of all sessions of a key in the order of time, in blocks that are not empty.
type sessionIndex [][]uint32

// before returns the newest session of a key that begins before limit. There must be one.
func (s *store) before(newest uint32, limit dataflow.Time) uint32 {
	slot := newest
	for passed := 0; s.slots[slot].first >= limit; passed++ {
		if passed == 1 && s.slots[newest].indexed {
			x := s.indexes[string(s.groupKey(newest))]
			block, n := s.countBefore(x, limit)
			return x[block][n-1]
		}
		if passed == indexAfter {
			s.buildIndex(newest)
			return s.before(newest, limit)
		}
		slot = s.slots[slot].older
	}
	return slot
}

// countBefore returns a block and the number of its sessions that begin before limit. All sessions of earlier blocks do
// as well, and none of later blocks.
func (s *store) countBefore(x sessionIndex, limit dataflow.Time) (block, n int) {
	begins := func(slot uint32, t dataflow.Time) int { return cmp.Compare(s.slots[slot].first, t) }
	block, _ = slices.BinarySearchFunc(x, limit, func(b []uint32, t dataflow.Time) int { return begins(b[0], t) })
	block = max(0, block-1)
	n, _ = slices.BinarySearchFunc(x[block], limit, begins)
	return block, n
}

// buildIndex makes the index of a key.
func (s *store) buildIndex(newest uint32) {
	var slots []uint32
	for slot := s.slots[newest].newer; ; slot = s.slots[slot].newer {
		s.slots[slot].indexed = true
		slots = append(slots, slot)
		if slot == newest {
			break
		}
	}
	var x sessionIndex
	for block := range slices.Chunk(slots, indexBlock/2) {
		x = append(x, slices.Clone(block))
	}
	if s.indexes == nil {
		s.indexes = map[string]sessionIndex{}
	}
	s.indexes[string(s.groupKey(newest))] = x
}

// addToIndex adds a new session to the index of its key.
func (s *store) addToIndex(slot uint32) {
	key := s.groupKey(slot)
	x := s.indexes[string(key)]
	block, n := s.countBefore(x, s.slots[slot].first)
	x[block] = slices.Insert(x[block], n, slot)
	if full := x[block]; len(full) > indexBlock {
		half := len(full) / 2
		x[block] = full[:half:half]
		s.indexes[string(key)] = slices.Insert(x, block+1, slices.Clone(full[half:]))
	}
	s.slots[slot].indexed = true
}

// removeFromIndex removes a session from the index of its key.
func (s *store) removeFromIndex(slot uint32) {
	key := s.groupKey(slot)
	x := s.indexes[string(key)]
	block, n := s.countBefore(x, s.slots[slot].first+1)
	x[block] = slices.Delete(x[block], n-1, n)
	switch {
	case len(x[block]) > 0:
	case len(x) > 1:
		s.indexes[string(key)] = slices.Delete(x, block, block+1)
	default:
		delete(s.indexes, string(key))
	}
}

// renumberIndexes updates the indexes after slots have moved.
func (s *store) renumberIndexes(moved []uint32) {
	for _, x := range s.indexes {
		for _, block := range x {
			for i, slot := range block {
				block[i] = moved[slot]
			}
		}
	}
}
