package cluster

import (
	"math"
	"testing"
	"time"

	"leat/cluster/batch"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log/bus"
)

// The limits that a follower has with smallMemory.
const (
	unappliedLimit = 8 << 20
	applyWaitLimit = 100 * time.Millisecond
)

// TestUnappliedEntriesAreLimited: a follower that cannot apply entries stops receiving them, and catches up later.
func TestUnappliedEntriesAreLimited(t *testing.T) { virtual(t, testUnappliedEntriesAreLimited) }
func testUnappliedEntriesAreLimited(t *testing.T) {
	testenv.Slow(t)
	slow := newSmallDisk(8 << 30)
	slow.noLinks = true
	g := startGroup(t, 3, func(c *Config) {
		c.DataShards, c.Members[2].Priority = 1, 0
		if c.NodeID == "c" {
			c.FS, c.Memory = slow, memory.NewBudget(smallMemory)
		}
	})
	g.createTopic("orders", 1)
	testenv.Eventually(t, "other nodes lead", func() bool { // writeLarge writes through the leader of the metadata
		return g.leader(firstDataShard) != 2 && g.leader(bus.MetaShard) != 2
	})
	resume := slow.applying.shut()
	defer resume()
	const writes = 6 * unappliedLimit / (256 << 10)
	for range writes {
		g.writeLarge(0)
	}
	follower := g.nodes[2]
	s := follower.shards.FindLocal(firstDataShard)
	testenv.Eventually(t, "the follower is full", func() bool { return !follower.buffers.AcceptsEntries(t.Context(), s) })
	if began := time.Now(); follower.buffers.AcceptsEntries(t.Context(), s) || time.Since(began) > 0 {
		t.Error("a stalled replica accepts entries, or delays its connection again")
	}
	if bytes := follower.raftLog.DB().BytesAfter(s.ID, s.ReplicaID, s.Store.Memory().Applied); bytes > 3*unappliedLimit {
		t.Errorf("%d MiB wait to be applied", bytes>>20)
	}
	resume()
	testenv.Eventually(t, "the follower has caught up", func() bool { return s.Store.Applied() >= writes })
}

// TestFailedDrainIsPostponed: a follower that has missed entries does not wait for them to be applied at every message.
func TestFailedDrainIsPostponed(t *testing.T) { virtual(t, testFailedDrainIsPostponed) }
func testFailedDrainIsPostponed(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), Memory: memory.NewBudget(smallMemory)})
	s := r.shards.FindLocal(firstDataShard)
	began := time.Now()
	for range 250 {
		r.buffers.Drain(t.Context(), s, math.MaxUint64, batch.MinDrainBytes/100)
	}
	if waited := time.Since(began); waited != 2*applyWaitLimit {
		t.Errorf("the messages have waited %v, want %v", waited, 2*applyWaitLimit)
	}
}
