package cluster

import (
	"testing"
	"time"

	"leat/internal/testenv"
)

func TestScramSeed(t *testing.T) { virtual(t, testScramSeed) }
func testScramSeed(t *testing.T) {
	seedOf := func(a *Admin) (seed string) {
		testenv.Eventually(t, "the node has a seed", func() bool {
			seed = a.ScramSeed(t.Context())
			return seed != ""
		})
		return seed
	}
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	want := seedOf(g.nodes[0].Forwarding().Admin)
	g.stop(0)
	g.restart(0)
	for i, n := range g.nodes {
		if got := seedOf(n.Forwarding().Admin); got != want {
			t.Errorf("node %d has the seed %q, want %q", i, got, want)
		}
	}
	restored := start(t, Config{Dir: t.TempDir(), Restore: g.anyNode().backUp(t)})
	if got := seedOf(restored.Forwarding().Admin); got != want {
		t.Errorf("a restored node has the seed %q, want %q", got, want)
	}
}

func TestLoginsDoNotWaitForALeader(t *testing.T) { virtual(t, testLoginsDoNotWaitForALeader) }
func testLoginsDoNotWaitForALeader(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	n := g.nodes[0]
	g.stop(1)
	g.stop(2)
	testenv.Eventually(t, "there is no leader", func() bool { return n.shards.Meta().Leader().ID == 0 })
	if began := time.Now(); n.Forwarding().Admin.ScramSeed(t.Context()) != "" || time.Since(began) > 0 {
		t.Error("a login has waited for a seed")
	}
}
