package sqltxn

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/cluster/transactions"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/iolock"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

const (
	// renewalsPerTimeout is how many times a lock is renewed within its timeout.
	renewalsPerTimeout = 5
	// abortTimeout is how long Abort keeps trying. After that, the transaction is left to time out.
	abortTimeout = 3 * time.Second
	// outcomeEvery is the interval at which topicLock.Committed checks whether the open transactions of other producers
	// have committed or aborted.
	outcomeEvery = 10 * time.Millisecond
)

var errNotApplied = errors.New("this node lacks records that the shard has acknowledged")

// heldLock is the open transaction of a SQL statement, which normally locks its partitions.
type heldLock struct {
	topics LockedPartitions
	shards *shards.Set
	txn    *transactions.Statement
	early  earlyPrepare

	stopRenewing func() // stops the renewals of the lock, and waits until they have stopped
	ending       iolock.Once
}

// topicLock is the part of a heldLock in one topic. It implements bus.Lock.
type topicLock struct {
	*heldLock
	topic bus.Topic
	ends  map[int32]log.Offset

	mu        sync.Mutex
	sequences map[int32]int32 // the number of records appended so far, by partition
}

// newHeldLock returns the lock for a transaction, and starts a goroutine that renews the lock before it times out.
func newHeldLock(
	topics LockedPartitions, set *shards.Set, txn *transactions.Statement, timeout time.Duration,
) *heldLock {
	ctx, cancel := context.WithCancel(set.Context())
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for tick.Sleep(ctx, timeout/renewalsPerTimeout) == nil {
			_ = txn.Renew(ctx) // safe to ignore: if the lock expires, the next append or commit fails
		}
	})
	return &heldLock{
		topics: topics, shards: set, txn: txn,
		stopRenewing: func() {
			cancel()
			renewing.Wait()
		},
	}
}

// in returns the part of the lock in a topic. Call it once for each topic.
func (l *heldLock) in(topic bus.Topic, ends endOffsets) *topicLock {
	part := &topicLock{heldLock: l, topic: topic, ends: map[int32]log.Offset{}, sequences: map[int32]int32{}}
	for id, end := range ends {
		if id.Topic == topic.ID {
			part.ends[id.Partition] = end
		}
	}
	return part
}

func (l *topicLock) Ends() map[int32]log.Offset { return l.ends }

// PrepareEarly starts the prepare phase of the two-phase commit in the background. Call it before any Append.
//
// A prepared transaction must finish quickly, because it blocks reads of its partitions at later moments. So after
// PrepareEarly, topicLock.Committed does not wait for other producers' transactions. It fails with bus.CodeLockLost
// instead.
func (l *heldLock) PrepareEarly(ctx context.Context) { l.early.start(ctx, l.txn.Ref) }

func (l *topicLock) Append(ctx context.Context, partition int32, block log.Block) (log.Offset, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	producer := &bus.Producer{ID: l.txn.Ref.Producer, Epoch: l.txn.Ref.Epoch, Transactional: true}
	l.mu.Lock()
	producer.Sequence = l.sequences[partition]
	l.sequences[partition] += int32(block.Count)
	l.mu.Unlock()
	done, err := l.topics.Append(ctx, bus.Append{
		Topic: l.topic.Name, Partition: partition, Block: block, Producer: producer,
	})
	return done.Base, asLockLost(err)
}

func (l *topicLock) Committed(
	ctx context.Context, partition int32, in bus.OffsetRange, want func(*log.Record) bool,
) ([]log.Record, error) {
	found, err := l.find(ctx, partition, in, want)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	last := found[len(found)-1].Offset
	if err := l.awaitOutcomes(ctx, partition, last); err != nil {
		return nil, err
	}
	hidden, err := l.countHidden(ctx, partition, found[0].Offset, last+1)
	if err != nil || hidden == 0 {
		return found, err
	}
	var committed []log.Record
	for _, r := range found {
		hidden, err := l.countHidden(ctx, partition, r.Offset, r.Offset+1)
		if err != nil {
			return nil, err
		}
		if hidden == 0 {
			committed = append(committed, r)
		}
	}
	return committed, nil
}

