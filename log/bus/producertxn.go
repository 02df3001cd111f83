package bus

import "leat/log"

// A producer with a transactional ID appends records to several partitions, and then commits or aborts all of them.
// Unlike a Txn, such a transaction spans shards and takes many calls. Its records get their offsets at once, and
// readers skip them if it is aborted.

// These are the error codes for the transactions of producers. All but CodeTransactionTimeout are Conflicts.
const (
	CodeProducerFenced     = "producer_fenced"             // the transactional ID has a newer epoch
	CodeProducerMismatch   = "producer_mismatch"           // the transactional ID is unknown or has another producer
	CodeSequenceReused     = "sequence_reused"             // other records have the sequence numbers of the batch
	CodeTransactionEnding  = "transaction_ending"          // the previous transaction is still being ended; try again
	CodeTransactionState   = "invalid_transaction_state"   // the transaction is not open, or has had the other outcome
	CodeTransactionTimeout = "invalid_transaction_timeout" // the timeout is not between 1 and MaxTransactionMs
)

// MaxTransactionMs is the longest timeout of a transaction. Flink asks for an hour by default.
const MaxTransactionMs = 3600 * 1000

// Transactor identifies one instance of a transactional producer.
type Transactor struct {
	ID       string // the transactional ID
	Producer int64
	Epoch    int16
}

// OpenTransaction is a transaction that has records in a partition, and has not ended there.
type OpenTransaction struct {
	Transactor
	First      log.Offset // of its first record in the partition
	StartedMs  int64
	DeadlineMs int64 // when it is aborted, unless its producer has ended it
}

// TransactionState is the state of the latest transaction of a transactional ID. The values are Kafka's names.
type TransactionState string

const (
	TransactionEmpty      TransactionState = "Empty"
	TransactionOngoing    TransactionState = "Ongoing"
	TransactionCommitting TransactionState = "PrepareCommit"
	TransactionAborting   TransactionState = "PrepareAbort"
	TransactionCommitted  TransactionState = "CompleteCommit"
	TransactionAborted    TransactionState = "CompleteAbort"
)

// Transaction is what the coordinator knows about a transactional ID.
type Transaction struct {
	Transactor
	State      TransactionState
	TimeoutMs  int64
	StartedMs  int64            // 0 if no transaction has begun in this epoch
	Partitions []TopicPartition // to which it may append; empty once it has ended
}

// PendingCommit is an offset of a group that takes effect if a transaction commits.
type PendingCommit struct {
	Place  GroupOffset
	Commit Commit
	Fence  *Fence // in the shard of the partition, nil = unconditional
}

// ProducerState is what a partition knows about a producer that numbers its records.
type ProducerState struct {
	ID           int64
	Epoch        int16
	LastSequence int32      // -1 if it has appended nothing in this epoch
	LastMs       int64      // log time when it last appended, or began or ended a transaction
	OpenFrom     log.Offset // the first record of its open transaction, -1 = none
}

// Hold tells a user which open transaction keeps the readers of a partition waiting.
type Hold struct {
	Partition  int32  `json:"partition"`
	Records    int64  `json:"records"` // that cannot be read yet, including those of other producers
	ID         string `json:"transactional_id"`
	StartedMs  int64  `json:"started_ms"`
	DeadlineMs int64  `json:"deadline_ms"`
}

// Hold returns nil unless an open transaction withholds records of the partition.
func (p Partition) Hold() *Hold {
	if p.HeldBy == nil {
		return nil
	}
	return &Hold{p.Partition, p.Withheld, p.HeldBy.ID, p.HeldBy.StartedMs, p.HeldBy.DeadlineMs}
}

// Shown returns the hold as a client sees it: with an empty ID unless the client may know it. h may be nil.
func (h *Hold) Shown(knows func(id string) bool) *Hold {
	if h == nil || knows(h.ID) {
		return h
	}
	shown := *h
	shown.ID = ""
	return &shown
}
