package faults

import (
	"sync"
	"sync/atomic"
	"time"

	"leat/internal/simnet"
	"leat/log/bus"
	"leat/tests/sim"
)

const (
	transfersPerFault = 4
	// latencySpike delays polls and heartbeats noticeably, but starts no election.
	latencySpike = 350 * time.Millisecond
)

// Transfers returns the planned changes of leaders.
func Transfers() []sim.Fault {
	return []sim.Fault{
		{Name: "transfer", Inject: transferLeaders(0)},
		{Name: "transfer-delayed", Inject: transferLeaders(latencySpike)},
	}
}

// transferLeaders moves the leadership of a data shard several times, and then that of the metadata. Shortly before
// each move, the link from the leader to a third replica gets a delay. No write may fail, or have an unknown outcome.
func transferLeaders(delay time.Duration) func(*sim.Cluster) func() {
	return func(c *sim.Cluster) func() {
		p := newProbe(c)
		stop := writeThroughAllNodes(c, p)
		for range transfersPerFault {
			leader, followers := c.Replicas(p.shard)
			c.Net.SetLink(leader.IP, followers[1].IP, simnet.Link{Delay: delay})
			c.Sleep(300*time.Millisecond, 700*time.Millisecond)
			c.Transfer(p.shard, followers[0])
			c.Net.Heal()
			time.Sleep(delay)
		}
		_, followers := c.Replicas(bus.MetaShard)
		c.Transfer(bus.MetaShard, followers[0])
		stop()
		return p.delete
	}
}

// writeThroughAllNodes has each node forward writes without idempotency keys. The simulation fails if one of them does.
func writeThroughAllNodes(c *sim.Cluster, p *probe) (stop func()) {
	var writers sync.WaitGroup
	var stopped atomic.Bool
	for _, n := range c.Nodes() {
		client := c.NewClient("transfer/writer")
		client.Header.Set("Leat-Forward", "1")
		writers.Go(func() {
			defer client.HTTP.CloseIdleConnections()
			for !stopped.Load() {
				if r := client.CallAt(n, "POST", p.producePath(p.partition), "x"); r.Failure() != nil {
					c.Fatalf("a write at %s has failed during a planned transfer: %s", n, r)
				}
				time.Sleep(time.Duration(client.Rand.Int64N(int64(100 * time.Millisecond))))
			}
		})
	}
	return func() {
		stopped.Store(true)
		writers.Wait()
	}
}
