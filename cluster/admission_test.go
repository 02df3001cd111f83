package cluster

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// smallDisk is the machine's file system with a capacity. The files in the data directory count against it.
type smallDisk struct {
	log.FS
	capacity atomic.Int64
	least    atomic.Int64 // free bytes at the fullest measurement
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
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // it was just removed
			return nil
		}
		if err == nil && !entry.IsDir() {
			free -= info.Size()
		}
		return err
	})
	d.least.Store(min(d.least.Load(), free))
	return free, total, err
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

// TestFullClusterGrows: three full nodes get a fourth. That one gets a shard and takes replicas from all
// of them. Writes then go on until the cluster is full again, and no node comes close to the end of its disk.
func TestFullClusterGrows(t *testing.T) {
	t.Parallel()
	var disks []*smallDisk
	g := startGroup(t, 3, func(c *Config) {
		disks = append(disks, newSmallDisk(reserve+54<<20))
		c.FS = disks[len(disks)-1]
	})
	g.createTopic("orders", 3)
	// Writes go on after a refusal, because a node gets space back when it compacts its raft log or gives up a shard.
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
	g.settled("a", "b", "c", "d")
	testenv.Eventually(t, "the new node has a shard, and the old ones have space", func() bool {
		r := g.up()
		return len(r.shards.data()) == 4 && r.control.Filling() == 0 &&
			!slices.ContainsFunc(g.nodes, func(r *running) bool { return r.disk.Short() })
	})
	for p := range int32(3) {
		testenv.Eventually(t, "writes are accepted again", func() bool { return !g.writeLarge(p) })
	}
	writeUntil("the status asks for another node", func() bool { return g.showsObstacle("is full") })
	for i, d := range disks {
		if least := d.least.Load(); least < reserve/2 {
			t.Errorf("node %d had only %d MiB left", i, least>>20)
		}
	}
}

// TestCatchUpOnASmallDisk: a node that returns to more data than its disk can take stays behind instead of filling the
// disk, and catches up once it has space. That holds for raft entries and for snapshots.
func TestCatchUpOnASmallDisk(t *testing.T) {
	t.Parallel()
	for name, raftLogBytes := range map[string]int64{"entries": 0, "snapshot": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			small := newSmallDisk(reserve + 4<<20)
			g := startGroup(t, 3, func(c *Config) {
				if c.DataShards, c.RaftLogBytes = 1, raftLogBytes; c.NodeID == "c" {
					c.FS = small
				}
			})
			g.createTopic("orders", 1)
			g.stop(2)
			testenv.Eventually(t, "the node is missed", func() bool {
				return g.nodes[0].peers.unreachable() != "" && g.nodes[1].peers.unreachable() != ""
			})
			const writes = 140
			for range writes {
				if g.writeLarge(0) {
					t.Fatal("a node that is down has refused a write")
				}
			}
			leader := g.nodes[g.leader(firstDataShard)]
			if raftLogBytes > 0 {
				leader.maintenance.compact(within(t, testenv.Patience))
			}
			g.configs[2].RaftListener = listenOn(t, g.configs[2].RaftListener.Addr().String())
			g.open(2)
			g.awaitObstacle("disk has only")
			testenv.Eventually(t, "the others go on without it", func() bool { return !g.writeLarge(0) })
			if least := small.least.Load(); least < 0 {
				t.Errorf("the node has written %d MiB more than its disk has", -least>>20)
			}
			small.capacity.Store(1 << 30)
			testenv.Eventually(t, "the node has caught up", func() bool {
				return g.nodes[2].shards.store(firstDataShard).Applied() >= writes
			})
		})
	}
}
