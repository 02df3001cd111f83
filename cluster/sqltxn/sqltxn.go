// Package sqltxn lets a SQL statement write to the partitions of several shards atomically. A lock is implemented
// as a transaction. It keeps other SQL statements out of its partitions, while producers can still append to them.
package sqltxn

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/wire"
	"leat/cluster/participants"
	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/cluster/transactions"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

const (
	// lockTimeout is how long a lock survives after its last renewal. If the node that holds the lock fails, the
	// statement's uncommitted records block consumers for that long.
	lockTimeout = 5 * time.Second
	// lockWait is how long Lock waits for other statements to release their locks. This limit also breaks deadlocks
	// that arise when a partition moves to another shard.
	lockWait = 2 * time.Second
	// unorderedAttempts limits the attempts to lock a shard out of order. A shard is out of order if its ID lies between
	// the IDs of two shards that the statement has already locked. The retries give a competing statement time to abort.
	unorderedAttempts = 5
	// maxLockPause caps the randomized backoff between attempts to lock a shard.
	maxLockPause = 16 * time.Millisecond
	// stepTimeout limits each operation on a lock (acquire, append, prepare, commit) that waits for a raft majority. It
	// is long enough for several elections.
	stepTimeout = 10 * time.Second
)

// Manager grants the locks under which statements write to several shards. It always forwards its writes to the
// leaders, and is safe for concurrent use.
type Manager struct {
	topics       LockedPartitions
	shards       *shards.Set
	router       *routing.Router // forwards commands to the shard's leader
	participants *participants.Partitions
	coordinator  *transactions.Coordinator
}

// LockedPartitions appends and reads the records of locked partitions. If another node leads a partition's shard,
// Append must forward the records to that node.
type LockedPartitions interface {
	Append(ctx context.Context, a bus.Append) (bus.Appended, error)
	ReadUncommitted(topic string, p int32, from log.Offset, maxBytes int, buf []byte, packed bool) (log.Frames, error)
	Producers(ctx context.Context, topic string, p int32) ([]bus.ProducerState, error)
}

// NewManager returns the Manager of a node. The router must be one that forwards commands to the leader, instead of
// failing with NotLeader.
func NewManager(
	topics LockedPartitions, set *shards.Set, forwarding *routing.Router,
	participants *participants.Partitions, coordinator *transactions.Coordinator,
) *Manager {
	return &Manager{
		topics: topics, shards: set, router: forwarding, participants: participants, coordinator: coordinator,
	}
}

// Lock locks the given partitions of a topic. The error is bus.CodePartitionLocked if other locks were not released in
// time.
func (l *Manager) Lock(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	return l.beginIn(ctx, bus.LockPrefix, topic, partitions)
}

// LockAll is like Lock for several topics. partitions[i] and the lock at index i belong to topics[i]. The locks are one
// transaction, so Commit or Abort of any of them ends them all.
func (l *Manager) LockAll(ctx context.Context, topics []bus.Topic, partitions [][]int32) ([]bus.Lock, error) {
	return l.begin(ctx, bus.LockPrefix, topics, partitions)
}

// BeginPassing begins a transaction that bypasses the locks on the given partitions. Unlike Lock, it does not wait for
// other statements, and does not block them.
func (l *Manager) BeginPassing(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	return l.beginIn(ctx, bus.PassingPrefix, topic, partitions)
}

func (l *Manager) beginIn(ctx context.Context, prefix string, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	locks, err := l.begin(ctx, prefix, []bus.Topic{topic}, [][]int32{partitions})
	if err != nil {
		return nil, err
	}
	return locks[0], nil
}

func (l *Manager) begin(
	ctx context.Context, prefix string, topics []bus.Topic, partitions [][]int32,
) (locks []bus.Lock, _ error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var ids []state.PartitionID
	var shardIDs []uint64
	for i, topic := range topics {
		for _, p := range partitions[i] {
			id := state.PartitionID{Topic: topic.ID, Partition: p}
			ids, shardIDs = append(ids, id), append(shardIDs, l.shardOf(id))
		}
	}
	serial := 0
	if prefix == bus.LockPrefix && slices.ContainsFunc(ids, l.seemsLocked) {
		serial = 1
	}
	for ; ; serial++ {
		txn, err := l.coordinator.BeginStatement(ctx, prefix, ids, shardIDs, lockTimeout.Milliseconds())
		if err != nil {
			return nil, asLockLost(err)
		}
		held := newHeldLock(l.topics, l.shards, txn, lockTimeout)
		held.early = earlyPrepare{participants: l.participants, shards: l.shards, partitions: ids, shardIDs: shardIDs}
		ends, err := l.open(ctx, txn.Ref, ids, serial)
		if err == nil {
			for _, topic := range topics {
				locks = append(locks, held.in(topic, ends))
			}
			return locks, nil
		}
		held.Abort()
		if !errors.Is(err, errLockOrder) {
			return nil, asLockLost(err)
		}
	}
}

// seemsLocked reports whether a partition is locked according to the local replica, which may be behind.
func (l *Manager) seemsLocked(id state.PartitionID) bool {
	s := l.shards.FindLocal(l.shardOf(id))
	return s != nil && s.Store.IsLocked(id)
}

// shardOf returns the shard of a partition, or 0 if this node does not know the partition.
func (l *Manager) shardOf(id state.PartitionID) uint64 {
	_, shard := l.shards.LocateID(id)
	return shard
}

