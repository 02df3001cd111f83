// Package tablewrite stores the records of a SQL statement atomically and in isolation: all or none, and as if no other
// write to its table had happened between its reads and its commit.
//
// A statement first runs optimistically, without a lock. If its records are small and in one shard, they are written as
// one bus.Txn, which applies only if the partitions still have the end offsets that the statement read. If it is
// refused, the statement is retried. Any other statement writes under a bus.Lock. So does one that has been refused too
// often, so that a busy table cannot starve it. These are the invariants:
//
//  1. A statement that reads its table takes the ends of the partitions before it reads them.
//  2. Its records are committed only if the partitions that it has read or written still had these ends when they were
//     appended to or locked. So the statement takes effect at that point.
//  3. A lock does not stop producers. What they write during it is ordered after the statement, see lockedPartition.
//  4. A statement runs again only after an error which proves that nothing was committed.
//  5. A statement that does not read its table is not held up by a producer's transaction in it, see passing.go.
//
// The commit of a transaction is such a statement for each of its tables, see several.go.
package tablewrite

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/queries/sql/sqlstate"
)

// Log is the replicated log to which statements write. Its errors are faults.
type Log interface {
	Topic(name string) (bus.Topic, bool)
	KeyPartition(key []byte, hash bus.KeyHash, partitions int32) int32
	// KeylessPartition chooses a partition as Append does. stored has to be called after a successful write.
	KeylessPartition(topic bus.Topic) (partition int32, stored func())
	Locate(topic string, partition int32) (bus.Location, bool)
	Partition(topic string, partition int32) (bus.Partition, error)
	Producers(ctx context.Context, topic string, partition int32) ([]bus.ProducerState, error)
	Wait(topic string, partition int32, after log.Offset) (<-chan struct{}, error)
	Append(ctx context.Context, a bus.Append) (bus.Appended, error)
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
	Lock(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error)
	// LockAll is like Lock for several topics. Commit or Abort of one lock ends them all.
	LockAll(ctx context.Context, topics []bus.Topic, partitions [][]int32) ([]bus.Lock, error)
	// BeginPassing is like Lock, but its transaction neither waits for locks nor blocks them.
	BeginPassing(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error)
}

// Statement is a statement that changes a table.
type Statement interface {
	// Compute runs the statement, and adds its records to a. It may be called several times, and only the records of the
	// last call are stored. An error with sqlstate.SerializationFailure requests a retry.
	Compute(ctx context.Context, a *Attempt) error
	// IsCheap reports whether Compute takes about as long as a raft commit, or less.
	IsCheap() bool
	// RowKeys returns a function that extracts the row key from a record, whoever produced it. That function is not safe
	// for concurrent use. RowKeys returns nil if the table has no key.
	RowKeys() func(*log.Record) []byte
}

const (
	// cheapAttempts is how often a cheap statement tries to write without a lock. A lock costs five raft commits or more.
	cheapAttempts = 4
	// firstPause and maxPause bound the randomized backoff after a refusal whose cause may persist.
	firstPause, maxPause = 2 * time.Millisecond, 100 * time.Millisecond
	// appendTime is the timeout of an append. Once it has begun, the timeout of its statement no longer cancels it.
	appendTime = 10 * time.Second
)

const codeUnknownOutcome = "unknown_outcome"

// Writer executes the writing statements of one node. It is safe for concurrent use.
type Writer struct {
	log   Log
	turns turns
}

// New returns a writer.
func New(l Log) *Writer { return &Writer{log: l} }

// Write runs s, with retries, until its records are stored in topic. After an error nothing has been written, unless
// the error is Timeout "unknown_outcome". If the deadline of ctx passes after other writes have delayed the statement,
// the error is sqlstate.SerializationFailure.
func (w *Writer) Write(ctx context.Context, topic bus.Topic, s Statement) error {
	one := w.newWrite(topic, s)
	return group{one}.run(ctx, func(refusals int) error {
		return one.try(ctx, refusals == 0 || refusals < cheapAttempts && s.IsCheap() && !one.metProducer)
	})
}

