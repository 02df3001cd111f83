package cluster

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestHandOver: a node that has handed over leads nothing, other nodes lead its shards, and it sends clients there.
func TestHandOver(t *testing.T) {
	t.Parallel()
	g := startLed(t)
	g.createTopic("orders", 1)
	ending := g.nodes[0]
	ending.HandOver(within(t, time.Minute))
	kind(t, ending.Ready(), fault.Unavailable, "not_ready")
	for _, s := range ending.shards.all() {
		if lead := s.leader.Load().id; lead == 0 || lead == ending.ID() {
			t.Errorf("shard %d is led by %d", s.id, lead)
		}
	}
	_, err := ending.Append(within(t, testenv.Patience), bus.Append{Topic: "orders", Block: block("x")})
	kind(t, err, fault.NotLeader, "not_leader")
	g.append("orders", 0, "y")
}

// meter is a listener that counts what comes in on its connections.
type meter struct {
	net.Listener
	perSecond int // the bytes that one connection carries in a second; 0 is no limit
	bytes     atomic.Int64
}

type counted struct {
	net.Conn
	meter *meter
}

// Accept waits for a connection.
func (m *meter) Accept() (net.Conn, error) {
	c, err := m.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return counted{c, m}, nil
}

// Read reads and counts. On a slow link it takes as long as the bytes need to cross.
func (c counted) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.meter.bytes.Add(int64(n))
	if c.meter.perSecond > 0 {
		time.Sleep(time.Duration(n) * time.Second / time.Duration(c.meter.perSecond))
	}
	return n, err
}

// TestBacklogCrossesOnce: what a node has missed is sent to it about once, while others write
// on, and it tells meanwhile how much it lacks. On the slow link, raft repeats entries that are still in flight.
func TestBacklogCrossesOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	t.Run("fast link", func(t *testing.T) { backlogCrossesOnce(t, 60, 0) })
	t.Run("slow link", func(t *testing.T) { backlogCrossesOnce(t, 12, 2_000_000) })
}

func backlogCrossesOnce(t *testing.T, records int64, perSecond int) {
	t.Parallel()
	g := startLed(t)
	g.createTopic("orders", 1)
	const size = 500_000
	g.stop(2)
	value := string(make([]byte, size))
	for range records {
		g.append("orders", 0, value)
	}
	m := &meter{Listener: listenOn(t, g.configs[2].Members[2].RaftAddress), perSecond: perSecond}
	g.configs[2].RaftListener = m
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
	if got := m.bytes.Load(); got < records*size || got > records*size*3/2 {
		t.Errorf("%d bytes came for a backlog of %d", got, records*size)
	}
}
