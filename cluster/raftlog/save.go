package raftlog

import (
	"cmp"
	"fmt"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// SaveRaftState writes the states, entries and received snapshots of the updates as one batch: after a crash either all
// of them are there or none. Calls at the same time share a sync. The worker's number is not used.
func (db *DB) SaveRaftState(updates []pb.Update, _ uint64) error {
	b := db.buffers.batch()
	defer db.buffers.putBatch(b)
	placed, err := db.journal.writePayloads(updates)
	defer db.journal.payloads.release(&placed)
	if err != nil {
		return fmt.Errorf("save raft state: %w", err)
	}
	sync, err := db.encode(b, updates, &placed)
	if err != nil {
		return fmt.Errorf("save raft state: %w", err)
	}
	b.pieces = placed.sync
	rolled, err := db.journal.append(b, sync)
	if err != nil {
		return fmt.Errorf("save raft state: %w", err)
	}
	if placed.sync != nil {
		rolledAgain, err := db.confirm(b, &updates[0])
		if err != nil {
			return fmt.Errorf("save raft state: %w", err)
		}
		rolled = rolled || rolledAgain
	}
	if sync {
		db.index.markDurable(updates)
	}
	if rolled {
		if err := db.journal.freeSegments(); err != nil {
			return fmt.Errorf("save raft state: %w", err)
		}
	}
	return nil
}

// confirm writes a record after a batch whose pieces have just been synced. Without a later record, a start could not
// tell a damaged piece from a torn one, and would cut off acknowledged entries. The record matters only for the durable
// LSN in its header, so it repeats the state of the update's replica. It is not synced. b is an empty batch.
func (db *DB) confirm(b *batch, u *pb.Update) (rolled bool, err error) {
	if err := b.addState(u.ShardID, u.ReplicaID, db.index.metadata(u.ShardID, u.ReplicaID).state); err != nil {
		return false, err
	}
	b.confirms = true
	return db.journal.append(b, false)
}

// encode appends the records of the updates. sync reports whether raft needs them to be durable: everything except a
// change of the commit index alone.
func (db *DB) encode(b *batch, updates []pb.Update, placed *placement) (sync bool, err error) {
	for i := range updates {
		u := &updates[i]
		// Only the calling worker saves this replica, so this cannot change before the batch is written.
		saved := db.index.metadata(u.ShardID, u.ReplicaID)
		if !pb.IsEmptySnapshot(u.Snapshot) && u.Snapshot.Index > saved.snapIndex {
			sync = true
			if err := b.addSnapshot(u.ShardID, u.ReplicaID, u.Snapshot, flagInstalled); err != nil {
				return false, err
			}
		}
		if len(u.EntriesToSave) > 0 {
			sync = true
			if err := b.addPlaced(u.ShardID, u.ReplicaID, u.EntriesToSave, placed); err != nil {
				return false, err
			}
		}
		if pb.IsEmptyState(u.State) || pb.IsStateEqual(u.State, saved.state) {
			continue
		}
		sync = sync || u.State.Term != saved.state.Term || u.State.Vote != saved.state.Vote
		if err := b.addState(u.ShardID, u.ReplicaID, u.State); err != nil {
			return false, err
		}
	}
	return sync, nil
}

// write appends a batch with the records that fill adds to it.
func (db *DB) write(sync bool, fill func(*batch) error) error {
	b := db.buffers.batch()
	defer db.buffers.putBatch(b)
	if err := fill(b); err != nil {
		return err
	}
	_, err := db.journal.append(b, sync)
	return err
}

// RestoreCommit raises the saved commit index of a replica to its last snapshot, and to an entry that its state machine
// has applied. The log has to have that entry. Call it before raft starts the replica.
//
// The commit index is not synced, so a crash can leave it behind both. Dragonboat sends no snapshot until it has caught
// up, which takes a majority. If that includes the replica that needs the snapshot, the shard would never recover.
func (db *DB) RestoreCommit(shardID, replicaID, applied uint64) error {
	saved := db.index.metadata(shardID, replicaID)
	state, committed := saved.state, max(applied, saved.snapIndex)
	if pb.IsEmptyState(state) || state.Commit >= committed {
		return nil
	}
	state.Commit = committed
	if err := db.write(false, func(b *batch) error { return b.addState(shardID, replicaID, state) }); err != nil {
		return fmt.Errorf("restore the commit index of shard %d replica %d: %w", shardID, replicaID, err)
	}
	return nil
}

// remove writes a record that makes others obsolete, and removes the segments that are then no longer needed.
func (db *DB) remove(h header, sync bool) error {
	if err := db.write(sync, func(b *batch) error { return b.add(h, nil) }); err != nil {
		return err
	}
	return db.journal.freeSegments()
}

// SaveSnapshots writes the metadata of snapshots that the replicas created themselves. A snapshot that is not newer
// than the last one is ignored.
func (db *DB) SaveSnapshots(updates []pb.Update) error {
	err := db.write(true, func(b *batch) (err error) {
		for i := 0; i < len(updates) && err == nil; i++ {
			if u := &updates[i]; !pb.IsEmptySnapshot(u.Snapshot) {
				err = b.addSnapshot(u.ShardID, u.ReplicaID, u.Snapshot, 0)
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("save snapshots: %w", err)
	}
	return nil
}

// SaveBootstrapInfo writes what a replica was started with.
func (db *DB) SaveBootstrapInfo(shardID, replicaID uint64, info pb.Bootstrap) error {
	if err := db.write(true, func(b *batch) error { return b.addBootstrap(shardID, replicaID, info) }); err != nil {
		return fmt.Errorf("save bootstrap of shard %d replica %d: %w", shardID, replicaID, err)
	}
	return nil
}

// RemoveNodeData removes everything about a replica, and the segments that only it needed.
func (db *DB) RemoveNodeData(shardID, replicaID uint64) error {
	if err := db.remove(header{kind: typeRemoval, shard: shardID, replica: replicaID}, true); err != nil {
		return fmt.Errorf("remove shard %d replica %d: %w", shardID, replicaID, err)
	}
	return nil
}

// ImportSnapshot replaces everything about a replica by the snapshot.
func (db *DB) ImportSnapshot(ss pb.Snapshot, replicaID uint64) error {
	err := db.write(true, func(b *batch) error {
		return cmp.Or(
			b.add(header{kind: typeRemoval, shard: ss.ShardID, replica: replicaID}, nil),
			b.addBootstrap(ss.ShardID, replicaID, pb.Bootstrap{Join: true, Type: ss.Type}),
			b.addState(ss.ShardID, replicaID, pb.State{Term: ss.Term, Commit: ss.Index}),
			b.addSnapshot(ss.ShardID, replicaID, ss, flagInstalled),
		)
	})
	if err != nil {
		return fmt.Errorf("import snapshot of shard %d replica %d: %w", ss.ShardID, replicaID, err)
	}
	return nil
}

// RemoveEntriesTo removes the entries up to index, and the segments that hold no other ones. After a crash the entries
// may be there again, but only together with those after them.
func (db *DB) RemoveEntriesTo(shardID, replicaID, index uint64) error {
	if err := db.remove(header{kind: typeCompacted, shard: shardID, replica: replicaID, a: index}, false); err != nil {
		return fmt.Errorf("remove entries of shard %d replica %d up to %d: %w", shardID, replicaID, index, err)
	}
	return nil
}

// CompactEntriesTo removes the segments without live entries. RemoveEntriesTo has removed the entries before. The
// channel that it returns is closed.
func (db *DB) CompactEntriesTo(_, _, _ uint64) (<-chan struct{}, error) {
	if err := db.journal.freeSegments(); err != nil {
		return nil, fmt.Errorf("compact raft log: %w", err)
	}
	done := make(chan struct{})
	close(done)
	return done, nil
}
