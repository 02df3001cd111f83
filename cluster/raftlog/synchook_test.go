package raftlog

import (
	"errors"
	"sync"
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// syncHook is a file system that calls a function once, after the next sync of a segment.
type syncHook struct {
	log.FS
	synced func()
}

type hookedFile struct {
	log.File
	fs *syncHook
}

func (f hookedFile) Sync() error {
	err := f.File.Sync()
	if synced := f.fs.synced; synced != nil {
		f.fs.synced = nil
		synced()
	}
	return err
}

func (h *syncHook) Create(name string) (log.File, error) {
	f, err := h.FS.Create(name)
	return hookedFile{f, h}, err
}

// TestFailedSyncWhileASegmentIsFull: a sync of a file fails, and a new segment is created at the same time, for which
// the same file is synced again. The kernel reports the error only once. What was lost must not be acknowledged.
func TestFailedSyncWhileASegmentIsFull(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	h := &syncHook{FS: disk}
	db := open(t, "/raft", Options{FS: h, SegmentBytes: 2500})
	save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 1, 3, 300)))
	rolling, other := make(chan struct{}), make(chan error)
	disk.Before(func(o crashfs.Op) {
		if o.Kind == "truncate" {
			close(rolling)
		}
	})
	disk.FailSync(1)
	h.synced = func() {
		go func() {
			other <- db.SaveRaftState([]pb.Update{update(2, 1, pb.State{Term: 1}, entries(1, 1, 1, 2000))}, 2)
		}()
		<-rolling
	}
	err := db.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, entries(1, 4, 4, 10))}, 1)
	if !errors.Is(err, crashfs.ErrInjected) {
		t.Errorf("save with a failing sync: %v", err)
	}
	if err := <-other; !errors.Is(err, crashfs.ErrInjected) {
		t.Errorf("save with a new segment: %v", err)
	}
	shut(t, db)
}

// TestPowerCutAfterConcurrentRemoval: while segments are being removed, another shard removes the entries of the next
// segment. That one has to stay until a sync, or the log does not open after a power cut.
func TestPowerCutAfterConcurrentRemoval(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	h := &syncHook{FS: disk}
	db := open(t, "/raft", Options{FS: h, SegmentBytes: 2500})
	for shard, size := range []int{2000, 2000, 1000} {
		save(t, db, update(uint64(shard+1), 1, pb.State{Term: 1}, entries(1, 1, 1, size)))
	}
	if err := db.SaveIndex(); err != nil {
		t.Fatal(err)
	}
	h.synced = func() {
		if err := db.RemoveEntriesTo(2, 1, 1); err != nil {
			t.Error(err)
		}
	}
	if err := db.RemoveEntriesTo(1, 1, 1); err != nil || h.synced != nil {
		t.Fatalf("%v, or nothing was removed", err)
	}
	for range 20 {
		shut(t, open(t, "/raft", Options{FS: disk.Crash()}))
	}
	shut(t, db)
}

// TestSaveDuringASync: a sync does not cover what another shard writes meanwhile, so that save waits for the next one.
func TestSaveDuringASync(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		disk := crashfs.New(1)
		db := open(t, "/raft", Options{FS: disk})
		disk.Before(func(o crashfs.Op) {
			if o.Kind == "sync" {
				time.Sleep(10 * time.Millisecond)
			}
		})
		var saving sync.WaitGroup
		for shard := uint64(1); shard <= 3; shard++ {
			saving.Go(func() {
				time.Sleep(time.Duration(shard) * 6 * time.Millisecond)
				save(t, db, update(shard, 1, pb.State{Term: 1}, entries(1, 1, 2, 100)))
				after := open(t, "/raft", Options{FS: disk.Synced()})
				if last := after.DurableIndex(shard, 1); last != 2 {
					t.Errorf("shard %d has saved 2 entries, and has %d after a power cut", shard, last)
				}
				shut(t, after)
			})
		}
		saving.Wait()
		shut(t, db)
	})
}
