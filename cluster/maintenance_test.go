package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// imageEvery is the growth of a state log, in bytes, after which an image is due.
const imageEvery = 1 << 20

// fullForImages is a file system without space for images until full is closed.
type fullForImages struct {
	*metered
	full chan struct{} // closed = there is room
	hits chan struct{} // receives when an image fails for lack of space
}

func (f *fullForImages) Create(name string) (log.File, error) {
	if strings.HasPrefix(filepath.Base(name), "image-") {
		select {
		case <-f.full:
		default:
			select {
			case f.hits <- struct{}{}:
			default:
			}
			return nil, fmt.Errorf("create %s: %w", name, syscall.ENOSPC)
		}
	}
	return f.metered.Create(name)
}

// TestNodeWritesImages: a node whose state log grows writes an image, even after one has failed for lack of space, and
// a checkpoint refers to it. After a kill, the next start has every document, and reads only what follows the image.
func TestNodeWritesImages(t *testing.T) { virtual(t, testNodeWritesImages) }
func testNodeWritesImages(t *testing.T) {
	disk := &fullForImages{metered: &metered{FS: log.OS()}, full: make(chan struct{}), hits: make(chan struct{}, 1)}
	c := Config{Dir: t.TempDir(), FS: disk, CheckpointEvery: 10 * time.Millisecond}
	r := start(t, c)
	ctx := within(t, 120*time.Second)
	value := make([]byte, 1000)
	put := func(i int) {
		t.Helper()
		if _, err := r.Transact(ctx, bus.Txn{Shard: firstDataShard, Puts: []bus.Doc{{Key: fmt.Sprintf("key-%05d", i), Value: value}}}); err != nil {
			t.Fatal(err)
		}
	}
	const docs = 2 * imageEvery / 1000
	for i := range docs {
		put(i)
	}
	<-disk.hits
	close(disk.full)
	images := filepath.Join(c.Dir, "shards", fmt.Sprint(firstDataShard), "image-*")
	size := int64(0)
	testenv.Eventually(t, "an image is made and a checkpoint names it", func() bool {
		files, err := filepath.Glob(images)
		if err != nil || len(files) != 1 || filepath.Ext(files[0]) == ".tmp" || r.shards.FindLocal(firstDataShard).Machine.CheckpointDue() {
			return false
		}
		info, err := os.Stat(files[0])
		if err == nil {
			size = info.Size()
		}
		return err == nil
	})
	put(docs)
	testenv.Eventually(t, "what came after it is in a checkpoint", func() bool {
		s := r.shards.Get(firstDataShard).Store.Status()
		return s.Checkpointed == s.Applied
	})
	disk.dead.Store(true)
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	disk.dead.Store(false)
	again := start(t, c)
	if got := again.docs(firstDataShard, "key-"); len(got) != docs+1 {
		t.Errorf("%d of %d documents after a start", len(got), docs+1)
	}
	if replayed := again.shards.FindLocal(firstDataShard).Machine.NextImageBytes() - size; replayed > imageEvery {
		t.Errorf("the start applied %d bytes of the state log", replayed)
	}
	if err := again.stop(); err != nil {
		t.Fatal(err)
	}
}

// failsImages is a file system on which creating an image fails with an I/O error.
type failsImages struct{ log.FS }

func (f failsImages) Create(name string) (log.File, error) {
	if strings.HasPrefix(filepath.Base(name), "image-") {
		return nil, syscall.EIO
	}
	return f.FS.Create(name)
}

