package raftlog

import (
	"slices"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

const raftReadBytes = 64 << 20

// logToReplay returns a log with 20 entries, of which 16 are committed. Entry 4 changes the membership.
func logToReplay(t *testing.T, o Options) (*DB, []pb.Entry) {
	o.ReadBytes = 2500
	db := open(t, t.TempDir(), o)
	t.Cleanup(func() { shut(t, db) })
	saved := entries(1, 1, 20, 1000)
	saved[3].Type = pb.ConfigChangeEntry
	save(t, db, update(1, 1, pb.State{Term: 1, Vote: 1, Commit: 16}, saved))
	return db, saved
}

// readLikeRaft reads all entries as dragonboat does, which drops the entry that exceeds the limit of a read. It returns
// the indexes of those without a command, and checks that all others are unchanged.
func readLikeRaft(t *testing.T, db *DB, saved []pb.Entry) (omitted []uint64) {
	t.Helper()
	for next := uint64(1); next <= uint64(len(saved)); {
		got, size, err := db.IterateEntries(nil, 0, 1, 1, next, uint64(len(saved))+1, raftReadBytes)
		if err != nil || len(got) == 0 || len(got) > 3 {
			t.Fatalf("%d entries from %d on, %v", len(got), next, err)
		}
		if size > raftReadBytes && len(got) > 1 {
			got = got[:len(got)-1]
		}
		for i, e := range got {
			want := saved[next-1]
			if e.Cmd == nil {
				omitted = append(omitted, e.Index)
				want.Cmd, want.RespondedTo = nil, e.RespondedTo
			}
			if sendable := len(Sendable(got[i:i+1])) == 1; sendable != (e.Cmd != nil) {
				t.Errorf("entry %d has %d bytes, and is sendable: %t", next, len(e.Cmd), sendable)
			}
			if !equalEntries([]pb.Entry{e}, []pb.Entry{want}) {
				t.Errorf("entry %d is %+v", next, e)
			}
			next++
		}
	}
	return omitted
}

func TestReplayOmitsAppliedCommands(t *testing.T) {
	t.Parallel()
	for format, options := range map[string]Options{"whole": {}, "linked": withPayloads(nil, 0)} {
		for name, c := range map[string]struct {
			applied uint64
			want    []uint64
		}{
			"nothing is applied":        {0, nil},
			"some entries are applied":  {8, []uint64{1, 2, 3, 5, 6, 7, 8}},
			"applied beyond the commit": {18, []uint64{1, 2, 3, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}},
		} {
			t.Run(format+"/"+name, func(t *testing.T) {
				db, saved := logToReplay(t, options)
				db.BeginReplay(1, 1, c.applied)
				if e, ok, err := db.Entry(1, 1, 2); !ok || !equalEntries([]pb.Entry{e}, saved[1:2]) {
					t.Errorf("a repair reads %+v, %v", e, err)
				}
				if got := readLikeRaft(t, db, saved); !slices.Equal(got, c.want) {
					t.Errorf("the replay omits %v, want %v", got, c.want)
				}
				for low := uint64(20); low > 0; low-- {
					if got := iterate(t, db, 1, 1, low, low+1, raftReadBytes); !equalEntries(got, saved[low-1:low]) {
						t.Errorf("after the replay, a leader reads %+v", got)
					}
				}
			})
		}
	}
}

// TestRepeatedReadDuringReplay: a read that goes back gets whole entries, so that no follower could wait forever.
func TestRepeatedReadDuringReplay(t *testing.T) {
	t.Parallel()
	db, saved := logToReplay(t, Options{})
	db.BeginReplay(1, 1, 15)
	if got := iterate(t, db, 1, 1, 1, 3, raftReadBytes); len(Sendable(got)) != 0 {
		t.Fatalf("the replay reads %+v", got)
	}
	if got := iterate(t, db, 1, 1, 1, 3, raftReadBytes); !equalEntries(got, saved[:2]) {
		t.Errorf("the second read gives %+v", got)
	}
}
