package cluster

import (
	"testing"
	"time"

	"leat/cluster/membership"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestBlockedReconfigurationIsLoggedOnce: a membership change that has to wait is logged once per shard, not ten times
// a second. Here it waits for a node that is needed for a majority.
func TestBlockedReconfigurationIsLoggedOnce(t *testing.T) {
	virtual(t, testBlockedReconfigurationIsLoggedOnce)
}
func testBlockedReconfigurationIsLoggedOnce(t *testing.T) {
	var log logBuffer
	g := startWithLeader(t, log.of("a"))
	g.stop(1)
	leader := g.nodes[0]
	testenv.Eventually(t, "it is noticed", func() bool { return leader.peers.Status(2) == nil })
	g.do(bus.MetaShard, func(n *running) error {
		m, version, err := n.peers.StoredList()
		if err != nil {
			return err
		}
		m.Node("c").State = membership.Leaving
		return memberStore{n.Admin}.Write(within(t, 10*time.Second), &m, version)
	})
	const waits = "cannot change the replicas yet"
	testenv.Eventually(t, "the change waits", func() bool { return log.count(waits) > 0 })
	g.restart(1)
	wantFault(t, g.awaitShutdown(2), fault.Conflict, "member_removed")
	if n := log.count(waits); n > 3*len(leader.shards.All()) {
		t.Errorf("%d lines", n)
	}
}
