package raftlog

import (
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
)

// When a replica starts, dragonboat reads all committed entries after the last snapshot, and discards those that the
// state machine has already applied. Its apply workers then keep references to them for up to 40 seconds, which is when
// the replica needs its memory to catch up. So this replay gets such entries without their commands.
//
// A replica campaigns only after it has applied all committed entries, so it does not read for a follower during the
// replay. Safety does not rely on that: an entry without its command has damagedMark, so it is never sent, and a
// second read from the same index returns it whole.

// replays has the state of the replay of each replica. It is safe for concurrent use.
type replays struct {
	mu        sync.Mutex
	byReplica map[raftio.NodeInfo]replay
}

// replay is the range of applied entries that a replica's replay has yet to read.
type replay struct {
	next, last uint64
}

// BeginReplay tells the log that raft is about to start a replica whose state machine has applied the entries up to an
// index. The state machine's Open must return at least that index, so that raft does not apply these entries again.
func (db *DB) BeginReplay(shardID, replicaID, applied uint64) {
	// Only committed entries are read before the replica can become the leader.
	last := min(applied, db.index.metadata(shardID, replicaID).state.Commit)
	r := &db.replays
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byReplica == nil {
		r.byReplica = map[raftio.NodeInfo]replay{}
	}
	r.byReplica[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}] = replay{last: last}
}

// advance records a read that begins at the index low. It returns the index up to which that read may omit commands, or
// 0 if the read does not continue the replay. The next read may overlap with this one, because dragonboat drops the
// entry that exceeds its size limit.
func (r *replays) advance(id raftio.NodeInfo, low uint64) (omitUpTo uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	left, ok := r.byReplica[id]
	if !ok || low < left.next || low > left.last {
		return 0
	}
	r.byReplica[id] = replay{next: low + 1, last: left.last}
	return left.last
}

// end records that the replay has read its last applied entry.
func (r *replays) end(id raftio.NodeInfo) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byReplica, id)
}
