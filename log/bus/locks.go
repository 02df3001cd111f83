package bus

import (
	"context"
	"strings"

	"leat/log"
)

// A statement of SQL writes with a Txn if its records are few and in one shard, and otherwise under a Lock.

// These are the codes of Conflicts after which nothing has been written, so that the statement can be run again.
const (
	CodePartitionChanged = "partition_changed" // it has another end, or records of an open transaction
	CodePartitionLocked  = "partition_locked"  // another statement has its Lock
	CodeLockLost         = "lock_lost"         // the Lock has timed out, was aborted, or has missed an answer
)

// These begin the transactional IDs of statements.
const (
	LockPrefix    = "$statement/" // of a lock
	PassingPrefix = "$insert/"    // of a transaction that neither waits for locks nor excludes them
)

// MaxStatementProducer is the highest producer ID of a statement. A Kafka client chooses its transactional ID, but its
// producer ID comes from a node and is never negative. -1 means no producer.
const MaxStatementProducer = -2

// IsStatement reports whether the transactions of a producer are those of statements.
func (t Transactor) IsStatement() bool { return t.Producer <= MaxStatementProducer }

// IsLock reports whether the transactions of a producer are locks.
func (t Transactor) IsLock() bool { return t.IsStatement() && strings.HasPrefix(t.ID, LockPrefix) }

// AnyEnd is the End of an Expectation that only requires the partition not to be locked.
const AnyEnd log.Offset = -1

// Expectation is the condition that a partition is not locked, ends at an offset, and has no records of an open
// transaction.
type Expectation struct {
	Topic     string
	Partition int32
	End       log.Offset
}

// Lock is a transaction in some partitions of a topic, like that of a producer. It excludes other locks and each Txn
// with an Expectation for one of its partitions. It never delays other appends. It lasts until Commit or Abort, or for
// a few seconds after its node has failed.
//
// Calls for different partitions may be concurrent.
type Lock interface {
	// Ends returns the end that each partition had when it was locked. The caller must not change the map.
	Ends() map[int32]log.Offset
	// Append adds records, which readers get after Commit. After an error, the caller has to call Abort.
	Append(ctx context.Context, partition int32, block log.Block) (base log.Offset, err error)
	// Committed returns copies of the records in a range for which want returns true, except aborted ones. It waits for
	// the outcome of their transactions, so the range must have no records of the lock itself.
	Committed(ctx context.Context, partition int32, in OffsetRange, want func(*log.Record) bool) ([]log.Record, error)
	// Commit ends the lock. The error is CodeLockLost, or else Timeout "unknown_outcome".
	Commit(ctx context.Context) error
	// Abort ends the lock and discards its records. It does nothing after Commit.
	Abort()
}
