package transactions

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// Shards has the documents of the coordinator. Reads may be stale, unless they follow ConfirmOthers.
type Shards interface {
	DataShard(id string) uint64
	DataShards() []uint64
	Leads(shard uint64) bool
	// NowMs returns the log time that a write would get. It is exact only at the leader.
	NowMs(shard uint64) int64
	ConfirmOthers(ctx context.Context, shard uint64) error
	DocContext(ctx context.Context, shard uint64, key string) (bus.Doc, error)
	Docs(shard uint64, prefix string) ([]bus.Doc, error)
	CountDocs(ctx context.Context, shard uint64, prefix string) (int, error)
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
}

// PartitionResolver converts between the names and the IDs of partitions.
type PartitionResolver interface {
	// Resolve returns the ID of each partition, or the reason why it has none.
	Resolve(ctx context.Context, partitions []bus.TopicPartition) ([]state.PartitionID, []error)
	// TopicByID returns nil for a topic that has been deleted.
	TopicByID(id uint64) *state.Topic
}

// Participants sends commands to the partitions of a transaction. A call that has failed may still take effect, also in
// only some of the partitions. Every call can be repeated.
type Participants interface {
	Open(ctx context.Context, txn state.TxnRef, partitions []state.PartitionID) error
	StoreOffsets(ctx context.Context, txn state.TxnRef, in []state.PartitionID, offsets []bus.PendingCommit) []error
	// Prepare returns the commit time for End. It has no effect on the outcome. skipsDown leaves out shards that are down.
	Prepare(ctx context.Context, txn state.TxnRef, partitions []state.PartitionID, skipsDown bool) (int64, error)
	End(ctx context.Context, txn state.TxnRef, commit bool, commitMs int64, partitions []state.PartitionID) error
}

// Coordinator begins and ends transactions. It is safe for concurrent use. A call that has failed with an unknown
// outcome can be repeated, on any node.
type Coordinator struct {
	shards       Shards
	topics       PartitionResolver
	participants Participants
	statementIDs *idPool

	mu sync.Mutex
	// delivered has, by ID, the version of a document whose outcome all partitions have applied. The next write stores
	// that fact, which saves a busy producer one write per transaction. Without the entry, the outcome is sent again.
	delivered map[string]uint64
}

// New returns a coordinator. Transactions time out only while its Run is running.
func New(shards Shards, topics PartitionResolver, participants Participants) *Coordinator {
	return &Coordinator{
		shards: shards, topics: topics, participants: participants, statementIDs: newIDPool(),
		delivered: make(map[string]uint64),
	}
}

// CheckTransactionalID returns an error for an ID that no producer can have.
func (*Coordinator) CheckTransactionalID(id string) error {
	if id == "" || len(id) > maxIDBytes {
		return fault.New(fault.Invalid, "invalid_transactional_id",
			"A transactional ID has to have 1 to %d bytes, not %d", maxIDBytes, len(id))
	}
	return nil
}

// InitProducer ends the last transaction of an ID, fences its producer, and returns the new instance. A producer that
// only wants a new epoch names itself in previous, and is refused if another one has replaced it. Otherwise
// previous.Producer is -1.
func (c *Coordinator) InitProducer(
	ctx context.Context, previous bus.Transactor, timeoutMs int64,
) (bus.Transactor, error) {
	if timeoutMs < 1 || timeoutMs > bus.MaxTransactionMs {
		return bus.Transactor{}, fault.New(fault.Invalid, bus.CodeTransactionTimeout,
			"The timeout of a transaction has to be between 1 and %d ms, not %d", bus.MaxTransactionMs, timeoutMs)
	}
	for {
		now, err := c.update(ctx, previous.ID, func(s status) (status, error) {
			return s.initialize(previous, timeoutMs, rand.Int64()) // a counter would go back with a restore
		})
		if err != nil || !now.fenced {
			return now.Transactor, err
		}
	}
}

