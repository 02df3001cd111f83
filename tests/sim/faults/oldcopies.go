package faults

import (
	"slices"
	"time"

	"leat/internal/fault"
	"leat/internal/simnet"
	"leat/tests/sim"
)

// OldCopies returns the faults that put the disk of a node back from a snapshot. The node then has to catch up, or to
// exit with log_truncated. In that case it rejoins.
func OldCopies() []sim.Fault {
	return []sim.Fault{
		{Name: "old-copy", Inject: putBackOne},
		{Name: "old-copy-all-down", Inject: putBackWhileAllAreDown, Outage: true},
	}
}

// putBackOne puts back a snapshot that is between milliseconds and seconds old, while the other nodes keep running.
func putBackOne(c *sim.Cluster) func() {
	c.AwaitSettled()
	n := c.Shuffled()[0]
	putBack := n.SnapshotDisk()
	c.Sleep(0, 10*time.Millisecond<<c.Rand.IntN(10))
	crashRandomly(c, n)
	putBack()
	return func() {
		n.AllowExit(true)
		n.Start()
		recoverFromOldCopy(c, n)
	}
}

// putBackWhileAllAreDown lets a node forget writes that the smallest majority has acknowledged. After a crash of all
// nodes, it forms a majority with those that have missed the writes. The nodes that have them are reachable, but slow.
func putBackWhileAllAreDown(c *sim.Cluster) func() {
	down, nodes := tolerated(c), c.Shuffled()
	behind, n, witnesses := nodes[:down], nodes[down], nodes[down+1:]
	for _, other := range behind {
		other.Stop()
	}
	putBack := n.SnapshotDisk()
	c.AwaitProgress(sim.ProgressLimit)
	c.Sleep(0, 10*time.Millisecond<<c.Rand.IntN(10))
	crashRandomly(c, nodes[down:]...)
	putBack()
	return func() {
		forgetful := append(slices.Clone(behind), n)
		for _, witness := range witnesses {
			for _, other := range forgetful {
				c.Net.SetLinks(witness.IP, other.IP, simnet.Link{Delay: 300 * time.Millisecond})
			}
			witness.Start()
		}
		c.Sleep(0, time.Second)
		n.AllowExit(true)
		startStopped(c)
		c.Sleep(3*time.Second, 5*time.Second)
		c.Net.Heal()
		recoverFromOldCopy(c, n)
	}
}

// recoverFromOldCopy waits until a node is ready, and lets it rejoin if it has exited instead.
func recoverFromOldCopy(c *sim.Cluster, n *sim.Node) {
	if reason := awaitReadyOrExit(c, n); reason != nil {
		if fault.CodeOf(reason) != "log_truncated" {
			c.Fatalf("%s has exited with %v", n, reason)
		}
		c.Rejoin(n)
		n.Start()
	}
	c.AwaitSettled()
}
