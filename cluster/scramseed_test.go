package cluster

import (
	"testing"

	"leat/internal/testenv"
)

func TestScramSeed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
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
	restored := start(t, Config{Dir: t.TempDir(), Restore: g.up().backUp(t)})
	if got := seedOf(restored.Forwarding().Admin); got != want {
		t.Errorf("a restored node has the seed %q, want %q", got, want)
	}
}
