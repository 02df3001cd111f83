package followeradmission

import (
	"slices"
	"sync"
	"time"

	"leat/cluster/disk"
	"leat/cluster/host"
	"leat/cluster/peer"
	"leat/cluster/shards"
)

// reservationTimeout is how long disk space stays reserved for a received snapshot that raft has not accepted. Raft may
// never accept it, for example if it came from a former leader.
const reservationTimeout = 10 * time.Second

// Backlog tracks the data that this node has accepted but not yet written: raft entries that are not applied, and
// snapshots that are not unpacked. The node can no longer refuse this data, so the space that it will take does not
// count as free.
type Backlog struct {
	shards  *shards.Set
	raftLog *host.RaftLog
	disk    *disk.Space
	now     func() time.Time

	// mu guards reservations. Measure holds mu for its whole run, so that it cannot miss a reservation.
	mu           sync.Mutex
	reservations []reservation
}

// NewBacklog returns an empty Backlog whose reservations expire according to the given clock.
func NewBacklog(set *shards.Set, raftLog *host.RaftLog, space *disk.Space, clock func() time.Time) *Backlog {
	return &Backlog{shards: set, raftLog: raftLog, disk: space, now: clock}
}

// reservation is the disk space for unpacking a snapshot that has been received completely.
type reservation struct {
	shard  *shards.Local
	index  uint64 // raft index of the last entry that the snapshot includes
	bytes  int64  // size of the snapshot
	growth int64  // net disk growth: the snapshot's size minus that of the old data that it replaces
	made   time.Time
}

// AdmitChunk reports whether there is space to receive the rest of a snapshot of size bytes, and to unpack it.
//
// The space for unpacking is only reserved with the last chunk. Until then, the snapshot can still be refused if
// something else needs the space.
func (b *Backlog) AdmitChunk(s *shards.Local, chunk peer.Chunk, size int64) bool {
	growth := max(0, size-s.Machine.ReplaceableBytes())
	b.mu.Lock()
	defer b.mu.Unlock()
	// Raft unpacks a snapshot once, even if it is sent again.
	repeated := slices.ContainsFunc(b.reservations, func(c reservation) bool {
		return c.shard == s && c.index == chunk.Index
	})
	if repeated {
		growth = 0
	}
	if !b.disk.Fits(size - chunk.Offset + growth) {
		return false
	}
	b.disk.Take(chunk.Bytes)
	if chunk.Last && !repeated {
		b.disk.Take(growth)
		b.reservations = append(b.reservations, reservation{
			shard: s, index: chunk.Index, bytes: size, growth: growth, made: b.now(),
		})
	}
	return true
}

// Measure calls record with the disk space that will be free once all accepted entries and snapshots have been written.
// It sums up that unwritten data before it asks the file system, so that bytes written in between are counted twice
// instead of being missed.
//
// Measure does nothing while a replica is deleting its old data to make room for a snapshot, because the space that the
// snapshot still needs is then unknown. The previous measurement remains in effect.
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

// isFinished reports whether the snapshot of a reservation has been unpacked, or never will be.
func (b *Backlog) isFinished(c reservation) bool {
	s := c.shard
	applied := s.Store.Applied()
	switch {
	case s.Store.Closed():
		return true
	case s.Machine.Unpacking().Index == c.index: // unpacking is in progress, even if the applied index has advanced
		return false
	case applied >= c.index:
		return true
	case b.now().Sub(c.made) < reservationTimeout:
		return false
	}
	// Keep the reservation if raft has accepted the snapshot: it may wait a long time while other snapshots are
	// unpacked.
	accepted, err := b.raftLog.DB().GetSnapshot(s.ID, s.ReplicaID)
	return err != nil || accepted.OnDiskIndex < c.index
}
