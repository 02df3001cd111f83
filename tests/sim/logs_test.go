package sim_test

import (
	"testing"

	"leat/internal/fault"
	"leat/tests/sim"
)

func TestRecoveredPanics(t *testing.T) {
	t.Run("live node", func(t *testing.T) {
		sim.TestFails(t, `at=n1 .*cause=bug(?s:.*)FAIL: recovered from a panic`, func(t *testing.T, seed uint64) {
			fault.LogPanic(sim.Start(t, seed, 1).Nodes()[0].Logger(), "a test", "bug")
		})
	})
	t.Run("default logger", func(t *testing.T) {
		sim.TestFails(t, "FAIL: recovered from a panic", func(*testing.T, uint64) { fault.LogPanic(nil, "a test", "bug") })
	})
	t.Run("killed node", func(t *testing.T) {
		sim.Test(t, func(t *testing.T, seed uint64) {
			n := sim.Start(t, seed, 1).Nodes()[0]
			logger := n.Logger()
			sim.Kill(n)
			fault.LogPanic(logger, "a test", "bug")
		})
	})
}
