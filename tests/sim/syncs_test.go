package sim_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"leat/log/crashfs"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads/records"
)

// TestIgnoredSyncsAreFound: the simulation fails if disks ignore syncs. Usually a node notices that when it starts.
func TestIgnoredSyncsAreFound(t *testing.T) {
	ignore := sim.Fault{Name: "ignored-syncs", Outage: true, Inject: func(c *sim.Cluster) func() {
		for _, n := range c.Nodes() {
			n.Disk.IgnoreSyncs()
		}
		c.AwaitProgress(sim.ProgressLimit)
		return faults.Named("power-all")[0].Inject(c)
	}}
	// One power cut may happen to lose nothing.
	s := sim.Scenario{Workloads: []sim.Workload{records.Workload()}, Faults: slices.Repeat([]sim.Fault{ignore}, 20)}
	sim.TestFails(t, `powered off(?s:.*?)(FAIL: |panic: |not so after).*`, s.Run)
}

// TestLostWritesAreFound: all disks lose what was synced after one instant. No node can notice that, so the workload's
// check has to.
func TestLostWritesAreFound(t *testing.T) {
	lose := sim.Fault{Name: "lost-writes", Outage: true, Inject: func(c *sim.Cluster) func() {
		synctest.Wait()
		var earlier []*crashfs.Disk
		for _, n := range c.Nodes() {
			earlier = append(earlier, n.Disk.Crash())
		}
		c.AwaitProgress(sim.ProgressLimit)
		restart := faults.Named("power-all")[0].Inject(c)
		for i, n := range c.Nodes() {
			n.Disk.Disk = earlier[i]
		}
		return restart
	}}
	s := sim.Scenario{Workloads: []sim.Workload{records.Workload()}, Faults: []sim.Fault{lose}}
	sim.TestFails(t, `powered off(?s:.*?)(FAIL|not so after).*records/\d.*`, s.Run)
}