// find returns copies of the records in a range for which want returns true, including uncommitted and aborted ones.
func (l *topicLock) find(
	ctx context.Context, partition int32, in bus.OffsetRange, want func(*log.Record) bool,
) (found []log.Record, err error) {
	const readBytes = 1 << 20
	var frames log.Frames
	for from := in.From; from < in.To; from = frames.Next() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		frames, err = l.topics.ReadUncommitted(l.topic.Name, partition, from, readBytes, frames.Bytes(), false)
		if err != nil {
			return nil, err
		}
		if frames.Next() <= from {
			return nil, asLockLost(raftfault.UnknownOutcome(errNotApplied))
		}
		records := frames.Records(from)
		for r, ok := records.Next(); ok && r.Offset < in.To; r, ok = records.Next() {
			if want(&r) {
				r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
				r.Headers, r.Attributes = bytes.Clone(r.Headers), bytes.Clone(r.Attributes)
				found = append(found, r)
			}
		}
		if err := records.Err(); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// awaitOutcomes waits until all other transactions with records at or before lastOffset have committed or aborted.
func (l *topicLock) awaitOutcomes(ctx context.Context, partition int32, lastOffset log.Offset) error {
	undecided := func(p bus.ProducerState) bool {
		return p.ID != l.txn.Ref.Producer && p.OpenFrom >= 0 && p.OpenFrom <= lastOffset
	}
	for {
		producers, err := l.topics.Producers(ctx, l.topic.Name, partition)
		if err != nil || !slices.ContainsFunc(producers, undecided) {
			return err
		}
		if l.early.isStarted() {
			return fault.New(fault.Conflict, bus.CodeLockLost,
				"The statement released its lock to avoid waiting for a producer's open transaction")
		}
		if err := tick.Sleep(ctx, outcomeEvery); err != nil {
			return err
		}
	}
}

func (l *topicLock) countHidden(ctx context.Context, partition int32, from, to log.Offset) (int64, error) {
	n, _, err := shards.ReadPartition(ctx, l.shards, l.topic.Name, partition, func(id state.PartitionID) reads.Hidden {
		return reads.Hidden{ID: id, From: from, To: to}
	})
	return n, err
}

func (l *heldLock) Commit(ctx context.Context) error {
	defer l.end(func() {})
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
	defer cancel()
	commit := func() error { return l.txn.End(ctx, true) }
	if ms := l.early.commitMs(ctx); ms != 0 {
		commit = func() error { return l.txn.CommitAt(ctx, ms) }
	}
	for {
		err := commit()
		if err == nil || fault.CodeOf(err) == bus.CodeProducerFenced {
			return asLockLost(err)
		}
		// If the client has disconnected, try to abort. The abort fails if an earlier attempt has already recorded the
		// decision to commit; the next iteration then completes the commit.
		if arrival.Abandoned(ctx) && l.txn.End(arrival.WithoutClient(ctx), false) == nil {
			return fault.New(fault.Conflict, bus.CodeLockLost, "The statement lost its lock, because a client disconnected")
		}
		if fault.CodeOf(err) == raftfault.CodeShuttingDown || tick.Sleep(ctx, shards.RetryEvery) != nil {
			return fault.New(fault.Timeout, raftfault.CodeUnknownOutcome,
				"the commit was not confirmed in time; either all rows of the statement are stored or none: %s", err.Error())
		}
	}
}

func (l *heldLock) Abort() {
	l.end(func() {
		ctx, cancel := context.WithTimeout(l.shards.Context(), abortTimeout)
		defer cancel()
		_ = l.txn.End(ctx, false) // if the abort fails, the transaction times out later
	})
}

// end stops renewing the lock, runs the given function, and releases the transaction. Only the first call of end has an
// effect.
func (l *heldLock) end(last func()) {
	l.ending.Do(func() {
		l.stopRenewing()
		l.early.close()
		last()
		l.txn.Release()
	})
}
