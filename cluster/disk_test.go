package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

const (
	reserve    = 24 << 20  // the free space that a node keeps on a small disk
	startSpace = 256 << 10 // the space that a start needs besides its checkpoints
)

// tightDisk is the real file system, but reports the free space that the test sets.
type tightDisk struct {
	log.FS
	free   chan int64
	broken atomic.Bool
	failed atomic.Int64 // the number of failed measurements
}

func newTightDisk(free int64) *tightDisk {
	d := &tightDisk{FS: log.OS(), free: make(chan int64, 1)}
	d.free <- free
	return d
}

func (d *tightDisk) Space(string) (free, total int64, err error) {
	if d.broken.Load() {
		d.failed.Add(1)
		return 0, 0, errors.New("an interrupted call")
	}
	free = <-d.free
	d.free <- free
	return free, 64 << 20, nil
}

func (d *tightDisk) set(free int64) {
	<-d.free
	d.free <- free
}

func TestFullDiskRefusesWritesAndRecovers(t *testing.T) {
	virtual(t, testFullDiskRefusesWritesAndRecovers)
}
func testFullDiskRefusesWritesAndRecovers(t *testing.T) {
	disk := newTightDisk(60 << 20)
	r := start(t, Config{Dir: t.TempDir(), FS: disk})
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	write := func() error {
		_, err := r.Append(ctx, bus.Append{Topic: "orders", Block: block("x")})
		return err
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	disk.set(reserve - 1)
	testenv.Eventually(t, "writes are refused", func() bool { return write() != nil })
	wantFault(t, write(), fault.DiskFull, "disk_full")
	_, err := r.CreateTopic(ctx, "more", 1)
	wantFault(t, err, fault.DiskFull, "disk_full")
	_, err = r.Transact(ctx, bus.Txn{Shard: r.shards.Data()[0].ID, Puts: []bus.Doc{{Key: "k"}}})
	wantFault(t, err, fault.DiskFull, "disk_full")
	if _, err := r.Transact(ctx, bus.Txn{Shard: r.shards.Data()[0].ID, Puts: []bus.Doc{{Key: "k"}}, Frees: true}); err != nil {
		t.Fatalf("what is part of freeing space is refused: %v", err)
	}
	writeSmall := func() error {
		_, err := r.Transact(ctx, bus.Txn{Shard: r.shards.Data()[0].ID, Puts: []bus.Doc{{Key: "k"}}, Small: true})
		return err
	}
	must(t, writeSmall())
	disk.set(reserve / 8)
	testenv.Eventually(t, "small writes spare the end of the reserve", func() bool {
		return fault.KindOf(writeSmall()) == fault.DiskFull
	})
	disk.set(reserve - 1)
	before := len(r.values(t, "orders", 0)) // reads still work
	if _, _, err := r.DeleteBefore(ctx, "orders", 0, 1); err != nil {
		t.Fatalf("what frees space is refused: %v", err)
	}
	disk.set(reserve + 1)
	wantFault(t, write(), fault.DiskFull, "disk_full") // writes resume only when there is some margin
	disk.set(2 * reserve)
	testenv.Eventually(t, "writes are taken again", func() bool { return write() == nil })
	if p, err := r.Partition("orders", 0); err != nil || int(p.Next) != before+1 {
		t.Fatalf("%d records became %+v, %v", before, p, err)
	}
}

// TestFullDiskOfOneNode: a node whose disk is full hands over its leaderships, and gets none back until it has space
// again. The new leaders refuse writes that it would have to store, except for metadata. If all disks are full, no
// leadership moves and all writes are refused, including forwarded ones.
func TestFullDiskOfOneNode(t *testing.T) { virtual(t, testFullDiskOfOneNode) }
func testFullDiskOfOneNode(t *testing.T) {
	disks := make(map[string]*tightDisk)
	g := startGroup(t, 3, func(c *Config) {
		disks[c.NodeID] = newTightDisk(60 << 20)
		c.FS = disks[c.NodeID]
	})
	g.createTopic("orders", 3)
	g.append("orders", 0, "x")
	full := g.nodes[1]
	all := full.shards.All()
	leads := func() bool { return slices.ContainsFunc(all, (*shards.Shard).Leads) }
	steered := func() bool { // whether any node would transfer a leadership to the full one
		return slices.ContainsFunc(g.nodes, func(r *running) bool {
			return slices.ContainsFunc([]uint64{1, 2, 3, 4}, func(id uint64) bool { return r.control.Preferred(id) == full.ID() })
		})
	}
	testenv.Eventually(t, "the node leads", leads)
	disks["b"].set(reserve + 1)
	testenv.Eventually(t, "its space gets low", func() bool { return full.disk.Lack() > 0 })
	if full.disk.Full() {
		t.Error("writes are refused before there is time to make room")
	}
	disks["b"].set(reserve - 1)
	testenv.Eventually(t, "it leads nothing, and is to lead nothing", func() bool { return !leads() && !steered() })
	ctx := within(t, 60*time.Second)
	for p := range int32(3) {
		write := bus.Append{Topic: "orders", Partition: p, Block: block("y")}
		_, err := full.Append(ctx, write)
		wantFault(t, err, fault.NotLeader, "not_leader")
		_, err = full.Forwarding().Append(ctx, write)
		wantFault(t, err, fault.DiskFull, "disk_full")
	}
	g.createTopic("metadata-has-room", 1)
	wantFault(t, g.nodes[g.leader(all[1].ID)].Transfer(ctx, all[1].ID, full.ID()), fault.Unavailable, "not_ready")
	for _, d := range disks {
		d.set(reserve - 1)
	}
	testenv.Eventually(t, "all know that nobody has room", func() bool {
		return !slices.ContainsFunc(g.nodes, func(r *running) bool {
			return !r.disk.Short() || slices.ContainsFunc([]uint64{1, 2, 3, 4}, func(id uint64) bool { return r.control.Preferred(id) != r.ID() })
		})
	})
	for p := range int32(3) {
		_, err := full.Forwarding().Append(ctx, bus.Append{Topic: "orders", Partition: p, Block: block("z")})
		wantFault(t, err, fault.DiskFull, "disk_full")
	}
	_, err := full.Forwarding().CreateTopic(ctx, "more", 1)
	wantFault(t, err, fault.DiskFull, "disk_full")
	_, err = full.Forwarding().Transact(ctx, bus.Txn{Shard: all[1].ID, Puts: []bus.Doc{{Key: "k"}}})
	wantFault(t, err, fault.DiskFull, "disk_full")
	if _, _, err := full.Forwarding().DeleteBefore(ctx, "orders", 0, 1); err != nil {
		t.Errorf("what frees space is refused: %v", err)
	}
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) {
		return n.AddMember(ctx, bus.Member{ID: "x", RaftAddress: "127.0.0.1:9"}, 0)
	})
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, "x") })
	g.awaitMembers("a", "b", "c")
	for _, d := range disks {
		d.set(2 * reserve)
	}
	testenv.Eventually(t, "it leads again", leads)
	for p := range int32(3) {
		testenv.Eventually(t, "writes are accepted again", func() bool { return !g.writeLarge(p) })
	}
}

