package cluster

import (
	"sync"
	"testing"

	"leat/internal/memory"
	"leat/internal/testenv"
)

// TestUnappliedEntriesAreLimited: a follower that cannot apply entries stops receiving them, and catches up later.
func TestUnappliedEntriesAreLimited(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	slow := newSmallDisk(8 << 30)
	slow.noLinks = true
	g := startGroup(t, 3, func(c *Config) {
		c.DataShards, c.Members[2].Priority = 1, 0
		if c.NodeID == "c" {
			c.FS, c.Memory = slow, memory.NewBudget(smallMemory)
		}
	})
	g.createTopic("orders", 1)
	testenv.Eventually(t, "another node leads", func() bool { return g.leader(firstDataShard) != 2 })
	slow.applying.Lock()
	resume := sync.OnceFunc(slow.applying.Unlock)
	defer resume()
	const writes = 6 * minUnappliedBytes / (256 << 10)
	for range writes {
		g.writeLarge(0)
	}
	follower := g.nodes[2]
	s := follower.shards.findHere(firstDataShard)
	testenv.Eventually(t, "the follower is full", func() bool { return !follower.buffers.acceptsEntries(s.id) })
	if bytes := follower.raftLog.DB().BytesAfter(s.id, s.replica, s.store.Memory().Applied); bytes > 3*minUnappliedBytes {
		t.Errorf("%d MiB wait to be applied", bytes>>20)
	}
	resume()
	testenv.Eventually(t, "the follower has caught up", func() bool { return s.store.Applied() >= writes })
}
