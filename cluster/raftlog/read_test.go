package raftlog

import (
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/log"
)

// TestReadBytes: a read gives no more than the log is opened for, and a sum above what was
// asked for where there is more; whoever reads on gets every entry.
func TestReadBytes(t *testing.T) {
	db := open(t, t.TempDir(), Options{ReadBytes: 50_000})
	defer shut(t, db)
	want := entries(1, 1, 40, 10_000)
	for i := range want {
		save(t, db, update(1, 1, pb.State{Term: 1, Vote: 1, Commit: want[i].Index}, want[i:i+1]))
	}
	const limit = 64 << 20
	reads, next := 0, uint64(1)
	for ; next <= 40; reads++ {
		got, size, err := db.IterateEntries(nil, 0, 1, 1, next, 41, limit)
		if err != nil || len(got) == 0 || len(got) > 5 || !equalEntries(got, want[next-1:][:len(got)]) {
			t.Fatalf("%d entries from %d on, %v", len(got), next, err)
		}
		next += uint64(len(got))
		if more := next <= 40; more && size <= limit {
			t.Errorf("the sum is %d where more entries follow", size)
		}
	}
	if reads < 8 {
		t.Errorf("%d reads", reads)
	}
	if got := iterate(t, db, 1, 1, 1, 41, 0); len(got) != 40 {
		t.Errorf("%d entries without a limit", len(got))
	}
}

// readCounter is a file system that counts the reads of its files.
type readCounter struct {
	log.FS
	reads *int
}

type countedReads struct {
	log.File
	reads *int
}

func (c readCounter) Create(name string) (log.File, error) {
	f, err := c.FS.Create(name)
	return countedReads{f, c.reads}, err
}

func (f countedReads) ReadAt(p []byte, at int64) (int, error) {
	*f.reads++
	return f.File.ReadAt(p, at)
}

// TestTermIsReadOnce: looking up the term of an entry again does not read it again, unless it has been replaced.
func TestTermIsReadOnce(t *testing.T) {
	reads := 0
	db := open(t, t.TempDir(), Options{FS: readCounter{log.OS(), &reads}})
	defer shut(t, db)
	save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 1, 2, 100)))
	for term := uint64(1); term <= 3; term++ {
		save(t, db, update(1, 1, pb.State{Term: term}, entries(term, 3, 3, 100)))
		reads = 0
		for range 10 {
			if got := iterate(t, db, 1, 1, 3, 4, 0); len(got) != 1 || got[0].Index != 3 || got[0].Term != term {
				t.Fatalf("got %v, want entry 3 of term %d", got, term)
			}
		}
		if reads != 1 {
			t.Errorf("%d reads for the entry of term %d, want 1", reads, term)
		}
	}
	if got := iterate(t, db, 1, 1, 4, 5, 0); len(got) != 0 {
		t.Errorf("got %v after the end of the log", got)
	}
}
