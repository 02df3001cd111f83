package sqltxn

import (
	"context"
	"time"

	"leat/cluster/state"
	"leat/cluster/transactions"
	"leat/log/bus"
)

// The tests run a whole node, which imports this package. So they are in package locks_test, and use these hooks.

var ErrLockOrder = errLockOrder

// StopRenewing makes a lock time out, as if its node had failed.
func StopRenewing(lock bus.Lock) { lock.(*topicLock).stopRenewing() }

// Hold turns a transaction into a lock that is renewed within timeout.
func (l *Manager) Hold(topic bus.Topic, txn *transactions.Statement, timeout time.Duration) bus.Lock {
	return newHeldLock(l.topics, l.shards, txn, timeout).in(topic, nil)
}

// Lowest returns a partition in the shard with the lowest ID.
func (l *Manager) Lowest(ids []state.PartitionID) state.PartitionID {
	return l.remainingShards(ids, nil)[0].ids[0]
}

// OpenInParallel locks the partitions in all their shards at once.
func (l *Manager) OpenInParallel(ctx context.Context, txn state.TxnRef, ids []state.PartitionID) error {
	_, err := l.open(ctx, txn, ids, 0)
	return err
}
