package sim_test

import (
	"testing"

	"leat/tests/sim"
	"leat/tests/sim/workloads/counter"
)

// TestCrashesDuringFirstStart: a cluster forms although each founder crashes at any point of its first starts, and then
// loses nothing in a power cut.
func TestCrashesDuringFirstStart(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.New(t, seed, 3)
		c.CrashWithin = 150 // about as many as a first start has
		crashes := []func(...*sim.Node){sim.Kill, sim.CutPower}
		for _, n := range c.Shuffled() {
			for range 1 + c.Rand.IntN(3) {
				n.Start()
				crashes[c.Rand.IntN(len(crashes))](n)
			}
			n.Start()
		}
		c.AwaitReady()
		check := counter.Workload().Start(c)
		c.AwaitProgress(sim.ProgressLimit)
		sim.CutPower(c.Shuffled()...)
		for _, n := range c.Nodes() {
			n.Start()
		}
		c.AwaitProgress(sim.ProgressLimit)
		c.AwaitReady()
		c.StopClients()
		check()
	})
}