// Draft returns an attempt that only collects records. The statement must not call ReadKeys, ReadAll or Require.
func (w *Writer) Draft(topic bus.Topic) *Attempt { return newAttempt(w.newWrite(topic, nil), nil) }

func (w *Writer) newWrite(topic bus.Topic, s Statement) *write {
	return &write{log: w.log, statement: s, topic: topic, turn: turn{of: &w.turns, queue: queueID{topic: topic.ID}}}
}

// write is the state of one call of Write.
type write struct {
	log       Log
	statement Statement
	topic     bus.Topic
	turn      turn
	last      *Attempt // the latest complete attempt, or nil
	fixed     *Attempt // an attempt whose records hold whenever its condition does, or nil
	alone     bool     // the statement neither offers its records nor accepts those of others
	grouped   bool     // it is committed together with writes to other topics
	stored    func()   // from the last call of Log.KeylessPartition, or nil
	locksAll  bool     // lock all partitions, because an attempt needed one that was not locked
	contended bool     // the statement has waited for another write, or has been refused because of one
	// metProducer is set once the statement has waited for a producer's transaction. Each retry may have to wait for
	// another.
	metProducer   bool
	preparedEarly bool // an attempt has called PrepareEarly
}

// group has the writes that are committed together, in ascending order of their topics' IDs.
type group []*write

// run calls try until the records are stored, or until it returns an error that another attempt cannot avoid.
func (g group) run(ctx context.Context, try func(refusals int) error) error {
	defer g.leaveTurns()
	err, contended := g.retry(ctx, try), false
	for _, w := range g {
		contended = contended || w.contended
		if err == nil && w.stored != nil {
			w.stored()
		}
	}
	if err != nil && contended && errors.Is(ctx.Err(), context.DeadlineExceeded) && fault.KindOf(err) != fault.Timeout {
		return sqlstate.Errorf(sqlstate.SerializationFailure,
			"nothing was written, because the statement timed out while waiting for other writes to the table").
			WithHint(`Run the statement again. %s shows the transactions that it may have waited for.`,
				howto.ListTransactions)
	}
	return err
}

func (g group) retry(ctx context.Context, try func(refusals int) error) error {
	pause := firstPause
	for refusals := 0; ; refusals++ {
		err := try(refusals)
		if errors.Is(err, errStored) {
			return nil
		}
		switch codeOf(err) {
		case bus.CodePartitionChanged: // the conflicting write has finished, so retry at once
			g[0].contended = true
			continue
		case bus.CodePartitionLocked:
			g[0].contended = true
		case bus.CodeLockLost, bus.CodeMoving, sqlstate.SerializationFailure:
		default:
			return err
		}
		if err := tick.Sleep(ctx, pause/2+rand.N(pause/2)); err != nil {
			return err
		}
		pause = min(2*pause, maxPause)
	}
}

func (g group) leaveTurns() {
	for _, w := range g {
		w.turn.leave()
	}
}

// codeOf returns the SQLSTATE of an error, or else the code of its fault, or else "".
func codeOf(err error) string {
	if s := sqlstate.As(err); s != nil {
		return s.Code
	}
	return fault.CodeOf(err)
}

// try makes one attempt to store the records. It takes a lock, unless optimistic is true and the records fit in one
// command.
func (w *write) try(ctx context.Context, optimistic bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if w.last == nil || optimistic && w.last.hasRead() {
		if err := w.compute(ctx, nil); err != nil {
			return err
		}
	}
	a := w.last
	partitions := a.partitions()
	if len(partitions) <= 1 && (a.isEmpty() || !a.hasRead() && a.isSmall()) {
		return w.appendBlock(ctx, a)
	}
	shard, shared := w.sharedShard(partitions)
	oneCommand := shared && a.isSmall()
	if w.mayPass() && (w.contended || !oneCommand) && hasOpenProducer(ctx, w.log, w.topic) {
		w.pass()
	}
	if oneCommand && (optimistic || w.passes()) {
		// NotFound means that the topic was deleted or is still being created. Lock distinguishes the two cases.
		if err := w.transact(ctx, shard, a); fault.KindOf(err) != fault.NotFound {
			return err
		}
	}
	return w.writeLocked(ctx, partitions)
}

