package cluster

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// leastFree is the free space that a node must always have on a small disk.
//
// Entries and snapshots from other nodes may use all but a quarter of the reserve. Writes that bypass admission
// (checkpoints and the preallocation of the raft log) may use half of that quarter. Leaders refuse writes earlier, but
// that guarantees nothing: they do not limit snapshots, and they rely on a status that may be outdated.
const leastFree = reserve / 8

// smallDisk is the real file system with a limited capacity. The files in the data directory count against it.
type smallDisk struct {
	log.FS
	capacity atomic.Int64
	least    atomic.Int64 // the lowest free space measured, in bytes
	applying gate         // blocks large writes to the files of shards
	noLinks  bool         // disables hard links, so large appends are written twice
}

func newSmallDisk(capacity int64) *smallDisk {
	d := &smallDisk{FS: log.OS()}
	d.capacity.Store(capacity)
	d.least.Store(capacity)
	return d
}

func (d *smallDisk) Space(dir string) (free, total int64, err error) {
	total = d.capacity.Load()
	free = total
	counted := map[uint64]bool{}
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // it was just removed
			return nil
		}
		if err == nil && !entry.IsDir() {
			if s := info.Sys().(*syscall.Stat_t); !counted[s.Ino] { // files may be sparse or hard-linked
				free, counted[s.Ino] = free-min(info.Size(), s.Blocks*512), true
			}
		}
		return err
	})
	for least := d.least.Load(); free < least && !d.least.CompareAndSwap(least, free); {
		least = d.least.Load()
	}
	return free, total, err
}

func (d *smallDisk) Link(oldName, newName string) error {
	if d.noLinks {
		return errors.ErrUnsupported
	}
	return d.FS.Link(oldName, newName)
}

func (d *smallDisk) Create(name string) (log.File, error) { return d.gated(name, d.FS.Create) }
func (d *smallDisk) Open(name string) (log.File, error)   { return d.gated(name, d.FS.Open) }

func (d *smallDisk) gated(name string, open func(string) (log.File, error)) (log.File, error) {
	f, err := open(name)
	if err != nil || !strings.Contains(filepath.ToSlash(name), "/shards/") {
		return f, err
	}
	return gatedFile{f, &d.applying}, nil
}

// gatedFile is a file whose large writes wait at a gate.
type gatedFile struct {
	log.File
	gate *gate
}

func (f gatedFile) WriteAt(p []byte, offset int64) (int, error) {
	if len(p) >= 64<<10 {
		f.gate.pass()
	}
	return f.File.WriteAt(p, offset)
}

// writeLarge appends a quarter of a MiB to a partition of the topic "orders". It reports whether that was refused
// because a disk is full.
func (g *group) writeLarge(partition int32) (refused bool) {
	g.t.Helper()
	write := bus.Append{Topic: "orders", Partition: partition, Block: block(strings.Repeat("x", 256<<10))}
	g.do(bus.MetaShard, func(n *running) error {
		_, err := n.Forwarding().Append(within(g.t, testenv.Patience), write)
		if refused = fault.KindOf(err) == fault.DiskFull; refused {
			return nil
		}
		return err
	})
	return refused
}

// TestFullClusterGrows: a fourth node joins three full ones. It gets a new shard and takes over replicas from all
// three. Writes then continue until the cluster is full again. No node fills its disk completely, not even one that
// takes replicas back from a node that became full earlier.
func TestFullClusterGrows(t *testing.T) { virtual(t, testFullClusterGrows) }
func testFullClusterGrows(t *testing.T) {
	testenv.Slow(t)
	var disks []*smallDisk
	g := startGroup(t, 3, func(c *Config) {
		disks = append(disks, newSmallDisk(reserve+54<<20))
		c.FS = disks[len(disks)-1]
	})
	g.createTopic("orders", 3)
	// Keep writing after a refusal, because a node regains space when it compacts its raft log or drops a replica.
	writes := int32(0)
	writeUntil := func(what string, done func() bool) {
		testenv.Eventually(t, what, func() bool {
			for ; !g.writeLarge(writes % 3); writes++ {
				if writes > 2000 {
					t.Fatal("the writes are never refused")
				}
			}
			return done()
		})
	}
	writeUntil("a disk is full of records", func() bool {
		return slices.ContainsFunc(g.nodes, func(r *running) bool { return r.disk.Short() && r.RaftLogBytes() < 8<<20 })
	})
	g.add("d")
	g.awaitMembers("a", "b", "c", "d")
	testenv.Eventually(t, "the new node has a shard, and the old ones have space", func() bool {
		r := g.anyNode()
		return len(r.shards.Data()) == 4 && r.control.Filling() == 0 &&
			!slices.ContainsFunc(g.nodes, func(r *running) bool { return r.disk.Short() })
	})
	for p := range int32(3) {
		testenv.Eventually(t, "writes are accepted again", func() bool { return !g.writeLarge(p) })
	}
	writeUntil("the status asks for another node", func() bool { return g.showsObstacle("is full") })
	for i, d := range disks {
		if least := d.least.Load(); least < leastFree {
			t.Errorf("node %d had only %d MiB left", i, least>>20)
		}
	}
}

// TestCatchUpOnASmallDisk: if a returning node has missed more data than fits on its disk, it stays behind instead of
// filling the disk, and catches up once it has space. This holds for snapshots and for raft entries, even if the node
// applies the entries long after it stores them.
func TestCatchUpOnASmallDisk(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, raftLogBytes := range map[string]int64{"entries": 0, "snapshot": 1 << 20} {
		runVirtual(t, name, func(t *testing.T) {
			small := newSmallDisk(reserve + 4<<20)
			small.noLinks = true
			g := startGroup(t, 3, func(c *Config) {
				c.DataShards, c.RaftLogBytes = 1, raftLogBytes
				if c.NodeID == "c" {
					c.FS = small
				}
			})
			g.createTopic("orders", 1)
			g.stop(2)
			testenv.Eventually(t, "the node is missed", func() bool {
				return g.nodes[0].peers.UnreachableSuffix() != "" && g.nodes[1].peers.UnreachableSuffix() != ""
			})
			const writes = 140
			for range writes {
				if g.writeLarge(0) {
					t.Fatal("a node that is down has refused a write")
				}
			}
			leader := g.nodes[g.leader(firstDataShard)]
			if raftLogBytes > 0 {
				leader.maintenance.CompactRaftLog(within(t, testenv.Patience))
			}
			apply := small.applying.shut()
			defer apply()
			n, err := Open(t.Context(), listening(t, g.configs[2]))
			if err != nil {
				t.Fatal(err)
			}
			if n.disk.Fits(small.capacity.Load()) {
				t.Error("the node accepts any amount until it runs")
			}
			g.nodes[2] = run(t, n)
			g.awaitObstacle("disk has only")
			apply()
			testenv.Eventually(t, "the others go on without it", func() bool { return !g.writeLarge(0) })
			returned := g.nodes[2]
			testenv.Eventually(t, "the node has applied what it has accepted", func() bool {
				s := returned.shards.FindLocal(firstDataShard)
				return returned.raftLog.DB().BytesAfter(s.ID, s.ReplicaID, s.Store.Applied()) == 0
			})
			if _, _, err := small.Space(g.configs[2].Dir); err != nil {
				t.Fatal(err)
			}
			if least := small.least.Load(); least < leastFree {
				t.Errorf("the node had only %d MiB left", least>>20)
			}
			small.capacity.Store(1 << 30)
			testenv.Eventually(t, "the node has caught up", func() bool {
				return g.nodes[2].shards.Store(firstDataShard).Applied() >= writes
			})
		})
	}
}
