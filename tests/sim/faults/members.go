package faults

import (
	"time"

	"leat/tests/sim"
)

// Members returns the changes of members. A cluster that begins with an odd number of nodes never has fewer, and at
// most one more. The first additional node also gets a new shard, to which partitions, keys and queries move.
func Members() []sim.Fault {
	return []sim.Fault{
		{Name: "add-member", Inject: addMember},
		{Name: "remove-member", Inject: removeMember},
		{Name: "replace-member", Inject: replaceMember},
		{Name: "rejoin", Inject: rejoin},
	}
}

func hasSpareNode(c *sim.Cluster) bool { return len(c.Nodes())%2 == 0 }

func removeSpareNode(c *sim.Cluster) {
	if hasSpareNode(c) {
		c.RemoveMember(c.Shuffled()[0])()
	}
}

// addMember adds a node. Another fault happens while data moves to it.
func addMember(c *sim.Cluster) func() {
	removeSpareNode(c)
	startAndCrash(c, c.AddMember())
	c.Sleep(0, 3*time.Second)
	others := Named("kill", "power", "kill-all", "power-all", "freeze", "isolate")
	heal := others[c.Rand.IntN(len(others))].Inject(c)
	c.Sleep(0, 4*time.Second)
	heal()
	return func() { c.AwaitSettled() }
}

// removeMember removes a running node. Half of the time, another one crashes meanwhile.
func removeMember(c *sim.Cluster) func() {
	if !hasSpareNode(c) {
		c.AddMember().Start()
	}
	nodes := c.Shuffled()
	wait := c.RemoveMember(nodes[0])
	if c.Rand.IntN(2) == 0 {
		c.Sleep(0, 2*time.Second)
		crashRandomly(c, nodes[1])
		nodes[1].Start()
	}
	return wait
}

// replaceMember adds a node in the place of a dead one, which it then removes.
func replaceMember(c *sim.Cluster) func() {
	removeSpareNode(c)
	c.AwaitSettled()
	dead := c.Shuffled()[0]
	crashRandomly(c, dead)
	startAndCrash(c, c.AddMember())
	return c.RemoveMember(dead)
}

// rejoin brings a node back with an empty disk.
func rejoin(c *sim.Cluster) func() {
	c.AwaitSettled()
	n := c.Shuffled()[0]
	crashRandomly(c, n)
	c.ReplaceDisk(n)
	startAndCrash(c, n)
	return func() { c.AwaitSettled() }
}

// startAndCrash starts a node, ends it while it joins, and starts it again.
func startAndCrash(c *sim.Cluster, n *sim.Node) {
	n.Start()
	c.Sleep(0, 2*time.Second>>c.Rand.IntN(4))
	crashRandomly(c, n)
	n.Start()
}

// crashRandomly kills nodes or cuts their power.
func crashRandomly(c *sim.Cluster, nodes ...*sim.Node) {
	if c.Rand.IntN(2) == 0 {
		sim.Kill(nodes...)
	} else {
		sim.CutPower(nodes...)
	}
}
