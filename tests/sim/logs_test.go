package sim

import (
	"testing"

	"leat/internal/fault"
)

func TestRecoveredPanics(t *testing.T) {
	t.Run("live node", func(t *testing.T) {
		TestFails(t, `at=n1 .*cause=bug(?s:.*)FAIL: recovered from a panic`, func(t *testing.T, seed uint64) {
			fault.LogPanic(Start(t, seed, 1).Nodes()[0].process.logger, "a test", "bug")
		})
	})
	t.Run("default logger", func(t *testing.T) {
		TestFails(t, "FAIL: recovered from a panic", func(*testing.T, uint64) { fault.LogPanic(nil, "a test", "bug") })
	})
	t.Run("killed node", func(t *testing.T) {
		Test(t, func(t *testing.T, seed uint64) {
			n := Start(t, seed, 1).Nodes()[0]
			logger := n.process.logger
			Kill(n)
			fault.LogPanic(logger, "a test", "bug")
		})
	})
}
