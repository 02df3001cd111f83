package engine

import "slices"

// settledEpochs computes Activity.Settled. A sweep waits for that epoch before it treats the results as complete.
//
// Invariants:
//
//  1. An epoch is settled only if it is durable, and the operators held back no output after it.
//  2. The value that last points to never changes, because other goroutines read it.
type settledEpochs struct {
	last     *uint64  // nil before the first
	expected []uint64 // epochs that are settled once they are durable, ascending
}

// expect is called with an epoch that is being committed, after which the operators hold back no output.
func (s *settledEpochs) expect(epoch uint64) { s.expected = append(s.expected, epoch) }

// update is called with the last durable epoch. idle says that the job has nothing to read and nothing to emit.
func (s *settledEpochs) update(durable uint64, idle bool) {
	reached, _ := slices.BinarySearch(s.expected, durable+1)
	if idle || reached > 0 {
		s.last, s.expected = &durable, slices.Delete(s.expected, 0, reached)
	}
}
