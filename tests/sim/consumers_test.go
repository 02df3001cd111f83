package sim_test

import (
	"testing"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads/queue"
	"leat/tests/sim/workloads/shared"
)

func TestWorkQueue(t *testing.T) { underLeaderChanges(t, queue.Workload()) }

func TestSharedGroup(t *testing.T) { underLeaderChanges(t, shared.Workload()) }

func underLeaderChanges(t *testing.T, w sim.Workload) {
	t.Helper()
	testenv.Slow(t)
	sim.Test(t, sim.Scenario{Workloads: []sim.Workload{w}, Faults: faults.Named("kill", "freeze", "transfer")}.Run)
}
