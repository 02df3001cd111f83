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

// awaitApply waits briefly while a replica has too many unapplied entries up to a raft index, which raft keeps in
// memory. It reports whether there is room for more. Only committed entries count, because others may need further
// entries to be committed.
func (b *buffers) awaitApply(shard, index uint64) bool {
	s, db := b.shards.findHere(shard), b.raftLog.DB()
	if s == nil || db == nil {
		return true
	}
	var applied uint64
	hasRoom := func() bool {
		applied = s.store.Memory().Applied
		bytes := db.CommittedBytes(s.id, s.replica, applied, index)
		return bytes <= minUnappliedBytes || bytes <= b.limit()
	}
	if hasRoom() {
		return true
	}
	ctx, cancel := context.WithTimeout(b.shards.life(), applyWait)
	defer cancel()
	for s.machine.Unpacking().Index == 0 && ctx.Err() == nil && s.store.AwaitApplied(ctx, applied+1) {
		if hasRoom() {
			return true
		}
	}
	return false
}

// paceRead slows raft down when it reads entries faster than they are applied, as it does after a power cut.
func (b *buffers) paceRead(shard, first uint64) { b.awaitApply(shard, first-1) }

// acceptsEntries reports whether a replica has room for more entries from its leader.
func (b *buffers) acceptsEntries(shard uint64) bool { return b.awaitApply(shard, math.MaxUint64) }

// drain counts the bytes of entries that a follower receives. From time to time it waits until the committed entries
// before them are applied, because only then does dragonboat free the applied ones. Package batch does the same for a
// leader.
func (b *buffers) drain(s *localShard, committed uint64, bytes int) {
	received := s.received.Add(int64(bytes))
	if received <= batch.MinDrainBytes || received <= b.limit()/2 || s.machine.Unpacking().Index != 0 {
		return
	}
	ctx, cancel := context.WithTimeout(b.shards.life(), applyWait)
	defer cancel()
	if s.store.AwaitApplied(ctx, committed) {
		s.received.Store(0)
		_ = tick.Sleep(ctx, time.Millisecond) // for raft's next step
	}
}
