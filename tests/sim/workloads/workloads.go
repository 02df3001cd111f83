// Package workloads lists the workloads of the simulation.
package workloads

import (
	"leat/tests/sim"
	"leat/tests/sim/workloads/counter"
)

// All returns all workloads.
func All() []sim.Workload {
	return []sim.Workload{
		counter.Workload(),
	}
}
