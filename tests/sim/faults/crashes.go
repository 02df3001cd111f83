package faults

import (
	"slices"
	"time"

	"leat/tests/sim"
)

// Crashes returns the faults that end nodes.
func Crashes() []sim.Fault {
	stop := func(nodes ...*sim.Node) { nodes[0].Stop() }
	return []sim.Fault{
		{Name: "restart", Inject: endOne(stop)},
		{Name: "kill", Inject: endOne(sim.Kill)},
		{Name: "power", Inject: endOne(sim.CutPower)},
		{Name: "remount", Inject: endOne(sim.Remount)},
		{Name: "kill-majority", Inject: killMajority, Outage: true},
		{Name: "kill-all", Inject: endAll(sim.Kill), Outage: true},
		{Name: "power-all", Inject: endAll(sim.CutPower), Outage: true},
		{Name: "remount-all", Inject: endAll(sim.Remount), Outage: true},
		{Name: "crash-in-recovery", Inject: crashInRecovery},
		{Name: "power-minority", Inject: powerMinority},
		{Name: "majority-returns", Inject: majorityReturns},
	}
}

func endOne(end func(...*sim.Node)) func(*sim.Cluster) func() {
	return func(c *sim.Cluster) func() {
		n := c.Shuffled()[0]
		end(n)
		return n.Start
	}
}

// killMajority leaves one node running, whose shards lose their leaders in the middle of its work.
func killMajority(c *sim.Cluster) func() {
	victims := c.Shuffled()[1:]
	sim.Kill(victims...)
	return func() { startStopped(c) }
}

func startStopped(c *sim.Cluster) {
	for _, n := range c.Nodes() {
		if !n.Running() {
			n.Start()
		}
	}
}

// leaveOneSilent boots the machines of all stopped nodes but one, so that they refuse connections. A client waits for
// its whole timeout at each silent machine, and sim.ProgressLimit allows for one.
func leaveOneSilent(c *sim.Cluster) {
	for _, n := range slices.DeleteFunc(c.Shuffled(), (*sim.Node).Running)[1:] {
		c.Net.Boot(n.IP).Kill()
	}
}

// tolerated returns how many nodes may be down, whichever they are, while each shard keeps a majority.
func tolerated(c *sim.Cluster) int {
	fewest := len(c.Nodes())
	for _, s := range c.AwaitSettled().Shards {
		fewest = min(fewest, len(s.Replicas))
	}
	return (fewest - 1) / 2
}

// powerMinority cuts the power of as many nodes as the cluster tolerates.
func powerMinority(c *sim.Cluster) func() {
	sim.CutPower(c.Shuffled()[:tolerated(c)]...)
	leaveOneSilent(c)
	return func() { startStopped(c) }
}

// majorityReturns ends all nodes, and starts only as many as the shards need.
func majorityReturns(c *sim.Cluster) func() {
	returning := c.Shuffled()[tolerated(c):]
	crashRandomly(c, c.Shuffled()...)
	for _, n := range returning {
		n.Start()
		c.Sleep(0, time.Second)
	}
	leaveOneSilent(c)
	return func() { startStopped(c) }
}

func endAll(end func(...*sim.Node)) func(*sim.Cluster) func() {
	return func(c *sim.Cluster) func() {
		end(c.Shuffled()...)
		return func() {
			for _, n := range c.Shuffled() {
				n.Start()
				c.Sleep(0, time.Second)
			}
		}
	}
}

// crashInRecovery cuts the power of a node that is starting after a kill, and so has read unsynced writes.
func crashInRecovery(c *sim.Cluster) func() {
	n := c.Shuffled()[0]
	sim.Kill(n)
	n.Start()
	c.Sleep(0, time.Millisecond<<c.Rand.IntN(10))
	sim.CutPower(n)
	return n.Start
}