// AddPartitions lets a producer append to partitions in its transaction, which it begins if necessary. If one of them
// does not exist, none is added. With no partitions, it only begins the transaction.
func (c *Coordinator) AddPartitions(ctx context.Context, t bus.Transactor, partitions []bus.TopicPartition) error {
	ids, errs := c.topics.Resolve(ctx, partitions)
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	now, err := c.update(ctx, t.ID, func(s status) (status, error) {
		return s.addRecords(t, ids, c.shards.NowMs(c.shards.DataShard(t.ID)))
	})
	if err != nil || len(ids) == 0 {
		return err
	}
	return c.participants.Open(ctx, now.ref(), union(ids, nil))
}

// CommitOffsets stores offsets that take effect if the open transaction commits. It returns an error or nil for each.
func (c *Coordinator) CommitOffsets(ctx context.Context, t bus.Transactor, offsets []bus.PendingCommit) []error {
	names := make([]bus.TopicPartition, len(offsets))
	for i, o := range offsets {
		names[i] = bus.TopicPartition{Topic: o.Place.Topic, Partition: o.Place.Partition}
	}
	all, errs := c.topics.Resolve(ctx, names)
	var ids []state.PartitionID
	var known []bus.PendingCommit
	for i, err := range errs {
		switch place := offsets[i].Place; {
		case err != nil:
		case place.TopicID != 0 && place.TopicID != all[i].Topic:
			errs[i] = fault.New(fault.NotFound, "unknown_topic", "Topic %q has been deleted", place.Topic)
		default:
			ids, known = append(ids, all[i]), append(known, offsets[i])
		}
	}
	now, err := c.update(ctx, t.ID, sameTransaction(func(s status) (status, error) { return s.addOffsets(t, ids) }))
	results := slices.Repeat([]error{err}, len(known))
	if err == nil {
		results = c.participants.StoreOffsets(ctx, now.ref(), ids, known)
	}
	for i := range errs {
		if errs[i] == nil {
			errs[i], results = results[0], results[1:]
		}
	}
	return errs
}

// EndTransaction commits or aborts the open transaction. If it returns nil, the outcome is durable. All partitions have
// then applied it too, except those whose shard has not answered within deliveryTimeout.
func (c *Coordinator) EndTransaction(ctx context.Context, t bus.Transactor, commit bool) error {
	now, err := c.update(ctx, t.ID, sameTransaction(c.deciding(ctx, t, commit)))
	if err != nil {
		return err
	}
	// After an error from here on, the timer completes the transaction.
	if c.shards.Leads(now.shard) {
		_, _ = c.deliver(ctx, now)
	} else {
		_, _ = c.finish(ctx, now)
	}
	return nil
}

// deciding returns the transition that sets the outcome of a transaction. Before a commit it prepares the partitions.
// A statement rather fails than show in part, but a producer commits even while one of its shards is down.
func (c *Coordinator) deciding(ctx context.Context, t bus.Transactor, commit bool) transition {
	return func(s status) (status, error) {
		next, err := s.decide(t, commit)
		if err == nil && commit && s.phase == ongoing {
			next.commitMs, err = c.participants.Prepare(ctx, s.ref(), s.records, !t.IsStatement())
		}
		return next, err
	}
}

// AbortTransaction aborts the open transaction of an ID and fences its producer. If only is not nil, the transaction
// has to be one of that instance. A transaction whose commit is decided cannot be aborted.
func (c *Coordinator) AbortTransaction(ctx context.Context, id string, only *bus.Transactor) (bus.Transaction, error) {
	now, err := c.update(ctx, id, func(s status) (status, error) { return s.abort(only) })
	if err != nil {
		return bus.Transaction{}, err
	}
	now, _ = c.finish(ctx, now) // after an error, the result says that the abort is not complete
	return now.describe(c.topics), nil
}

// sameTransaction limits a transition to the transaction that it is first tried on. Requests have no transaction
// number. So a slow call that the producer has repeated on another node could otherwise commit half of the next one.
func sameTransaction(step transition) transition {
	var first *uint64
	return func(s status) (status, error) {
		if first == nil {
			first = &s.number
		}
		next, err := step(s)
		if err == nil && s.number != *first {
			err = fault.New(fault.Conflict, bus.CodeTransactionEnding,
				"Another transaction of %q has begun during the call: try again", s.ID)
		}
		return next, err
	}
}
