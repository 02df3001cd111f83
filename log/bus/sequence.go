package bus

import (
	"math"

	"leat/internal/fault"
)

// Producer identifies a batch of a producer that numbers its records, in each partition from 0. After the highest int32
// comes 0. A new epoch begins with 0 again, and fences the older ones.
type Producer struct {
	ID       int64
	Epoch    int16
	Sequence int32 // of the first record
	// Resumes lets the batch have any sequence if the partition does not know the producer, for example because it has
	// forgotten it. The caller has to know that the producer will not send an earlier batch.
	Resumes bool
	// Transactional adds the batch to the producer's transaction. If that is not open in the partition, the error is
	// CodeTransactionState.
	Transactional bool
}

// ReusedError returns the error for a batch whose sequence numbers belong to other records, such as those of an
// aborted transaction.
func (p *Producer) ReusedError() error {
	return fault.New(fault.Conflict, CodeSequenceReused, "Producer %d has already used the sequence number %d for other "+
		"records: abort the transaction, and begin a new epoch", p.ID, p.Sequence)
}

// SequenceFollows reports whether the sequence number a comes after b, allowing for wraparound.
func SequenceFollows(a, b int32) bool { return a != b && (a-b)&math.MaxInt32 < 1<<30 }
