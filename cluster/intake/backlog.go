package intake

import (
	"slices"
	"sync"
	"time"

	"leat/cluster/disk"
	"leat/cluster/host"
	"leat/cluster/peer"
	"leat/cluster/shards"
)

// reservationTimeout is how long space stays claimed for a snapshot that raft has not accepted. Raft ignores the snapshot of a
// former leader, for example.
const reservationTimeout = 10 * time.Second

// Backlog is what this node has accepted and has yet to write: raft entries that are not applied, and snapshots that
// are not unpacked. The node can no longer refuse them, so the space that they will take does not count as free.
type Backlog struct {
	shards  *shards.Set
	raftLog *host.RaftLog
	disk    *disk.Space
	now     func() time.Time

	mu           sync.Mutex // guards claims. It is held during a measurement, which would otherwise undo a new claim.
	reservations []reservation
}

// NewBacklog returns an empty backlog. now is the clock by which claims expire.
func NewBacklog(set *shards.Set, raftLog *host.RaftLog, space *disk.Space, now func() time.Time) *Backlog {
	return &Backlog{shards: set, raftLog: raftLog, disk: space, now: now}
}

// reservation is the space for unpacking a snapshot whose file is complete.
type reservation struct {
	shard  *shards.Local
	index  uint64 // see peer.Chunk
	bytes  int64  // size of the snapshot
	growth int64  // bytes less those of the old contents, which are deleted first
	made   time.Time
}

// AdmitChunk reports whether there is space for the rest of a snapshot of size bytes, and for unpacking it.
//
// Until its last chunk, a snapshot can be refused if something else needs the space. So the space for unpacking it is
// only claimed with that chunk.
func (b *Backlog) AdmitChunk(s *shards.Local, chunk peer.Chunk, size int64) bool {
	growth := max(0, size-s.Machine.ReplaceableBytes())
	b.mu.Lock()
	defer b.mu.Unlock()
	// Raft unpacks a snapshot once, even if it is sent again.
	repeated := slices.ContainsFunc(b.reservations, func(c reservation) bool { return c.shard == s && c.index == chunk.Index })
	if repeated {
		growth = 0
	}
	if !b.disk.Fits(size - chunk.Offset + growth) {
		return false
	}
	b.disk.Take(chunk.Bytes)
	if chunk.Last && !repeated {
		b.disk.Take(growth)
		b.reservations = append(b.reservations, reservation{shard: s, index: chunk.Index, bytes: size, growth: growth, made: b.now()})
	}
	return true
}

// Measure measures the disk, and calls record with the bytes that are free once the backlog has been written. It reads
// the backlog first, so that bytes that are written meanwhile are counted twice instead of being missed.
//
// While a replica deletes its contents to make way for a snapshot, it is unknown how much of the free space that
// snapshot needs. Then measure does nothing, and the last measurement remains in force.
func (b *Backlog) Measure(files disk.StatFS, dir string, record func(free, total int64)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reservations = slices.DeleteFunc(b.reservations, b.isFinished)
	var unwritten int64
	for _, c := range b.reservations {
		switch progress := c.shard.Machine.Unpacking(); {
		case progress.Deleting:
			return nil
		case progress.Index == c.index:
			unwritten += max(0, c.bytes-progress.Bytes)
		default:
			unwritten += c.growth
		}
	}
	for _, s := range b.shards.Locals() {
		unwritten += b.raftLog.DB().BytesAfter(s.ID, s.ReplicaID, s.Store.Applied())
	}
	free, total, err := files.Space(dir)
	if err == nil {
		record(max(0, free-unwritten), total)
	}
	return err
}

// isFinished reports whether the snapshot of a claim has been unpacked, or never will be.
func (b *Backlog) isFinished(c reservation) bool {
	s := c.shard
	applied := s.Store.Applied()
	switch {
	case s.Store.Closed():
		return true
	case s.Machine.Unpacking().Index == c.index: // the image of the state is written after applied has advanced
		return false
	case applied >= c.index:
		return true
	case b.now().Sub(c.made) < reservationTimeout:
		return false
	}
	// A snapshot that raft has accepted may wait for long while others are unpacked.
	accepted, err := b.raftLog.DB().GetSnapshot(s.ID, s.ReplicaID)
	return err != nil || accepted.OnDiskIndex < c.index
}
