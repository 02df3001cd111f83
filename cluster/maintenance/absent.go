package maintenance

import (
	"context"
	"math"

	"leat/cluster/shards"
)

// A member that returns gets the raft entries that it has missed, if the leader still has them. Otherwise it needs a
// snapshot of the whole shard. So every replica keeps the entries that an absent member lacks, because any of them may
// be the leader by then. It gives them up when one of these holds:
//
//   - They are larger than Config.CatchUpBytes, or so much larger than the shard that a snapshot is cheaper.
//   - The disk is getting low. This happens before the node would delete results of queries to make room.
//   - The raft log has more than Config.RaftLogFiles segments, each of which takes a file descriptor.
//
// A replica also loses them when it restarts, because dragonboat then reads only the entries after the last compaction.

// catchUpFactor is how many times larger than its shard the entries for an absent member may be. A snapshot is written
// twice, and the size of small entries is overestimated, because it includes those of other shards between them.
const catchUpFactor = 4

// neededByAbsent returns the raft index after which entries are kept for the members that take none at present, because
// they do not answer or have no disk space. first is the first entry in the log.
func (m *Tasks) neededByAbsent(s *shards.Local, first uint64) uint64 {
	needed, db := uint64(math.MaxUint64), m.raftLog.DB()
	if m.config.CatchUpBytes == 0 || m.disk.Low() || db.Segments() > m.config.RaftLogFiles {
		return needed
	}
	for _, other := range m.peers.Members().OthersIn(s.ID) {
		if status := other.Status(); status != nil && !status.RefusesEntries() {
			continue
		}
		has := m.peers.Admission.Applied(other.ReplicaID, s.ID)
		if has == 0 { // it has not answered since this node started, so it may need any entry that is left
			has = max(first, 1) - 1
		}
		most := min(m.config.CatchUpBytes, catchUpFactor*s.Store.Moves().SizeBytes())
		if has+1 >= first && has+db.EntriesWithin(s.ID, s.ReplicaID, most) >= s.Store.Applied() {
			needed = min(needed, has)
		}
	}
	return needed
}

// removeSurplusEntries removes many entries that were kept for another member and are no longer needed. A compaction would do
// that too, but only after further writes.
func (m *Tasks) removeSurplusEntries(ctx context.Context, s *shards.Local) {
	isLarge := func(end uint64) bool {
		return m.raftLog.DB().ExceedsUpTo(s.ID, s.ReplicaID, end, m.config.RaftLogBytes)
	}
	if m.peers.IsLone() || !isLarge(s.Store.Applied()) {
		return
	}
	if end := m.removableIndex(s); isLarge(end) {
		m.RemoveEntries(ctx, s, end)
	}
}
