package cluster

import (
	"testing"
	"time"

	"leat/cluster/membership"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestDelayIsLoggedOnce: a change that has to wait, here for a node without which no majority would answer, is logged
// once for each shard, and not ten times a second.
func TestDelayIsLoggedOnce(t *testing.T) { virtual(t, testDelayIsLoggedOnce) }
func testDelayIsLoggedOnce(t *testing.T) {
	var log pad
	g := startLed(t, log.of("a"))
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
	kind(t, g.ended(2), fault.Conflict, "member_removed")
	if n := log.count(waits); n > 3*len(leader.shards.All()) {
		t.Errorf("%d lines", n)
	}
}
