package faults

import (
	"time"

	"leat/tests/sim"
)

// Machines returns the faults of the processor and the disk of a running node.
func Machines() []sim.Fault {
	return []sim.Fault{
		{Name: "freeze", Inject: func(c *sim.Cluster) func() { return c.Shuffled()[0].Freeze() }},
		{Name: "hanging-disk", Inject: oneDisk((*sim.Disk).Hang)},
		{Name: "slow-disk", Inject: oneDisk(func(d *sim.Disk) { d.SetSyncDelay(slowSync) })},
		{Name: "power-during-syncs", Inject: powerDuringSyncs, Outage: true},
		// Writes are refused while any replica lacks space.
		{Name: "full-disk", Inject: fullDisk, Outage: true},
	}
}

const (
	slowSync = 100 * time.Millisecond
	// withinReserve is less free space than a node keeps in reserve, in bytes.
	withinReserve = 16 << 20
)

func oneDisk(inject func(*sim.Disk)) func(*sim.Cluster) func() {
	return func(c *sim.Cluster) func() {
		n := c.Shuffled()[0]
		c.Logf("the disk of %s fails", n)
		inject(n.Disk)
		time.Sleep(time.Second)
		return n.Disk.Heal
	}
}

// fullDisk fills the disk of a node, and checks that all nodes still answer linearizable reads.
func fullDisk(c *sim.Cluster) func() {
	const key = "/kv/full-disk/probe"
	c.Admin.Retry("POST", key, "1")
	heal := oneDisk(func(d *sim.Disk) { d.Fill(withinReserve) })(c)
	return func() {
		for _, n := range c.Nodes() {
			c.Within(sim.ProgressLimit, n.ID+" reads a key", func() error { return c.Admin.CallAt(n, "GET", key, "").Failure() })
		}
		heal()
	}
}

// powerDuringSyncs cuts the power of all nodes while syncs take longer than messages. That loses any write whose
// acknowledgement has not waited for its sync.
func powerDuringSyncs(c *sim.Cluster) func() {
	for _, n := range c.Nodes() {
		n.Disk.SetSyncDelay(slowSync)
	}
	c.Sleep(slowSync, time.Second)
	return endAll(sim.CutPower)(c)
}
