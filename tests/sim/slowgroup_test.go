package sim_test

import (
	"slices"
	"testing"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads/shared"
)

// TestSharedGroupOverSlowLinks has polls that take longer than the timeout of a member, because their node lacks a
// replica and reads from a distant one.
func TestSharedGroupOverSlowLinks(t *testing.T) {
	testenv.Slow(t)
	delay := faults.Named("delay")[0]
	delay.Lasting = true
	sim.Test(t, sim.Scenario{
		Nodes: 5, Balanced: true, Workloads: []sim.Workload{shared.Workload()}, Faults: slices.Repeat([]sim.Fault{delay}, 20),
	}.Run)
}
