package cluster

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/cluster/transactions"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

const (
	// lockTimeout is how long a lock outlasts its last renewal. Its records hold back readers for that long after its node
	// has failed.
	lockTimeout = 5 * time.Second
	// lockWait is how long Lock waits for other locks. Shards are locked in ascending order, but a partition that moves
	// can still cause a deadlock, which this limit ends.
	lockWait = 2 * time.Second
	// maxLockPause limits the random pause between two attempts to lock a shard.
	maxLockPause = 16 * time.Millisecond
	// lockStepTime limits each step of a lock that waits for a majority. It is enough for several elections.
	lockStepTime = 10 * time.Second
)

// Locks gives out the locks under which statements write to several shards. It always forwards its writes, and is safe
// for concurrent use.
type Locks struct {
	topics       *Topics
	participants *participants
	coordinator  *transactions.Coordinator
}

func newLocks(forwarding Services) *Locks {
	return &Locks{
		topics: forwarding.Topics, participants: &participants{consumers: forwarding.Consumers},
		coordinator: forwarding.Transactions,
	}
}

// CheckLocks returns Unavailable "not_ready" while the version of the cluster lacks locks and the expectations of a
// bus.Txn.
func (l *Locks) CheckLocks(ctx context.Context) error {
	return l.topics.shards.peers.version.require(ctx, feature.StatementLocks)
}

// Lock locks some partitions of a topic. The error is bus.CodePartitionLocked if other locks have not ended in time.
func (l *Locks) Lock(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	return l.begin(ctx, bus.LockPrefix, topic, partitions)
}

// BeginPassing is like Lock, but the transaction neither waits for locks nor excludes them.
func (l *Locks) BeginPassing(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	return l.begin(ctx, bus.PassingPrefix, topic, partitions)
}

func (l *Locks) begin(ctx context.Context, prefix string, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	ctx, cancel := context.WithTimeout(ctx, lockStepTime)
	defer cancel()
	if err := l.CheckLocks(ctx); err != nil {
		return nil, err
	}
	ids, shards := make([]state.PartitionID, len(partitions)), make([]uint64, len(partitions))
	for i, p := range partitions {
		ids[i] = state.PartitionID{Topic: topic.ID, Partition: p}
		shards[i] = l.shardOf(ids[i])
	}
	txn, err := l.coordinator.BeginStatement(ctx, prefix, ids, shards, lockTimeout.Milliseconds())
	if err != nil {
		return nil, explainLost(err)
	}
	held := newHeldLock(l.topics, topic, txn, lockTimeout)
	if held.ends, err = l.open(ctx, txn.Ref, ids); err != nil {
		held.Abort()
		return nil, explainLost(err)
	}
	return held, nil
}

// shardOf returns 0 if this node does not know the partition.
func (l *Locks) shardOf(id state.PartitionID) uint64 {
	_, shard := l.participants.locate(id)
	return shard
}

// open opens a transaction in one shard after the other, and returns the ends of its partitions.
func (l *Locks) open(ctx context.Context, txn state.TxnRef, left []state.PartitionID) (map[int32]log.Offset, error) {
	ends, until := make(map[int32]log.Offset, len(left)), time.Now().Add(lockWait)
	for pause := time.Millisecond; len(left) > 0; {
		byShard := make(map[uint64][]state.PartitionID)
		lowest := ^uint64(0)
		for _, id := range left {
			shard := l.shardOf(id)
			byShard[shard], lowest = append(byShard[shard], id), min(lowest, shard)
		}
		err := l.openIn(ctx, lowest, proposal.Lock{Txn: txn, Partitions: byShard[lowest]}, ends)
		switch {
		case err == nil:
			left = slices.DeleteFunc(slices.Clone(left), func(id state.PartitionID) bool {
				_, locked := ends[id.Partition]
				return locked
			})
			continue
		case bus.IsMoving(err):
		case fault.CodeOf(err) != bus.CodePartitionLocked || time.Now().After(until):
			return nil, err
		}
		if tick.Sleep(ctx, rand.N(pause)) != nil {
			return nil, err
		}
		pause = min(2*pause, maxLockPause)
	}
	return ends, nil
}

// openIn proposes a lock in a shard, and adds the ends of its partitions to ends.
func (l *Locks) openIn(ctx context.Context, shard uint64, c proposal.Lock, ends map[int32]log.Offset) error {
	code, body := proposal.NotOpen, []byte(nil)
	if shard != 0 {
		encoded := c.Encode(nil)
		r, err := l.topics.follow.call(ctx, l.topics.shards.of(shard), len(encoded), func(dst []byte) []byte {
			return append(dst, encoded...)
		})
		if err != nil {
			return err
		}
		code, body = r.Code, r.Body
	}
	if code == proposal.NotOpen {
		if err := l.topics.shards.confirm(ctx, bus.MetaShard); err != nil {
			return err
		}
		return l.participants.notOpen(ctx, proposal.TxnOpen, c.Partitions[0], shard)
	}
	if err := cmp.Or(refusedExpectation(code), refusedTxnStep(code, c.Txn.Producer)); err != nil {
		return err
	}
	r := &wire.Reader{Rest: body}
	for _, id := range c.Partitions {
		ends[id.Partition] = log.Offset(r.Uint())
	}
	return r.Err
}

// refusedExpectation returns the error for the outcome of a command that another write has preceded, or else nil.
func refusedExpectation(code proposal.Code) error {
	switch code {
	case proposal.Changed:
		return fault.New(fault.Conflict, bus.CodePartitionChanged, "A partition has changed since it was read")
	case proposal.Locked:
		return fault.New(fault.Conflict, bus.CodePartitionLocked, "Another statement has locked a partition")
	}
	return nil
}

// explainLost converts an error before the commit of a lock. A step with an unknown outcome can only have added to a
// transaction that will be aborted.
func explainLost(err error) error {
	code := fault.CodeOf(err)
	if fault.KindOf(err) == fault.Timeout || code == bus.CodeProducerFenced ||
		code == bus.CodeTransactionState || code == bus.CodeTransactionEnding {
		return fault.New(fault.Conflict, bus.CodeLockLost, "The statement has lost its lock: %s", err.Error())
	}
	return err
}
