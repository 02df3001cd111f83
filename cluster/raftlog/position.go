package raftlog

import "fmt"

// Position identifies an entry of a shard's log. The zero value precedes all entries.
type Position struct{ Term, Index uint64 }

// Before reports whether a log that ends at p is less up to date than one that ends at q, as raft defines it for
// elections.
func (p Position) Before(q Position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

// Extent says how far the synced log of a replica reaches.
type Extent struct {
	Committed Position // the last entry that the replica knows to be committed
	Last      Position
}

// Extent returns the extent of a replica's log. It may read two entries from the disk.
func (db *DB) Extent(shardID, replicaID uint64) (e Extent, err error) {
	// Read the commit index first: entries that are replaced afterwards lie behind it.
	commit := db.index.metadata(shardID, replicaID).state.Commit
	last := db.DurableIndex(shardID, replicaID)
	if e.Committed, err = db.Position(shardID, replicaID, min(commit, last)); err != nil {
		return e, err
	}
	e.Last, err = db.Position(shardID, replicaID, last)
	return e, err
}

// Position returns the position of an entry, or that of the snapshot if the snapshot includes the entry.
func (db *DB) Position(shardID, replicaID, index uint64) (Position, error) {
	if saved := db.index.metadata(shardID, replicaID); index <= saved.snapIndex {
		return Position{saved.snapTerm, saved.snapIndex}, nil
	}
	entries, _, err := db.IterateEntries(nil, 0, shardID, replicaID, index, index+1, 0)
	if err != nil {
		return Position{}, err
	}
	if len(entries) == 0 {
		return Position{}, fmt.Errorf("entry %d of shard %d replica %d was just removed", index, shardID, replicaID)
	}
	return Position{entries[0].Term, index}, nil
}

// DurableTerm returns the last term of a replica that this node has synced, 0 for none.
func (db *DB) DurableTerm(shardID, replicaID uint64) uint64 {
	return db.index.durableTerm(shardID, replicaID)
}
