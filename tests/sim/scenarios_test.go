package sim_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads"
)

// The size of a run of TestRandom.
const (
	workloadsPerRun = 3
	faultsPerRun    = 10
)

// TestRandom runs random workloads under random faults, LEAT_SIM_RUNS times. LEAT_SIM_WORKLOADS and LEAT_SIM_FAULTS are
// comma-separated names to choose from.
func TestRandom(t *testing.T) {
	runs, _ := strconv.Atoi(os.Getenv("LEAT_SIM_RUNS"))
	loads := selected(t, "LEAT_SIM_WORKLOADS", workloads.All(), func(w sim.Workload) string { return w.Name })
	kinds := selected(t, "LEAT_SIM_FAULTS", faults.All(), func(f sim.Fault) string { return f.Name })
	for run := range max(runs, 1) {
		t.Run(strconv.Itoa(run), func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				r := rand.New(rand.NewPCG(seed, 3))
				var s sim.Scenario
				for _, i := range r.Perm(len(loads))[:min(workloadsPerRun, len(loads))] {
					s.Workloads = append(s.Workloads, loads[i])
				}
				for range faultsPerRun {
					s.Faults = append(s.Faults, kinds[r.IntN(len(kinds))])
				}
				s.Run(t, seed)
			})
		})
	}
}

// selected returns the elements whose names an environment variable lists, or all if it is empty.
func selected[T any](t *testing.T, variable string, all []T, nameOf func(T) string) (some []T) {
	t.Helper()
	if os.Getenv(variable) == "" {
		return all
	}
	var names []string
	for _, element := range all {
		names = append(names, nameOf(element))
	}
	for name := range strings.SplitSeq(os.Getenv(variable), ",") {
		i := slices.Index(names, strings.TrimSpace(name))
		if i < 0 {
			t.Fatalf("%s has %q, which is none of %s", variable, name, strings.Join(names, ", "))
		}
		some = append(some, all[i])
	}
	return some
}