// TestFailedMeasurement: after a measurement of the free space has failed, the node measures again.
func TestFailedMeasurement(t *testing.T) { virtual(t, testFailedMeasurement) }
func testFailedMeasurement(t *testing.T) {
	disk := newTightDisk(60 << 20)
	r := start(t, Config{Dir: t.TempDir(), FS: disk})
	disk.broken.Store(true)
	testenv.Eventually(t, "nothing is told", func() bool { return disk.failed.Load() > 0 })
	disk.broken.Store(false)
	disk.set(reserve - 1)
	testenv.Eventually(t, "a full disk is noticed", r.disk.Full)
	disk.set(2 * reserve)
	testenv.Eventually(t, "and room", func() bool { return !r.disk.Full() })
}

// TestStartOnAFullDisk: a start that would have no room for its checkpoints is refused, and the error says how much
// space it needs. With that much space it succeeds.
func TestStartOnAFullDisk(t *testing.T) { virtual(t, testStartOnAFullDisk) }
func testStartOnAFullDisk(t *testing.T) {
	disk := newTightDisk(60 << 20)
	c := Config{Dir: t.TempDir(), FS: disk}
	r := start(t, c)
	if _, err := r.CreateTopic(within(t, 60*time.Second), "orders", 1); err != nil {
		t.Fatal(err)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	size := int64(0)
	for _, shard := range []string{"1", "2"} {
		info, err := os.Stat(filepath.Join(c.Dir, "shards", shard, "checkpoint"))
		if err != nil {
			t.Fatal(err)
		}
		size += info.Size()
	}
	disk.set(startSpace + size - 1)
	_, err := Open(t.Context(), c)
	wantFault(t, err, fault.DiskFull, "disk_full")
	disk.set(startSpace + size)
	if err := start(t, c).stop(); err != nil {
		t.Fatal(err)
	}
}
