package shards

import (
	"context"
	"math"
	"time"

	"leat/cluster/batch"
	"leat/cluster/host"
	"leat/internal/memory"
	"leat/internal/tick"
)

const (
	// minBufferBytes is the lowest limit for a buffer of a shard. It is enough for two full proposals.
	minBufferBytes = 2 << 20
	// minUnappliedBytes is the lowest limit for the committed entries of a shard that wait to be applied. It is twice what
	// a leader has in flight to a follower.
	minUnappliedBytes = 8 << 20
	// applyWait is how long raft is held up for a replica that applies its entries slowly. It is far below an election
	// timeout.
	applyWait = 100 * time.Millisecond
	applyPoll = time.Millisecond
)

// Buffers divides the pool memory.Replication among the shards of a node.
type Buffers struct {
	pool    *memory.Pool
	shards  *Set
	raftLog *host.RaftLog
}

func NewBuffers(budget *memory.Budget, shards *Set, raftLog *host.RaftLog) *Buffers {
	b := &Buffers{pool: budget.Pool(memory.Replication), shards: shards, raftLog: raftLog}
	b.pool.Track(b.used)
	raftLog.PaceReads(b.paceRead)
	return b
}

// Limit returns the present limit in bytes for each buffer of a shard: its queue of proposals, its unapplied entries,
// and the replaced values that it keeps for watchers. They are rarely all full at once.
func (b *Buffers) Limit() int64 {
	dataShards := int64(-1)
	for _, s := range b.shards.All() {
		if s.IsLocal() {
			dataShards++
		}
	}
	return max(minBufferBytes, b.pool.Limit()/2/max(1, dataShards))
}

// used returns the memory of the proposals and of the unapplied entries.
func (b *Buffers) used() (bytes int64) {
	db := b.raftLog.DB()
	for _, s := range b.shards.Locals() {
		if applied := s.Store.Memory().Applied; db != nil && applied > 0 {
			// After a start, further entries wait on the disk.
			bytes += min(db.BytesAfter(s.ID, s.ReplicaID, applied), max(minUnappliedBytes, b.Limit()))
		}
		bytes += s.Coalescer.MemoryBytes()
	}
	return bytes
}

// hasRoom reports whether a replica has few unapplied entries up to a raft index, which raft keeps in memory. Only
// committed entries count, because others may need further entries to be committed.
func (b *Buffers) hasRoom(s *Local, index uint64) bool {
	db := b.raftLog.DB()
	if db == nil {
		return true
	}
	bytes := db.CommittedBytes(s.ID, s.ReplicaID, s.Store.Memory().Applied, index)
	return bytes <= minUnappliedBytes || bytes <= b.Limit()
}

// awaitApply waits up to applyWait until done returns true, and reports whether it did. It polls, because a replica
// may hold the lock of its store for as long as its disk stalls.
func (s *Local) awaitApply(ctx context.Context, done func() bool) bool {
	for began := time.Now(); !done(); {
		if time.Since(began) >= applyWait || s.Machine.Unpacking().Index != 0 || tick.Sleep(ctx, applyPoll) != nil {
			return false
		}
	}
	return true
}

// paceRead slows raft down when it reads entries faster than they are applied, as it does after a power cut.
func (b *Buffers) paceRead(shard, first uint64) {
	if s := b.shards.FindLocal(shard); s != nil {
		s.awaitApply(b.shards.Context(), func() bool { return b.hasRoom(s, first-1) })
	}
}

// AcceptsEntries reports whether a replica has room for more entries from its leader. A wait delays all shards on the
// connection, so after one has timed out there is no other until the replica has had room.
func (b *Buffers) AcceptsEntries(ctx context.Context, s *Local) bool {
	hasRoom := func() bool { return b.hasRoom(s, math.MaxUint64) }
	accepts := hasRoom() || !s.stalled.Load() && s.awaitApply(ctx, hasRoom)
	s.stalled.Store(!accepts)
	return accepts
}

// Drain counts the bytes of entries that a follower receives. From time to time it waits until the committed entries
// before them are applied, because only then does dragonboat free the applied ones. Package batch does the same for a
// leader.
func (b *Buffers) Drain(ctx context.Context, s *Local, committed uint64, bytes int) {
	received := s.received.Add(int64(bytes))
	if received <= batch.MinDrainBytes || received <= b.Limit()/2 {
		return
	}
	if s.awaitApply(ctx, func() bool { return s.Store.Memory().Applied >= committed }) {
		s.received.Store(0)
		_ = tick.Sleep(ctx, applyPoll) // for raft's next step
		return
	}
	// The replica may not have these entries yet. The next attempt is after another MinDrainBytes.
	s.received.Store(max(0, b.Limit()/2-batch.MinDrainBytes))
}
