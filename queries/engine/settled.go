package engine

import "slices"

// settledEpochs tracks the last settled epoch: a durable epoch after which the results reflect all records read. A
// sweep waits for such an epoch before it treats the results as complete.
//
// Invariants:
//
//  1. An epoch is settled only if it is durable, and the operators held back no output after it.
//  2. The value *last is never modified, because other goroutines read it.
type settledEpochs struct {
	last     *uint64  // the last settled epoch; nil if there is none yet
	expected []uint64 // epochs that are settled once they are durable, ascending
}

// expect records that the given epoch, which is being committed, will be settled once it is durable.
func (s *settledEpochs) expect(epoch uint64) { s.expected = append(s.expected, epoch) }

// update advances s.last, given the last durable epoch. idle says whether the job has nothing to read and nothing to
// emit.
func (s *settledEpochs) update(durable uint64, idle bool) {
	reached, _ := slices.BinarySearch(s.expected, durable+1)
	if idle || reached > 0 {
		s.last, s.expected = &durable, slices.Delete(s.expected, 0, reached)
	}
}
