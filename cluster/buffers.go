package cluster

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

// buffers divides the pool memory.Replication among the shards of a node.
type buffers struct {
	pool    *memory.Pool
	shards  *shards
	raftLog *host.RaftLog
}

func newBuffers(budget *memory.Budget, shards *shards, raftLog *host.RaftLog) *buffers {
	b := &buffers{pool: budget.Pool(memory.Replication), shards: shards, raftLog: raftLog}
	b.pool.Track(b.used)
	raftLog.PaceReads(b.paceRead)
	return b
}

// limit returns the present limit in bytes for each buffer of a shard: its queue of proposals, its unapplied entries,
// and the replaced values that it keeps for watchers. They are rarely all full at once.
func (b *buffers) limit() int64 {
	dataShards := int64(-1)
	for _, s := range b.shards.all() {
		if s.isHere() {
			dataShards++
		}
	}
	return max(minBufferBytes, b.pool.Limit()/2/max(1, dataShards))
}

// used returns the memory of the proposals and of the unapplied entries.
func (b *buffers) used() (bytes int64) {
	db := b.raftLog.DB()
	for _, s := range b.shards.here() {
		if applied := s.store.Memory().Applied; db != nil && applied > 0 {
			// After a start, further entries wait on the disk.
			bytes += min(db.BytesAfter(s.id, s.replica, applied), max(minUnappliedBytes, b.limit()))
		}
		bytes += s.coalescer.MemoryBytes()
	}
	return bytes
}

// hasRoom reports whether a replica has few unapplied entries up to a raft index, which raft keeps in memory. Only
// committed entries count, because others may need further entries to be committed.
func (b *buffers) hasRoom(s *localShard, index uint64) bool {
	db := b.raftLog.DB()
	if db == nil {
		return true
	}
	bytes := db.CommittedBytes(s.id, s.replica, s.store.Memory().Applied, index)
	return bytes <= minUnappliedBytes || bytes <= b.limit()
}

// awaitApply waits up to applyWait until done returns true, and reports whether it did. It polls, because a replica
// may hold the lock of its store for as long as its disk stalls.
func (s *localShard) awaitApply(ctx context.Context, done func() bool) bool {
	for began := time.Now(); !done(); {
		if time.Since(began) >= applyWait || s.machine.Unpacking().Index != 0 || tick.Sleep(ctx, applyPoll) != nil {
			return false
		}
	}
	return true
}

// paceRead slows raft down when it reads entries faster than they are applied, as it does after a power cut.
func (b *buffers) paceRead(shard, first uint64) {
	if s := b.shards.findHere(shard); s != nil {
		s.awaitApply(b.shards.life(), func() bool { return b.hasRoom(s, first-1) })
	}
}

// acceptsEntries reports whether a replica has room for more entries from its leader. A wait delays all shards on the
// connection, so after one has timed out there is no other until the replica has had room.
func (b *buffers) acceptsEntries(ctx context.Context, s *localShard) bool {
	hasRoom := func() bool { return b.hasRoom(s, math.MaxUint64) }
	accepts := hasRoom() || !s.stalled.Load() && s.awaitApply(ctx, hasRoom)
	s.stalled.Store(!accepts)
	return accepts
}

// drain counts the bytes of entries that a follower receives. From time to time it waits until the committed entries
// before them are applied, because only then does dragonboat free the applied ones. Package batch does the same for a
// leader.
func (b *buffers) drain(ctx context.Context, s *localShard, committed uint64, bytes int) {
	received := s.received.Add(int64(bytes))
	if received <= batch.MinDrainBytes || received <= b.limit()/2 {
		return
	}
	if s.awaitApply(ctx, func() bool { return s.store.Memory().Applied >= committed }) {
		s.received.Store(0)
		_ = tick.Sleep(ctx, applyPoll) // for raft's next step
		return
	}
	// The replica may not have these entries yet. The next attempt is after another MinDrainBytes.
	s.received.Store(max(0, b.limit()/2-batch.MinDrainBytes))
}
