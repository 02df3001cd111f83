package cluster

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"leat/cluster/disk"
	"leat/cluster/followeradmission"
	"leat/cluster/fsm"
	"leat/cluster/peer"
	"leat/cluster/shards"
	"leat/log"
	"leat/log/bus"
)

// testBacklog is a backlog whose disk is measured only when the test asks. Its replicas do not run raft.
type testBacklog struct {
	*followeradmission.Backlog
	t     *testing.T
	dir   string
	files *smallDisk
	disk  disk.Space
	clock time.Time
}

// newTestBacklog returns a testBacklog that has measured an empty disk. It uses the raft log of a running node.
func newTestBacklog(t *testing.T, r *running, capacity int64) *testBacklog {
	c := &testBacklog{t: t, dir: t.TempDir(), files: newSmallDisk(capacity)}
	c.Backlog = followeradmission.NewBacklog(r.shards, r.raftLog, &c.disk, func() time.Time { return c.clock })
	c.freeMiB()
	return c
}

// freeMiB measures the disk, and returns the free space rounded to MiB.
func (c *testBacklog) freeMiB() int64 {
	c.t.Helper()
	if err := c.Measure(c.files, c.dir, c.disk.Set); err != nil {
		c.t.Fatal(err)
	}
	return (c.disk.State().Free + 1<<19) >> 20
}

func (c *testBacklog) wantFree(when string, wantMiB int64) {
	c.t.Helper()
	if got := c.freeMiB(); got != wantMiB {
		c.t.Errorf("%s, %d MiB count as free, want %d", when, got, wantMiB)
	}
}

// replica returns an empty replica on the disk.
func (c *testBacklog) replica(name string) *shards.Local {
	m := fsm.New(fsm.Config{Shard: firstDataShard, Dir: c.dir + "/" + name, FS: log.OS()})
	if _, err := m.Open(nil); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = m.Close() })
	return shards.NewSet(nil).NewLocal(firstDataShard, 1, 99, m, nil, nil, nil).Local()
}

// completes reports whether an empty last chunk of a snapshot is admitted.
func (c *testBacklog) completes(s *shards.Local, index uint64, size int64) bool {
	return c.AdmitChunk(s, peer.Chunk{Index: index, Offset: size, Last: true}, size)
}

// watchedReader calls a function before each Read.
type watchedReader struct {
	io.Reader
	before func()
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.before()
	return r.Reader.Read(p)
}

// snapshotOf appends records to a new topic of a single node, and returns a snapshot of its data shard.
func snapshotOf(t *testing.T, r *running, mebibytes int) (stream []byte, index uint64) {
	t.Helper()
	if _, err := r.CreateTopic(t.Context(), "orders", 1); err != nil {
		t.Fatal(err)
	}
	for range 8 * mebibytes {
		write := bus.Append{Topic: "orders", Block: block(strings.Repeat("x", 128<<10))}
		if _, err := r.Append(t.Context(), write); err != nil {
			t.Fatal(err)
		}
	}
	machine := r.shards.FindLocal(firstDataShard).Machine
	cut, err := machine.Cut()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := machine.SaveSnapshot(cut, &out, nil); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), cut.Index()
}

// TestSnapshotsReserveDiskSpace: the space for unpacking a snapshot stays reserved, both before and after the next
// measurement, until the snapshot has been unpacked or discarded.
func TestSnapshotsReserveDiskSpace(t *testing.T) {
	t.Parallel()

	runVirtual(t, "others are refused", func(t *testing.T) {
		c := newTestBacklog(t, start(t, Config{Dir: t.TempDir()}), 40<<20)
		first, second := c.replica("first"), c.replica("second")
		for range 2 { // the second claim replaces the first
			if !c.completes(first, 1, 30<<20) {
				t.Fatal("a snapshot that fits is refused")
			}
		}
		for _, when := range []string{"before the next measurement", "after it"} {
			if c.completes(second, 1, 10<<20) || c.disk.Receive(5<<20, false) || c.disk.Admit(1) == nil {
				t.Errorf("%s, the claimed space is given away", when)
			}
			c.wantFree("with a claim", 10)
		}
		c.clock = c.clock.Add(10 * time.Second)
		c.wantFree("after raft has ignored the snapshot", 40)
		if !c.completes(second, 1, 10<<20) || second.Machine.Close() != nil {
			t.Error("the space is not available again")
		}
		c.wantFree("after the replica was closed", 40)
	})

	runVirtual(t, "chunks count before they are measured", func(t *testing.T) {
		c := newTestBacklog(t, start(t, Config{Dir: t.TempDir()}), 40<<20)
		s, chunk := c.replica("only"), peer.Chunk{Index: 1, Bytes: 2 << 20}
		for c.AdmitChunk(s, chunk, chunk.Offset+chunk.Bytes) {
			chunk.Offset += chunk.Bytes
		}
		if chunk.Offset != 16<<20 { // file plus unpacked copy leave 8 MiB, and a quarter of the reserve is 6 MiB
			t.Errorf("%d MiB were admitted, want 16", chunk.Offset>>20)
		}
	})

	runVirtual(t, "unpacking counts once", func(t *testing.T) {
		r := start(t, Config{Dir: t.TempDir()})
		stream, index := snapshotOf(t, r, 4)
		c := newTestBacklog(t, r, 40<<20)
		s := c.replica("only")
		c.completes(s, index, int64(len(stream)))
		from := watchedReader{bytes.NewReader(stream), func() { c.wantFree("during the unpacking", 36) }}
		if err := s.Machine.RecoverFromSnapshot(from, nil); err != nil {
			t.Fatal(err)
		}
		c.wantFree("after the unpacking", 36)

		c.completes(s, index+1, 6<<20)
		c.wantFree("before 6 MiB replace the 4", 34)
		backup, err := s.Machine.Cut()
		if err != nil {
			t.Fatal(err)
		}
		defer backup.Release()
		c.completes(s, index+2, 6<<20)
		c.wantFree("before 6 MiB replace files that a backup reads", 28)
	})
}
