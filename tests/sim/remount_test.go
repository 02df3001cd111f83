package sim_test

import (
	"fmt"
	"slices"
	"testing"

	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads/counter"
	"leat/tests/sim/workloads/records"
)

// TestRemountedVolumes: nothing acknowledged is lost if volumes lose unsynced writes while their machines keep running.
func TestRemountedVolumes(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		s := sim.Scenario{
			Nodes: nodes, Workloads: []sim.Workload{counter.Workload(), records.Workload()},
			Faults: slices.Repeat(faults.Named("remount-all"), 8),
		}
		t.Run(fmt.Sprint(nodes), func(t *testing.T) { sim.Test(t, s.Run) })
	}
}
