package replicatest

import (
	"errors"
	"fmt"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/raftlog"
)

// anySize is a limit on the bytes of raft entries that no test reaches.
const anySize = 1 << 40

// Ledger has the committed raft entries that were found on the disks of a cluster. It is safe for concurrent use. The
// zero value is empty.
type Ledger struct {
	mu      sync.Mutex
	entries map[entryID]entrySum
}

type entryID struct{ shard, index uint64 }

type entrySum struct{ term, command uint64 }

// add adds the committed entries after a replica's last snapshot. It fails if one differs from an earlier copy.
func (l *Ledger) add(db *raftlog.DB, shard, replica, snapshotIndex uint64) error {
	saved, err := db.ReadRaftState(shard, replica, snapshotIndex)
	if errors.Is(err, raftio.ErrNoSavedLog) {
		return nil
	}
	if err != nil {
		return err
	}
	if last := snapshotIndex + saved.EntryCount; saved.State.Commit > last {
		return fmt.Errorf("entry %d is committed, and the raft log ends at %d", saved.State.Commit, last)
	}
	entries, _, err := db.IterateEntries(nil, 0, shard, replica, snapshotIndex+1, saved.State.Commit+1, anySize)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries == nil {
		l.entries = map[entryID]entrySum{}
	}
	for _, e := range entries {
		id, sum := entryID{shard, e.Index}, entrySum{e.Term, xxhash.Sum64(e.Cmd)}
		if other, known := l.entries[id]; known && other != sum {
			return fmt.Errorf("the committed entry %d is %+v, and was %+v in another copy of the raft log", e.Index, sum, other)
		}
		l.entries[id] = sum
	}
	return nil
}
