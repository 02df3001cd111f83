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

// pad is the log of a node.
type pad struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (p *pad) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.Write(b)
}

func (p *pad) has(text string) bool { return p.count(text) > 0 }

// count is how often something was logged.
func (p *pad) count(text string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Count(p.text.String(), text)
}

// of has a node log to p.
func (p *pad) of(node string) func(*Config) {
	return func(c *Config) {
		if c.NodeID == node {
			c.Logger = slog.New(slog.NewTextHandler(p, nil))
		}
	}
}

// TestWatchLeaders: a node that has lost the majority logs which shards have no leader and which nodes are missing,
// and its readiness says so too. Once the nodes are back it logs the new leaders.
func TestWatchLeaders(t *testing.T) { virtual(t, testWatchLeaders) }
func testWatchLeaders(t *testing.T) {
	var log pad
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

// TestEndedLeader: a leader whose process has ended is replaced without waiting for an election timeout.
func TestEndedLeader(t *testing.T) { virtual(t, testEndedLeader) }
func testEndedLeader(t *testing.T) {
	_, election := shards.RaftTicks(false)
	timeout := time.Duration(election) * shards.TickMs * time.Millisecond // the shortest
	g := startLed(t)
	began := time.Now()
	g.disconnect(0, (*simnet.Host).Kill)
	testenv.Eventually(t, "another node leads", func() bool {
		return g.nodes[1].Leaders.Leads(firstDataShard) || g.nodes[2].Leaders.Leads(firstDataShard)
	})
	if took := time.Since(began); took >= timeout/2 {
		t.Errorf("the election has taken %v, more than half an election timeout", took)
	}
}

// TestNeverReached: a node with wrong addresses of the others logs that, and its readiness says so too.
func TestNeverReached(t *testing.T) { virtual(t, testNeverReached) }
func testNeverReached(t *testing.T) {
	var log pad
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
