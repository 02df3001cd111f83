package raftfault

import (
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// The codes for a topic or partition that does not exist.
const (
	CodeUnknownTopic     = "unknown_topic"
	CodeUnknownPartition = "invalid_partition"
)

// UnknownTopic returns the error for a topic that does not exist.
func UnknownTopic(name string) error {
	return fault.New(fault.NotFound, CodeUnknownTopic, "There is no topic %q", name)
}

// UnknownPartition returns the error for a partition number that a topic does not have.
func UnknownPartition(name string, partition, partitions int32) error {
	return fault.New(fault.Invalid, CodeUnknownPartition,
		"Topic %q has partitions 0 to %d, not %d", name, partitions-1, partition)
}

// Keyless returns the error for a record without a key in a compacted topic.
func Keyless() error {
	return fault.New(fault.Invalid, "missing_key", "The topic is compacted: each of its records needs a key")
}

// ProducerFenced returns the error for a producer that has been replaced by a newer epoch.
func ProducerFenced(producer int64) error {
	return fault.New(fault.Conflict, bus.CodeProducerFenced, "Producer %d has a newer epoch", producer)
}

// CommitFenced returns the error for an offset commit whose fence no longer holds.
func CommitFenced() error {
	return fault.New(fault.Conflict, "fenced", "another writer has changed data that the commit depends on")
}

// RefusedExpectation returns the error for a command that was refused because its partition has changed or is locked.
// It returns nil for other codes.
func RefusedExpectation(code proposal.Code) error {
	switch code {
	case proposal.Changed:
		return fault.New(fault.Conflict, bus.CodePartitionChanged, "A partition has changed since it was read")
	case proposal.Locked:
		return fault.New(fault.Conflict, bus.CodePartitionLocked, "Another statement has locked a partition")
	}
	return nil
}

// RefusedTxnStep returns the error for the result of a transaction step in one partition, or nil if the step succeeded.
func RefusedTxnStep(code proposal.Code, producer int64) error {
	switch code {
	case proposal.Moving:
		return Moving()
	case proposal.Fenced:
		return CommitFenced()
	case proposal.FencedProducer:
		return ProducerFenced(producer)
	case proposal.TxnState:
		return fault.New(fault.Conflict, bus.CodeTransactionState, "The transaction of producer %d has ended", producer)
	case proposal.TxnLimit:
		return fault.New(fault.Exhausted, "quota_exceeded",
			"A partition has %d open transactions or %d offsets that wait for one, which is the limit",
			state.MaxOpenTxns, state.MaxPendingCommits)
	}
	return nil
}