// compute runs the statement in a new attempt, and stores that in w.last. locked has the end offsets of the locked
// partitions, and is nil without a lock.
func (w *write) compute(ctx context.Context, locked map[int32]log.Offset) error {
	w.last = nil
	now, exists := w.log.Topic(w.topic.Name)
	if !exists || now.ID != w.topic.ID {
		return sqlstate.Errorf(sqlstate.UndefinedTable, "topic %q was deleted while the statement ran", w.topic.Name)
	}
	if now.Partitions != w.topic.Partitions {
		w.fixed = nil
	}
	w.topic = now
	a := newAttempt(w, locked)
	if w.fixed != nil {
		a.records, a.condition = w.fixed.records, w.fixed.condition
	} else if err := w.statement.Compute(ctx, a); err != nil {
		return err
	}
	a.finish()
	if err := w.checkCondition(ctx, a); err != nil {
		return err
	}
	w.last = a
	return ctx.Err()
}

// appendBlock appends the records of an attempt without any condition. The attempt has at most one block, so that is
// atomic.
func (w *write) appendBlock(ctx context.Context, a *Attempt) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), appendTime)
	defer cancel()
	for partition, blocks := range a.records {
		_, err = w.log.Append(ctx, bus.Append{Topic: w.topic.Name, Partition: partition, Block: blocks[0]})
	}
	return err
}

// sharedShard returns the shard that holds all of partitions. shared is false if there is no such shard.
func (w *write) sharedShard(partitions []int32) (shard uint64, shared bool) {
	for _, p := range partitions {
		at, known := w.log.Locate(w.topic.Name, p)
		if !known || shard != 0 && at.Shard != shard {
			return 0, false
		}
		shard = at.Shard
	}
	return shard, true
}

// transact writes the records of an attempt, and of the offers that it accepts, with one command.
func (w *write) transact(ctx context.Context, shard uint64, a *Attempt) error {
	batch := w.newBatch()
	defer batch.answer()
	if a == w.fixed {
		batch.accept(ctx, func(other *Attempt) bool {
			at, shared := w.sharedShard(other.partitions())
			return shared && at == shard
		})
	}
	t := bus.Txn{Shard: shard}
	batch.all.addTo(&t)
	return batch.settle(w.send(batch.onBehalfOf(ctx), t))
}

func (w *write) send(ctx context.Context, t bus.Txn) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), appendTime)
	defer cancel()
	_, err := w.log.Transact(ctx, t)
	return err
}

// takeTurn waits until no other statement of this node is between reading the table and writing to it. o may be nil;
// see turn.take.
func (w *write) takeTurn(ctx context.Context, o *offer) (accepted bool, _ error) {
	return w.turn.take(ctx, o, func() { w.contended = true })
}

// awaitStable waits until the stable offset of each partition has reached its offset in ends, that is, until no open
// transaction has records before it.
func (w *write) awaitStable(ctx context.Context, ends map[int32]log.Offset) error {
	for partition, end := range ends {
		if err := w.awaitPartition(ctx, partition, end); err != nil {
			return err
		}
	}
	return nil
}

func (w *write) awaitPartition(ctx context.Context, partition int32, end log.Offset) error {
	for {
		at, err := w.log.Partition(w.topic.Name, partition)
		if err != nil || at.Next >= end {
			return err
		}
		moved, err := w.log.Wait(w.topic.Name, partition, at.Next)
		if err != nil {
			return err
		}
		w.contended = true
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
