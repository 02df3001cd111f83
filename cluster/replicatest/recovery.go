package replicatest

import (
	"bytes"
	"fmt"
	"path/filepath"

	pb "github.com/lni/dragonboat/v4/raftpb"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/cluster/raftlog"
	"leat/log"
	"leat/log/crashfs"
)

// Replica is a replica on a running node.
type Replica struct {
	Shard, ID uint64
	Dir       string
	Machine   *fsm.Machine
	Disk      *crashfs.Disk // of the node
	Unpacker  *log.Unpacker // for copies of the replica
	Ledger    *Ledger       // of the cluster
}

// RaftDir returns the directory of a node's raft log.
func RaftDir(dataDir string) string { return filepath.Join(dataDir, "raft") }

func (r *Replica) openRaftLog(files log.FS) (*raftlog.DB, error) {
	return raftlog.Open(RaftDir(filepath.Dir(filepath.Dir(r.Dir))), raftlog.Options{FS: files})
}

func (r *Replica) newMachine(files log.FS) *fsm.Machine {
	return fsm.New(fsm.Config{Shard: r.Shard, Dir: r.Dir, FS: files, Unpacker: r.Unpacker})
}

// CheckRecovery starts a copy of the replica from crashed, which is the node's disk as an earlier crash would have left
// it, and lets it apply the entries that the replica has applied since. The copy must then equal the replica, and so
// must a second copy that is restored from a snapshot of the first.
//
// compared is false if there was nothing to compare with, for example because the entries have been removed.
func (r *Replica) CheckRecovery(crashed *crashfs.Disk) (compared bool, err error) {
	want, err := describe(r.Machine)
	if err != nil || want == nil {
		return false, err
	}
	recovered, err := r.recover(crashed)
	if err != nil {
		return false, err
	}
	defer recovered.Close()
	from := recovered.Store().Applied()
	if complete, err := r.replay(recovered, want.applied); err != nil || !complete {
		return false, err
	}
	if err := want.compare(recovered); err != nil {
		return true, fmt.Errorf("after a start at entry %d and the entries up to %d: %w", from, want.applied, err)
	}
	if err := r.checkSnapshot(recovered, want); err != nil {
		return true, fmt.Errorf("after a snapshot at entry %d: %w", want.applied, err)
	}
	return true, nil
}

// recover opens the raft log and the state machine. It checks that each has what the other relies on, and that the
// committed entries are those of the other replicas.
func (r *Replica) recover(crashed *crashfs.Disk) (*fsm.Machine, error) {
	db, err := r.openRaftLog(crashed)
	if err != nil {
		return nil, err
	}
	snapshot, err := db.GetSnapshot(r.Shard, r.ID)
	if err != nil {
		return nil, err
	}
	if err := r.Ledger.add(db, r.Shard, r.ID, snapshot.Index); err != nil {
		return nil, err
	}
	m := r.newMachine(crashed)
	reached, err := m.Load()
	if err != nil {
		return nil, err
	}
	switch applied, last := m.Store().Applied(), db.DurableIndex(r.Shard, r.ID); {
	case reached > last:
		return nil, fmt.Errorf("the files have entry %d, and the raft log ends at %d", reached, last)
	case snapshot.Dummy && snapshot.OnDiskIndex > applied:
		return nil, fmt.Errorf("the state is at entry %d, and the raft log relies on %d", applied, snapshot.OnDiskIndex)
	}
	_, err = m.Open(nil)
	return m, err
}

// replay applies the entries of the node's raft log up to last. complete is false if the log no longer has them.
func (r *Replica) replay(m *fsm.Machine, last uint64) (complete bool, err error) {
	first := m.Store().Applied() + 1
	if first > last {
		return first == last+1, nil
	}
	db, err := r.openRaftLog(r.Disk.Clone())
	if err != nil {
		return false, err
	}
	entries, _, err := db.IterateEntries(nil, 0, r.Shard, r.ID, first, last+1, anySize)
	if err != nil || uint64(len(entries)) != last+1-first {
		return false, err
	}
	for _, e := range entries {
		if e.Type != pb.EncodedEntry {
			continue
		}
		// The first byte says that the proposal is not compressed.
		if _, err := m.Update([]sm.Entry{{Index: e.Index, Cmd: e.Cmd[1:]}}); err != nil {
			return false, err
		}
	}
	return true, nil
}

// checkSnapshot restores a snapshot of m, whose state is encoded as an image, on an empty disk.
func (r *Replica) checkSnapshot(m *fsm.Machine, want *contents) error {
	cut, err := m.PrepareSnapshot()
	if err != nil {
		return err
	}
	var stream bytes.Buffer
	if err := m.SaveSnapshot(cut, &stream, nil); err != nil {
		return err
	}
	restored := r.newMachine(crashfs.New(0))
	if _, err := restored.Open(nil); err != nil {
		return err
	}
	defer restored.Close()
	if err := restored.RecoverFromSnapshot(&stream, nil); err != nil {
		return err
	}
	return want.compare(restored)
}
