package maintenance

import (
	"context"
	"math"

	"leat/cluster/shards"
)

// A member that was offline catches up from the leader's raft log, if that log still has the entries that it missed.
// Otherwise it needs a snapshot of the whole shard. Any replica may be the leader by then, so every replica retains the
// entries that an offline member lacks. A replica drops these entries in any of the following cases:
//
//   - They are larger than Config.CatchUpBytes, or so much larger than the shard that a snapshot is cheaper.
//   - Disk space is low.
//   - The raft log has more than Config.RaftLogFiles segments, each of which takes a file descriptor.
//
// A replica also loses the retained entries when it restarts, because the raft library then reads only the entries
// after the last compaction.

// catchUpFactor limits the size of the raft entries retained for an offline member, as a multiple of the shard's size.
// Beyond that, sending a snapshot is cheaper. The factor is above 1 for two reasons. First, the receiver writes a
// snapshot twice: to store it and to unpack it. Second, the size of small entries is overestimated, because they are
// interleaved with the entries of other shards.
const catchUpFactor = 4

// neededByAbsent returns the raft index after which entries must be kept, so that absent members can catch up later. A
// member is absent if it is unreachable or refuses raft entries. firstIndex is the oldest index in the raft log.
func (m *Tasks) neededByAbsent(s *shards.Local, firstIndex uint64) uint64 {
	needed, db := uint64(math.MaxUint64), m.raftLog.DB()
	if m.config.CatchUpBytes == 0 || m.disk.Low() || db.Segments() > m.config.RaftLogFiles {
		return needed
	}
	for _, other := range m.peers.Members().OthersIn(s.ID) {
		if status := other.Status(); status != nil && !status.RefusesEntries() {
			continue
		}
		has := m.peers.Admission.Applied(other.ReplicaID, s.ID)
		// The member has not reported its applied index since this node started, so it may need the whole raft log.
		if has == 0 {
			has = max(firstIndex, 1) - 1
		}
		most := min(m.config.CatchUpBytes, catchUpFactor*s.Store.Moves().SizeBytes())
		if has+1 >= firstIndex && has+db.EntriesWithin(s.ID, s.ReplicaID, most) >= s.Store.Applied() {
			needed = min(needed, has)
		}
	}
	return needed
}

// removeSurplusEntries compacts the raft log after a lagging member has caught up, if the entries that are no longer
// needed exceed Config.RaftLogBytes. Only writes trigger regular compaction, so an idle node would otherwise keep these
// entries.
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
