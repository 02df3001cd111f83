package cluster

import (
	"sync"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestLaggingReplicaIsNotReady: a node is not ready while one of its replicas lags behind the leader, even after its
// startup is complete.
func TestLaggingReplicaIsNotReady(t *testing.T) {
	for name, sinceStart := range map[string]bool{"since the start": true, "later": false} {
		t.Run(name, func(t *testing.T) { virtual(t, func(t *testing.T) { testLaggingReplicaIsNotReady(t, sinceStart) }) })
	}
}

func testLaggingReplicaIsNotReady(t *testing.T, sinceStart bool) {
	const margin = 5 // entries that the replica still applies
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	g.createTopic("orders", 1)
	behind, leader := g.follower(2), g.nodes[g.leader(2)]
	leader.shards.FindLocal(2).Pin()
	g.stop(behind)
	last, released := leader.shards.Store(2).Applied()+margin, make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	g.configs[behind].intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		if shard == bus.MetaShard {
			return m
		}
		return held{m, last, released}
	}
	write := func() {
		for range margin + 1 {
			g.append("orders", 0, "x")
		}
	}
	if sinceStart {
		write()
	}
	g.open(behind)
	n := g.nodes[behind]
	if sinceStart {
		n.life.ready.Store(true) // as after a start during which the shard had no majority
		time.Sleep(2 * time.Second)
	} else {
		testenv.Succeeds(t, "the node is ready", n.Ready)
		write()
		time.Sleep(shards.BehindAfter - time.Second)
		must(t, n.Ready())
		time.Sleep(3 * time.Second)
	}
	changed := n.Admin.ServingChanged()
	if f := fault.As(n.Ready()); f == nil || f.Detail["reason"] != "catching_up" || f.Detail["entries_behind"] == nil {
		t.Fatalf("Ready returns %+v", f)
	}
	testenv.Eventually(t, "the leader knows", func() bool {
		unserved := leader.unservedBy(leader.peers.Members().Others[n.Admin.ID()])
		return len(unserved) == 1 && unserved[2] == bus.CatchingUp
	})
	release()
	select {
	case <-changed:
		must(t, n.Ready())
	case <-time.After(shards.DownAfter):
		t.Fatal("the end of the outage was not announced")
	}
}
