package raftlog

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/log"
	"leat/log/crashfs"
)

// slowCloses is a file system on which closing a segment waits until let is closed.
type slowCloses struct {
	log.FS
	let  chan struct{}
	open atomic.Int32
}

type slowFile struct {
	log.File
	on *slowCloses
}

func (s *slowCloses) Create(name string) (log.File, error) {
	f, err := s.FS.Create(name)
	if err != nil || !strings.HasSuffix(name, segmentSuffix) {
		return f, err
	}
	s.open.Add(1)
	return slowFile{f, s}, nil
}

func (f slowFile) Close() error {
	<-f.on.let
	f.on.open.Add(-1)
	return f.File.Close()
}

// TestRemovalDoesNotWaitForFiles: entries are removed and saved while the file system frees the old segments.
func TestRemovalDoesNotWaitForFiles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		files := &slowCloses{FS: crashfs.New(1), let: make(chan struct{})}
		db := open(t, "/raft", Options{FS: files, SegmentBytes: 4 << 10})
		for i := uint64(1); i <= 10; i++ {
			save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, i, i, 3<<10)))
		}
		before := db.SizeBytes()
		if err := db.RemoveEntriesTo(1, 1, 9); err != nil || db.SizeBytes() > before/2 {
			t.Fatalf("%d of %d bytes are left, %v", db.SizeBytes(), before, err)
		}
		save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 11, 11, 10)))
		close(files.let)
		shut(t, db)
		if files.open.Load() != 0 {
			t.Errorf("%d segments are still open", files.open.Load())
		}
	})
}
