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
	// minBufferBytes is the lower bound of Buffers.Limit. It is enough for two full proposals.
	minBufferBytes = 2 << 20
	// minUnappliedBytes is how many bytes of committed entries may always wait to be applied in a shard. It is twice
	// what a leader has in flight to a follower.
	minUnappliedBytes = 8 << 20
	// applyWait is how long raft is blocked for a replica that applies its entries slowly. It is far below an election
	// timeout.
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

// Limit returns the current limit in bytes for each buffer of a shard. A shard has three buffers: its queue of
// proposals, its unapplied entries, and the overwritten values that it keeps for watchers. They are rarely all full at
// once.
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
			// Cap the size, because after a start most unapplied entries are only on disk.
			bytes += min(db.BytesAfter(s.ID, s.ReplicaID, applied), max(minUnappliedBytes, b.Limit()))
		}
		bytes += s.Coalescer.MemoryBytes()
	}
	return bytes
}

// hasRoom reports whether a replica's unapplied raft entries up to index fit in its buffer limit. Raft keeps such
// entries in memory. Only committed entries count: the replica may have to receive further entries before the
// uncommitted ones can be committed, so refusing on their account could block it forever.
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

// AcceptsEntries reports whether a replica has buffer space for more raft entries from its leader, and waits briefly if
// it has none. A wait delays all shards that share the connection. So once a wait has timed out, later calls do not
// wait until the replica has had space again.
func (b *Buffers) AcceptsEntries(ctx context.Context, s *Local) bool {
	hasRoom := func() bool { return b.hasRoom(s, math.MaxUint64) }
	accepts := hasRoom() || !s.stalled.Load() && s.awaitApply(ctx, hasRoom)
	s.stalled.Store(!accepts)
	return accepts
}

// Drain bounds the memory of the raft entries that a follower has received. It adds bytes to a running total. When the
// total is large, it waits until the replica has applied the entries up to the index committed, because dragonboat
// frees applied entries only once the replica has caught up. Package batch does the same for a leader.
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
	// The wait has timed out, perhaps because the replica has not received all entries up to the index committed. Try
	// again after another batch.MinDrainBytes.
	s.received.Store(max(0, b.Limit()/2-batch.MinDrainBytes))
}
