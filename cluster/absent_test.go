package cluster

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/internal/testenv"
	"leat/log/bus"
)

// snapshotCounter counts the snapshots that a replica restores.
type snapshotCounter struct {
	sm.IOnDiskStateMachine
	count *atomic.Int32
}

func (c snapshotCounter) RecoverFromSnapshot(from io.Reader, done <-chan struct{}) error {
	c.count.Add(1)
	return c.IOnDiskStateMachine.RecoverFromSnapshot(from, done)
}

// absence is a cluster in which one node has been stopped, and has since missed many compactions of the raft log.
type absence struct {
	*group
	down      int
	had       uint64 // the last raft index of the stopped node
	written   []string
	disks     []*smallDisk
	snapshots atomic.Int32
}

// startAbsence starts a cluster and creates an absence. If restart is true, the other nodes are restarted before the
// writes.
func startAbsence(t *testing.T, restart bool, change func(*Config)) *absence {
	t.Helper()
	a := &absence{}
	a.group = startGroup(t, 3, func(c *Config) {
		a.disks = append(a.disks, newSmallDisk(64<<30))
		c.FS, c.DataShards, c.CheckpointEvery = a.disks[len(a.disks)-1], 1, 20*time.Millisecond
		c.RaftLogBytes, c.CatchUpBytes = 256<<10, 1<<30
		c.intercept = func(_ uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
			return snapshotCounter{m, &a.snapshots}
		}
		change(c)
	})
	a.createTopic("orders", 1)
	a.write()
	a.down = a.follower(firstDataShard)
	a.wantValues(a.down, "orders", 0, a.written)
	a.stop(a.down)
	a.had = a.configs[a.down].stoppedIndex(t)
	for i := range a.nodes {
		if restart && i != a.down {
			a.stop(i)
			a.restart(i)
		}
	}
	for range 300 {
		a.write()
	}
	return a
}

func (a *absence) write() {
	a.written = append(a.written, fmt.Sprint(len(a.written), strings.Repeat("x", 20_000)))
	a.append("orders", 0, a.written[len(a.written)-1])
}

// eachRunning waits until a condition holds for the raft log of each running node. The condition gets first, the index
// of the log's first entry, and compacted, the log's last index at its latest compaction.
func (a *absence) eachRunning(what string, holds func(first, compacted uint64) bool) {
	a.t.Helper()
	for i, n := range a.nodes {
		if i == a.down {
			continue
		}
		testenv.Eventually(a.t, what, func() bool {
			snapshot, err := n.raftLog.DB().GetSnapshot(firstDataShard, n.ID())
			must(a.t, err)
			reader, err := n.host.GetLogReader(firstDataShard)
			must(a.t, err)
			first, _ := reader.GetRange()
			return holds(first, snapshot.Index)
		})
	}
}

func (a *absence) wantKept() {
	a.t.Helper()
	a.eachRunning("a compaction keeps the missed entries", func(first, compacted uint64) bool {
		return compacted > a.had+250 && first <= a.had+1
	})
}

func (a *absence) wantDropped() {
	a.t.Helper()
	a.eachRunning("the missed entries are removed", func(first, _ uint64) bool { return first > a.had+100 })
}

// restartAbsent starts the stopped node, waits until it has all records, and returns whether that took a snapshot.
func (a *absence) restartAbsent() (restored bool) {
	a.t.Helper()
	a.restart(a.down)
	a.wantValues(a.down, "orders", 0, a.written)
	return a.snapshots.Load() > 0
}

// TestReturningNodeNeedsNoSnapshot: the other nodes retain the raft entries that a stopped node misses, even if they
// have not heard from it since they started. They remove the entries once the node has caught up, without further
// writes.
func TestReturningNodeNeedsNoSnapshot(t *testing.T) { virtual(t, testReturningNodeNeedsNoSnapshot) }
func testReturningNodeNeedsNoSnapshot(t *testing.T) {
	testenv.Slow(t)
	for _, restart := range []bool{false, true} {
		a := startAbsence(t, restart, func(*Config) {})
		a.wantKept()
		if a.restartAbsent() {
			t.Errorf("the node has restored a snapshot; the others were restarted: %t", restart)
		}
		a.wantDropped()
	}
}

// TestReturningNodeWritesLargeAppendsOnce: a node that catches up uses payload files right from its start, not only
// after its first checkpoint.
func TestReturningNodeWritesLargeAppendsOnce(t *testing.T) {
	virtual(t, testReturningNodeWritesLargeAppendsOnce)
}
func testReturningNodeWritesLargeAppendsOnce(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.DataShards, c.CheckpointEvery = 1, time.Hour })
	g.createTopic("orders", 1)
	down := g.follower(firstDataShard)
	g.stop(down)
	value := strings.Repeat("x", 200_000)
	g.append("orders", 0, value)
	g.restart(down)
	g.wantValues(down, "orders", 0, []string{value})
	if files, err := filepath.Glob(filepath.Join(g.configs[down].Dir, "raft", "*.payload")); err != nil || len(files) != 1 {
		t.Errorf("the node has the payload files %q, want one: %v", files, err)
	}
}

// TestEntriesForAbsentNodeAreBounded: the entries retained for an absent node are dropped when any of their limits is
// reached. The node then catches up from a snapshot.
func TestEntriesForAbsentNodeAreBounded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	runVirtual(t, "more than the setting allows", func(t *testing.T) {
		a := startAbsence(t, false, func(c *Config) { c.CatchUpBytes = 1 << 20 })
		a.wantDropped()
		if !a.restartAbsent() {
			t.Error("the node has restored no snapshot")
		}
	})
	runVirtual(t, "the disk gets low", func(t *testing.T) {
		a := startAbsence(t, false, func(*Config) {})
		a.wantKept()
		for _, d := range a.disks {
			d.capacity.Store(60 << 20) // between one and two times the space that the node tries to keep free
		}
		a.wantDropped()
		if lack := a.anyNode().disk.Lack(); lack != 0 {
			t.Errorf("the node lacks %d bytes, so it would have deleted results", lack)
		}
	})
	runVirtual(t, "the records are deleted", func(t *testing.T) {
		a := startAbsence(t, false, func(*Config) {})
		a.wantKept()
		a.do(bus.MetaShard, func(n *running) error { return n.DeleteTopic(within(t, 10*time.Second), "orders") })
		a.wantDropped()
	})
}
