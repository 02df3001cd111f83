package faults

import (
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
		{Name: "kill-majority", Inject: killMajority, Outage: true},
		{Name: "kill-all", Inject: endAll(sim.Kill), Outage: true},
		{Name: "power-all", Inject: endAll(sim.CutPower), Outage: true},
		{Name: "crash-in-recovery", Inject: crashInRecovery},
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
	return func() {
		for _, n := range victims {
			n.Start()
		}
	}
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
