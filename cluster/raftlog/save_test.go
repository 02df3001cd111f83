package raftlog

import (
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

func TestRestoreCommit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ snapshot, applied, want uint64 }{
		"ahead of both":            {2, 3, 5},
		"behind the state machine": {2, 8, 8},
		"behind the snapshot":      {7, 6, 7},
	} {
		db := open(t, t.TempDir(), Options{})
		save(t, db, update(1, 1, pb.State{Term: 2, Vote: 3, Commit: 5}, entries(2, 1, 9, 10)))
		if err := db.SaveSnapshots([]pb.Update{{ShardID: 1, ReplicaID: 1, Snapshot: snapshot(1, c.snapshot, 2)}}); err != nil {
			t.Fatal(err)
		}
		if err := db.RestoreCommit(1, 1, c.applied); err != nil {
			t.Fatal(err)
		}
		got, err := db.ReadRaftState(1, 1, c.snapshot)
		if want := (pb.State{Term: 2, Vote: 3, Commit: c.want}); err != nil || got.State != want {
			t.Errorf("%s: the state is %v (%v), want %v", name, got.State, err, want)
		}
		shut(t, db)
	}
}
