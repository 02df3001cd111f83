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
	// minBufferBytes is the lower bound of Buffers.Limit. It is enough for two raft proposals of full size.
	minBufferBytes = 2 << 20
	// minUnappliedBytes is the minimum buffer size for a replica's committed but unapplied raft entries. It is twice the
	// number of bytes that a leader may have in flight to a follower.
	minUnappliedBytes = 8 << 20
	// applyWait is the longest time for which raft is blocked to let a slow replica apply its entries. It is far below
	// an election timeout.
	applyWait = 100 * time.Millisecond
	applyPoll = time.Millisecond
)

// Buffers divides the node's memory for replication (the pool memory.Replication) among its shards.
type Buffers struct {
	pool    *memory.Pool
	shards  *Set
	raftLog *host.RaftLog
}

// NewBuffers returns the Buffers of a node, and registers them with the memory budget and the raft log.
func NewBuffers(budget *memory.Budget, shards *Set, raftLog *host.RaftLog) *Buffers {
	b := &Buffers{pool: budget.Pool(memory.Replication), shards: shards, raftLog: raftLog}
	b.pool.Track(b.used)
	raftLog.PaceReads(b.paceRead)
	return b
}

// Limit returns the current limit in bytes for each buffer of a shard. A shard has three buffers: its queue of raft
// proposals, its unapplied raft entries, and the old values that it keeps for watchers of keys. The limit overcommits
// the memory pool, because the three buffers are rarely full at the same time.
func (b *Buffers) Limit() int64 {
	dataShards := int64(-1)
	for _, s := range b.shards.All() {
		if s.IsLocal() {
			dataShards++
		}
	}
	return max(minBufferBytes, b.pool.Limit()/2/max(1, dataShards))
}

// used returns the memory that the proposals and the unapplied raft entries of all local replicas occupy.
func (b *Buffers) used() (bytes int64) {
	db := b.raftLog.DB()
	for _, s := range b.shards.Locals() {
		if applied := s.Store.Memory().Applied; db != nil && applied > 0 {
			// Cap the estimate, because after a restart most unapplied entries are on disk, not in memory.
			bytes += min(db.BytesAfter(s.ID, s.ReplicaID, applied), max(minUnappliedBytes, b.Limit()))
		}
		bytes += s.Coalescer.MemoryBytes()
	}
	return bytes
}

// hasRoom reports whether a replica's unapplied raft entries up to index fit in its buffer limit. Raft keeps such
// entries in memory.
//
// Uncommitted entries are not counted. Committing them may require further entries from the leader, so counting them
// could block the replica forever.
func (b *Buffers) hasRoom(s *Local, index uint64) bool {
	db := b.raftLog.DB()
	if db == nil {
		return true
	}
	bytes := db.CommittedBytes(s.ID, s.ReplicaID, s.Store.Memory().Applied, index)
	return bytes <= minUnappliedBytes || bytes <= b.Limit()
}

// awaitApply polls a condition until it holds or applyWait elapses, and reports whether the condition held. It polls
// because a blocking wait needs the store's lock, and the replica may hold that lock throughout a disk stall.
func (s *Local) awaitApply(ctx context.Context, condition func() bool) bool {
	for began := time.Now(); !condition(); {
		if time.Since(began) >= applyWait || s.Machine.Unpacking().Index != 0 || tick.Sleep(ctx, applyPoll) != nil {
			return false
		}
	}
	return true
}

// paceRead applies backpressure when raft reads entries from its log faster than the replica applies them, as during
// crash recovery. firstIndex is the index of the first entry to be read.
func (b *Buffers) paceRead(shard, firstIndex uint64) {
	if s := b.shards.FindLocal(shard); s != nil {
		s.awaitApply(b.shards.Context(), func() bool { return b.hasRoom(s, firstIndex-1) })
	}
}

// AcceptsEntries reports whether a replica has buffer space for more raft entries from its leader. If the buffer is
// full, AcceptsEntries waits up to applyWait. Waiting blocks all shards on the same network connection, so after one
// timeout, calls fail fast until there is space again.
func (b *Buffers) AcceptsEntries(ctx context.Context, s *Local) bool {
	hasRoom := func() bool { return b.hasRoom(s, math.MaxUint64) }
	accepts := hasRoom() || !s.stalled.Load() && s.awaitApply(ctx, hasRoom)
	s.stalled.Store(!accepts)
	return accepts
}

// Drain bounds the memory of the raft entries that a follower has received. bytes is the size of the new entries, and
// committed is the raft commit index.
//
// Dragonboat frees applied entries only when the replica has caught up. So once enough bytes have accumulated, Drain
// waits briefly for the replica to apply all committed entries. Package batch does the same for a leader.
func (b *Buffers) Drain(ctx context.Context, s *Local, committed uint64, bytes int) {
	received := s.received.Add(int64(bytes))
	if received <= batch.MinDrainBytes || received <= b.Limit()/2 {
		return
	}
	if s.awaitApply(ctx, func() bool { return s.Store.Memory().Applied >= committed }) {
		s.received.Store(0)
		_ = tick.Sleep(ctx, applyPoll) // give raft time to free the applied entries
		return
	}
	// The wait timed out, perhaps because the replica has not yet received all committed entries. Back off: skip the wait
	// until another batch.MinDrainBytes have arrived.
	s.received.Store(max(0, b.Limit()/2-batch.MinDrainBytes))
}
