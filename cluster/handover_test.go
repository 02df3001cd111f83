package cluster

import (
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestHandOver: after HandOver, other nodes lead all shards, and the node redirects clients to them.
func TestHandOver(t *testing.T) { virtual(t, testHandOver) }
func testHandOver(t *testing.T) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	ending := g.nodes[0]
	ending.HandOver(within(t, time.Minute))
	wantFault(t, ending.Ready(), fault.Unavailable, "not_ready")
	for _, s := range ending.shards.All() {
		if lead := s.Leader().ID; lead == 0 || lead == ending.ID() {
			t.Errorf("shard %d is led by %d", s.ID, lead)
		}
	}
	_, err := ending.Append(within(t, testenv.Patience), bus.Append{Topic: "orders", Block: block("x")})
	wantFault(t, err, fault.NotLeader, "not_leader")
	g.append("orders", 0, "y")
}

// TestMissedEntriesAreSentOnce: the entries that a node has missed are sent to it about once, although writes continue
// and raft resends entries that are still in flight on the slow link. Meanwhile the node reports how far it is behind.
func TestMissedEntriesAreSentOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	runVirtual(t, "fast link", func(t *testing.T) { missedEntriesAreSentOnce(t, 60, 100_000_000) })
	runVirtual(t, "slow link", func(t *testing.T) { missedEntriesAreSentOnce(t, 12, 2_000_000) })
}

func missedEntriesAreSentOnce(t *testing.T, records int64, perSecond int) {
	g := startWithLeader(t)
	g.createTopic("orders", 1)
	const size = 500_000
	g.stop(2)
	value := string(make([]byte, size))
	for range records {
		g.append("orders", 0, value)
	}
	returning := hostOf(g.configs[2])
	returning.Capture()
	for _, c := range g.configs[:2] {
		g.net.SetLink(hostOf(c).IP(), returning.IP(), simnet.Link{BytesPerSecond: perSecond})
	}
	g.open(2)
	told := false
	testenv.Eventually(t, "the node has caught up", func() bool {
		g.append("orders", 0, "x")
		f := fault.As(g.nodes[2].Ready())
		told = told || f != nil && f.Detail["entries_behind"] != nil
		return f == nil
	})
	if !told {
		t.Error("it does not tell how far it is behind")
	}
	var got int64
	for _, stream := range returning.Captured() {
		got += int64(len(stream.Bytes))
	}
	if got < records*size || got > records*size*3/2 {
		t.Errorf("%d bytes came for a backlog of %d", got, records*size)
	}
}
