package cluster

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/cluster/shards"
	"leat/internal/simnet"
	"leat/internal/testenv"
)

// logBuffer collects the log output of a node.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (p *logBuffer) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.Write(b)
}

func (p *logBuffer) has(text string) bool { return p.count(text) > 0 }

// count returns how often text was logged.
func (p *logBuffer) count(text string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Count(p.text.String(), text)
}

// of returns a configuration change that makes the named node log to p.
func (p *logBuffer) of(node string) func(*Config) {
	return func(c *Config) {
		if c.NodeID == node {
			c.Logger = slog.New(slog.NewTextHandler(p, nil))
		}
	}
}

// TestLeaderChangesAreLogged: a node that has lost the majority logs which shards have no leader and which nodes are
// missing, and its readiness says so too. Once the nodes are back it logs the new leaders.
func TestLeaderChangesAreLogged(t *testing.T) { virtual(t, testLeaderChangesAreLogged) }
func testLeaderChangesAreLogged(t *testing.T) {
	var log logBuffer
	g := startGroup(t, 3, log.of("a"))
	testenv.Eventually(t, "the first leaders are in the log", func() bool { return log.has(`"a shard has a leader" shard=1 node=`) })
	g.stop(1)
	g.stop(2)
	testenv.Eventually(t, "the log tells of the shard", func() bool {
		return log.has(`"this node cannot serve a shard; not reached: b, c" shard=1 reason=no_leader`)
	})
	err := g.nodes[0].Ready()
	if err == nil || !strings.Contains(err.Error(), "shard 1 has no leader; not reached: b, c") {
		t.Error(err)
	}
	log.mu.Lock()
	log.text.Reset()
	log.mu.Unlock()
	g.restart(1)
	testenv.Eventually(t, "the log tells of the leader", func() bool { return log.has(`"a shard has a leader" shard=1 node=`) })
}

// TestUsualLeaderIsKnownEverywhere: all nodes name the same usual leader, also after an operator has moved the shard.
func TestUsualLeaderIsKnownEverywhere(t *testing.T) { virtual(t, testUsualLeaderIsKnownEverywhere) }
func testUsualLeaderIsKnownEverywhere(t *testing.T) {
	g := startGroup(t, 3)
	for _, n := range g.nodes {
		if got := n.Leaders.UsualLeaderName(firstDataShard); got != "b" {
			t.Errorf("for node %s, the usual leader is %q, want b", n.config.NodeID, got)
		}
	}
	g.do(firstDataShard, func(n *running) error {
		return n.Transfer(within(t, testenv.Patience), firstDataShard, g.nodes[2].ID())
	})
	for _, n := range g.nodes {
		testenv.Eventually(t, "node "+n.config.NodeID+" knows the operator's choice", func() bool {
			return n.Leaders.UsualLeaderName(firstDataShard) == "c"
		})
	}
}

// TestFailoverAfterLeaderExits: a leader whose process has exited is replaced without waiting for an election timeout.
func TestFailoverAfterLeaderExits(t *testing.T) { virtual(t, testFailoverAfterLeaderExits) }
func testFailoverAfterLeaderExits(t *testing.T) {
	_, election := shards.RaftTicks(false)
	timeout := time.Duration(election) * shards.TickMs * time.Millisecond // its lower bound
	g := startWithLeader(t)
	began := time.Now()
	g.disconnect(0, (*simnet.Host).Kill)
	testenv.Eventually(t, "another node leads", func() bool {
		return g.nodes[1].Leaders.Leads(firstDataShard) || g.nodes[2].Leaders.Leads(firstDataShard)
	})
	if took := time.Since(began); took >= timeout/2 {
		t.Errorf("the election has taken %v, more than half an election timeout", took)
	}
}

// TestUnreachablePeersAreReported: a node that has never reached the other nodes logs their addresses, and names them
// in its readiness error.
func TestUnreachablePeersAreReported(t *testing.T) { virtual(t, testUnreachablePeersAreReported) }
func testUnreachablePeersAreReported(t *testing.T) {
	var log logBuffer
	g := newGroup(t, 3, log.of("a"))
	g.open(0)
	for _, c := range g.configs[1:] {
		testenv.Eventually(t, "the log names "+c.NodeID, func() bool {
			return log.has(`"a node has not been reached since the start" node=` + c.NodeID + " address=" + raftAddress(c))
		})
	}
	if err := g.nodes[0].Ready(); err == nil || !strings.HasSuffix(err.Error(), "; not reached: b, c") {
		t.Error(err)
	}
}
