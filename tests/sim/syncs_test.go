package sim_test

import (
	"testing"
	"testing/synctest"

	"leat/log/crashfs"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads/records"
)

// TestIgnoredSyncsAreFound: the simulation fails if disks ignore syncs. The first acknowledgement shows that.
func TestIgnoredSyncsAreFound(t *testing.T) {
	ignore := sim.Fault{Name: "ignored-syncs", Outage: true, Inject: func(c *sim.Cluster) func() {
		for _, n := range c.Nodes() {
			n.Disk.IgnoreSyncs()
		}
		return func() {}
	}}
	s := sim.Scenario{Workloads: []sim.Workload{records.Workload()}, Faults: []sim.Fault{ignore}}
	sim.TestFails(t, `fault: ignored-syncs(?s:.*?)FAIL: .*(has synced only|would).*`, s.Run)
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
			n.AllowDamage() // an audit would notice the loss first
			n.Disk.Disk = earlier[i]
		}
		return restart
	}}
	s := sim.Scenario{Workloads: []sim.Workload{records.Workload()}, Faults: []sim.Fault{lose}}
	sim.TestFails(t, `powered off(?s:.*?)(FAIL|not so after).*records/\d.*`, s.Run)
}
