package cluster

import (
	"context"
	"slices"
	"testing"

	"leat/internal/testenv"
)

// TestWorkers: only nodes with the same program compute for each other, and none that has stopped.
func TestWorkers(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, func(c *Config) {
		if c.Program = "new"; c.NodeID == "c" {
			c.Program = "old"
		}
	})
	g.createTopic("orders", 1)
	for i := range g.nodes[1:] { // Serve has to precede Run
		g.stop(1 + i)
		g.configs[1+i].RaftListener = listenOn(t, g.configs[1+i].Members[1+i].RaftAddress)
		n, err := Open(t.Context(), g.configs[1+i])
		must(t, err)
		n.Workers.Serve(func(_ context.Context, task []byte) ([]byte, error) { return append(task, " done"...), nil })
		g.nodes[1+i] = serve(t, n)
	}
	w := g.nodes[0].Workers
	keepers := func(want ...string) func() bool {
		return func() bool { got, here := w.Keepers("orders", 0); return here && slices.Equal(got, want) }
	}
	testenv.Eventually(t, "b computes a task", func() bool {
		result, _ := w.Compute(t.Context(), "b", []byte("task"))
		return string(result) == "task done"
	})
	testenv.Eventually(t, "the nodes are reached", func() bool { return g.nodes[0].peers.unreachable() == "" })
	testenv.Eventually(t, "only b keeps the partition and can compute", keepers("b"))
	if result, err := w.Compute(t.Context(), "c", []byte("task")); err == nil {
		t.Errorf("another program answers %q", result)
	}
	g.stop(1)
	testenv.Eventually(t, "no node can compute", keepers())
}
