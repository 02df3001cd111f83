package cluster

import (
	"testing"

	"leat/cluster/reads"
	"leat/internal/memory"
	"leat/internal/testenv"
)

func TestRemoteReadsReleaseMemory(t *testing.T) { virtual(t, testRemoteReadsReleaseMemory) }
func testRemoteReadsReleaseMemory(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.DataShards, c.Memory = 1, memory.NewBudget(1<<30) })
	g.createTopic("orders", 1)
	g.append("orders", 0, "record")
	testenv.Succeeds(t, "a follower reads at the leader", func() error {
		follower := g.nodes[(g.leader(firstDataShard)+1)%3]
		contents := follower.shards.Get(firstDataShard).Reader
		contents.SetLacking(true)
		defer contents.SetLacking(false)
		_, err := follower.Topics.readRemote("orders", 0, reads.Records{MaxBytes: 1 << 20, Isolation: reads.ReadCommitted})
		return err
	})
	for _, c := range g.configs {
		testenv.Eventually(t, "the pool is empty", func() bool { return c.Memory.Pool(memory.Responses).Used() == 0 })
	}
}