// TestImageErrorStopsNode: if an image fails for any reason other than lack of space, the node shuts down, as it
// does for a checkpoint.
func TestImageErrorStopsNode(t *testing.T) { virtual(t, testImageErrorStopsNode) }
func testImageErrorStopsNode(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), FS: failsImages{log.OS()}, CheckpointEvery: 10 * time.Millisecond})
	_, err := r.Transact(within(t, testenv.Patience), bus.Txn{
		Shard: firstDataShard, Puts: []bus.Doc{{Key: "k", Value: make([]byte, imageEvery)}},
	})
	if err != nil && fault.KindOf(err) != fault.Timeout { // the node may stop before it answers
		t.Fatal(err)
	}
	testenv.Eventually(t, "the node ends", func() bool { return r.Ready() != nil })
	if err := r.stop(); !errors.Is(err, syscall.EIO) {
		t.Errorf("%v", err)
	}
}

// TestMaintenanceBeforeReady: a node that has not caught up in one shard, which can take hours, writes checkpoints of
// the others and measures its disk.
func TestMaintenanceBeforeReady(t *testing.T) { virtual(t, testMaintenanceBeforeReady) }
func testMaintenanceBeforeReady(t *testing.T) {
	g := startWithLeader(t, func(c *Config) { c.CheckpointEvery = 20 * time.Millisecond })
	g.createTopic("orders", 1)
	g.stop(1)
	g.append("orders", 0, "x")
	release, intercept := func() {}, g.configs[1].intercept
	g.configs[1].intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		held := intercept(shard, m)
		b := held.(*brake)
		if shard == firstDataShard {
			release = b.shut()
			t.Cleanup(release)
		}
		return held
	}
	g.open(1)
	g.createTopic("later", 1)
	n := g.nodes[1]
	testenv.Eventually(t, "a checkpoint has the new topic, and the disk is measured", func() bool {
		_, known := n.Topic("later")
		s := n.shards.Meta().Store.Status()
		return known && s.Checkpointed == s.Applied && n.Disk().Total > 0
	})
	if n.Ready() == nil {
		t.Error("the node is ready and lacks a record")
	}
	release()
	n.awaitReady(t)
}

// TestCompactionKeepsNeededEntries: the raft log keeps the entries that a slow node has not applied yet, and those
// after a snapshot that is being sent. Otherwise the nodes would need another snapshot.
func TestCompactionKeepsNeededEntries(t *testing.T) { virtual(t, testCompactionKeepsNeededEntries) }
func testCompactionKeepsNeededEntries(t *testing.T) {
	testenv.Slow(t)
	g := startWithLeader(t, func(c *Config) { c.RaftLogBytes, c.CheckpointEvery = 1<<20, 20*time.Millisecond })
	g.createTopic("orders", 1)
	leader, shard := g.nodes[0], uint64(firstDataShard)
	machine := leader.shards.FindLocal(shard).Machine
	value := strings.Repeat("x", 64<<10)
	// write appends more entries than a compaction normally retains, and returns the first index of the raft log after
	// the next compaction.
	write := func() (first uint64) {
		t.Helper()
		const entries = 160
		for range entries {
			g.append("orders", 0, value)
		}
		end := leader.shards.Store(shard).Applied()
		testenv.Eventually(t, "the log was compacted", func() bool {
			snapshot, err := leader.raftLog.DB().GetSnapshot(shard, leader.ID())
			must(t, err)
			reader, err := leader.host.GetLogReader(shard)
			must(t, err)
			first, _ = reader.GetRange()
			return snapshot.Index+entries/4 > end
		})
		return first
	}

	release := g.nodes[1].hold(t, shard)
	applied := g.nodes[1].shards.Store(shard).Applied()
	if first := write(); first > applied+1 {
		t.Errorf("the log begins with entry %d, and a node has only applied %d", first, applied)
	}
	release()
	snapshot, err := machine.PrepareSnapshot()
	must(t, err)
	streamed := machine.Streamed()
	if first := write(); first > streamed+1 {
		t.Errorf("the log begins with entry %d, and a snapshot of entry %d is being sent", first, streamed)
	}
	snapshot.(*fsm.Snapshot).Release()
	testenv.Eventually(t, "what nobody needs is removed", func() bool { return write() > streamed+1 })
}