// endOffsets has the end offsets that partitions had when they were locked.
type endOffsets map[state.PartitionID]log.Offset

var errLockOrder = errors.New("waiting for the lock could cause a deadlock")

// open locks the given partitions for a transaction, and returns their end offsets. serial is the number of shards to
// lock one at a time, in ascending order of ID. The remaining shards are locked in parallel.
//
// To avoid deadlocks, a statement may wait for a shard only while it holds no lock on a shard with a higher ID.
// Otherwise open fails with errLockOrder, and the caller has to abort. So of two competing statements, the one that
// holds the lowest contested shard wins.
func (l *Manager) open(
	ctx context.Context, txn state.TxnRef, ids []state.PartitionID, serial int,
) (endOffsets, error) {
	ends, until := make(endOffsets, len(ids)), time.Now().Add(lockWait)
	var held []uint64
	for pause, unordered := time.Millisecond, 0; ; {
		parts := l.remainingShards(ids, ends)
		if len(parts) == 0 {
			return ends, nil
		}
		if down := slices.IndexFunc(parts, l.lacksLeader); down >= 0 {
			// Try only the leaderless shard, to avoid taking more locks and holding them during its election.
			parts = parts[down : down+1]
		} else if len(held) < serial {
			parts = parts[:1]
		}
		l.openAll(ctx, txn, parts)
		var refused *shardLock // the shard with the lowest ID among those that could not be locked
		for _, part := range parts {
			switch {
			case part.err == nil:
				maps.Copy(ends, part.ends)
				held = append(held, part.shard)
			case bus.IsMoving(part.err), fault.CodeOf(part.err) == bus.CodePartitionLocked:
				refused = cmp.Or(refused, part)
			default:
				return nil, part.err
			}
		}
		switch {
		case refused == nil:
			continue
		case bus.IsMoving(refused.err):
		case held != nil && refused.shard < slices.Max(held):
			unordered++
			if refused.shard < slices.Min(held) || unordered == unorderedAttempts {
				return nil, errLockOrder
			}
		case time.Now().After(until):
			return nil, refused.err
		}
		if tick.Sleep(ctx, rand.N(pause)) != nil {
			return nil, refused.err
		}
		pause, serial = min(2*pause, maxLockPause), max(serial, 1)
	}
}

// shardLock is an attempt to lock the partitions of one shard.
type shardLock struct {
	shard uint64
	ids   []state.PartitionID
	ends  endOffsets
	err   error
}

func (l *Manager) lacksLeader(part *shardLock) bool {
	s := l.shards.Find(part.shard)
	return s == nil || s.Leader().ID == 0
}

// remainingShards returns a shardLock for each shard that still has partitions to lock, in ascending order of ID.
// A partition is already locked if ends has an offset for it.
func (l *Manager) remainingShards(ids []state.PartitionID, ends endOffsets) (parts []*shardLock) {
	byShard := make(map[uint64][]state.PartitionID)
	for _, id := range ids {
		if _, locked := ends[id]; !locked {
			shard := l.shardOf(id)
			byShard[shard] = append(byShard[shard], id)
		}
	}
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		parts = append(parts, &shardLock{shard: shard, ids: byShard[shard], ends: endOffsets{}})
	}
	return parts
}

// openAll tries to lock the given shards in parallel, and stores each outcome in its shardLock.
func (l *Manager) openAll(ctx context.Context, txn state.TxnRef, parts []*shardLock) {
	var opening sync.WaitGroup
	for _, part := range parts {
		opening.Go(func() {
			part.err = l.openIn(ctx, part.shard, proposal.Lock{Txn: txn, Partitions: part.ids}, part.ends)
		})
	}
	opening.Wait()
}

// openIn locks the partitions of c, which all belong to one shard, and adds their end offsets to the map ends.
func (l *Manager) openIn(ctx context.Context, shard uint64, c proposal.Lock, ends endOffsets) error {
	code, body := proposal.NotOpen, []byte(nil)
	if shard != 0 {
		encoded := c.Encode(nil)
		r, err := l.router.Call(ctx, l.shards.Get(shard), len(encoded), func(dst []byte) []byte {
			return append(dst, encoded...)
		})
		if err != nil {
			return err
		}
		code, body = r.Code, r.Body
	}
	if code == proposal.NotOpen {
		if err := l.shards.Confirm(ctx, bus.MetaShard); err != nil {
			return err
		}
		return l.participants.ExplainNotOpen(ctx, proposal.TxnOpen, c.Partitions[0], shard)
	}
	if err := cmp.Or(raftfault.RefusedExpectation(code), raftfault.RefusedTxnStep(code, c.Txn.Producer)); err != nil {
		return err
	}
	r := &wire.Reader{Rest: body}
	for _, id := range c.Partitions {
		ends[id] = log.Offset(r.Uint())
	}
	return r.Err
}

// asLockLost converts a timeout or a fencing error to bus.CodeLockLost. It is for errors before the transaction
// commits. The failed operation may have taken effect, but that is harmless: the transaction will be aborted.
func asLockLost(err error) error {
	code := fault.CodeOf(err)
	if fault.KindOf(err) == fault.Timeout || code == bus.CodeProducerFenced ||
		code == bus.CodeTransactionState || code == bus.CodeTransactionEnding {
		return fault.New(fault.Conflict, bus.CodeLockLost, "The statement lost its lock: %s", err.Error())
	}
	return err
}
