package maintenance

import (
	"context"
	"math"

	"leat/cluster/shards"
)

// A member that returns gets the raft entries that it has missed, if the leader still has them. Otherwise it needs a
// snapshot of the whole shard. Any replica may be the leader by then, so every replica retains the entries that an
// absent member lacks. It drops them when one of these holds:
//
//   - They are larger than Config.CatchUpBytes, or so much larger than the shard that a snapshot is cheaper.
//   - The disk is getting low. This happens before the node would delete results of queries to make room.
//   - The raft log has more than Config.RaftLogFiles segments, each of which takes a file descriptor.
//
// A replica also loses the retained entries when it restarts, because dragonboat then reads only the entries after the
// last compaction.

// catchUpFactor limits the size of the raft entries retained for an absent member, as a multiple of the shard's size.
// Beyond that, sending a snapshot is cheaper. The factor is above 1 for two reasons: the receiver writes a snapshot
// twice, and the size of small entries is overestimated, because they are interleaved with those of other shards.
const catchUpFactor = 4

// neededByAbsent returns the raft index after which entries are retained for absent members. A member is absent if it
// does not answer, or refuses entries. first is the first index of the log.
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
		if has == 0 { // the member has not answered since this node started, so it may need any remaining entry
			has = max(first, 1) - 1
		}
		most := min(m.config.CatchUpBytes, catchUpFactor*s.Store.Moves().SizeBytes())
		if has+1 >= first && has+db.EntriesWithin(s.ID, s.ReplicaID, most) >= s.Store.Applied() {
			needed = min(needed, has)
		}
	}
	return needed
}

// removeSurplusEntries removes entries that were retained for another member and are no longer needed, if they exceed
// Config.RaftLogBytes. The regular compaction of the raft log would remove them too, but only further writes trigger
// it.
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
