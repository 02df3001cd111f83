package pattern

import (
	"encoding/binary"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// A row that a run takes changes only its last attempt, and a deadline ends only its first. So a long run is stored as
// it is, and the attempts between these two stay encoded when the key is loaded again. The time for a row then hardly
// depends on their number, even if the keys do not fit in the cache.

// fold has the attempts of a run that are still encoded. They belong between keyState.attempts[0] and [1], both of
// which are in the run. keyState.run does not count them.
type fold struct {
	count int
	base  dataflow.Time // their deadlines are distances from it
	text  []byte        // never changes
}

// size returns the number of attempts of the key.
func (k *keyState) size() int { return len(k.attempts) + k.fold.count }

// secondDeadline returns the deadline of the attempt that follows the first, or MaxTime.
func (k *keyState) secondDeadline() dataflow.Time {
	switch {
	case k.fold.count > 0:
		r := entry.Reader{Src: k.fold.text}
		r.Byte()
		return k.fold.base + dataflow.Time(r.Varint())
	case len(k.attempts) > 1:
		return k.attempts[1].deadline
	}
	return dataflow.MaxTime
}

// maxFoldedBytes is the stored size of an attempt up to which its run is folded. Decoding a larger one takes little
// more time than copying it, and its segment may double its size.
const maxFoldedBytes = 1 << 10

// folds reports whether the run of a key is stored as a run. Its first attempt stands for the size of all.
func (s *keys) folds(k *keyState) bool {
	if k.fold.count == 0 && k.run < manyAttempts {
		return false
	}
	s.folded = s.appendAttempt(s.folded[:0], &k.attempts[0], k.wake, false)
	return len(s.folded) <= maxFoldedBytes
}

// appendFold appends the fold that has all attempts of a long run except its first and its last.
func (s *keys) appendFold(dst []byte, k *keyState) []byte {
	base := k.fold.base
	if k.fold.count == 0 {
		base = k.attempts[0].deadline
	}
	s.folded = s.folded[:0]
	for i := 1; i < k.run-1; i++ {
		s.folded = s.appendAttempt(s.folded, &k.attempts[i], base, true)
	}
	dst = binary.AppendVarint(binary.AppendUvarint(dst, uint64(k.fold.count+k.run-2)), int64(base-k.wake))
	dst = binary.AppendUvarint(dst, uint64(len(k.fold.text)+len(s.folded)))
	return append(append(dst, k.fold.text...), s.folded...)
}

// readFold is the reverse of appendFold.
func readFold(r *entry.Reader, wake dataflow.Time) fold {
	count := r.Uvarint()
	r.Bad = r.Bad || count == 0 || count > MaxAttempts
	return fold{count: int(count), base: wake + dataflow.Time(r.Varint()), text: r.Sized()}
}

// unfoldNext removes the first attempt from the fold of a key, and decodes it. It has to be in the given step.
func (all steps) unfoldNext(k *keyState, in int) (a attempt) {
	r := entry.Reader{Src: k.fold.text}
	all.readAttempt(&r, &a, k.fold.base, true)
	k.fold.text = r.Src
	k.fold.count--
	if r.Bad || a.step != in || a.count == 0 || k.fold.count == 0 && len(r.Src) > 0 {
		keyed.Fail(entry.ErrDamaged)
	}
	return a
}

// unfold decodes all attempts of a key. That moves k.attempts.
func (all steps) unfold(k *keyState) {
	if k.fold.count == 0 {
		return
	}
	whole := append(make([]attempt, 0, k.size()+1), k.attempts[0])
	for k.run += k.fold.count; k.fold.count > 0; {
		whole = append(whole, all.unfoldNext(k, whole[0].step))
	}
	k.attempts = append(whole, k.attempts[1:]...)
}
