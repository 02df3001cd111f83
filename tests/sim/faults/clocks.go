package faults

import (
	"time"

	"leat/tests/sim"
)

// Clocks returns the faults of wall clocks. Each checks that a lock does not end early, and that log time returns to
// the true time. No majority shares a wrong clock, because the cluster would believe that.
func Clocks() []sim.Fault {
	return []sim.Fault{
		{Name: "clock", Inject: wrongClock},
		{Name: "slow-clock-at-start", Inject: slowClockAtStart, Outage: true},
	}
}

// wrongClock sets the wall clock of a node forward or back, and corrects it. Half of the time, the node also starts
// with that clock.
func wrongClock(c *sim.Cluster) func() {
	offsets := []time.Duration{-time.Hour, -2 * time.Second, 2 * time.Second, time.Hour}
	n, offset := c.Shuffled()[0], offsets[c.Rand.IntN(len(offsets))]
	lock := c.TakeLock(50 * time.Minute)
	c.Logf("the clock of %s is off by %s", n, offset)
	n.Clock.SetOffset(offset)
	if c.Rand.IntN(2) == 0 {
		sim.Kill(n)
		n.Start()
	}
	return func() {
		c.AwaitLogTime(0, sim.ProgressLimit)
		n.Clock.SetOffset(0)
		c.AwaitLogTime(0, sim.ProgressLimit)
		lock.CheckHeld()
		c.Admin.Retry("DELETE", lock.Path, "")
	}
}

// slowClockAtStart ends all nodes for longer than a lock lasts, and starts only as many as the shards need. The clock
// of one is an hour behind until a lock has been taken.
func slowClockAtStart(c *sim.Cluster) func() {
	const ttl = 4 * time.Second
	returning := c.Shuffled()[tolerated(c):]
	slow := returning[c.Rand.IntN(len(returning))]
	sim.Kill(c.Nodes()...)
	time.Sleep(ttl)
	c.Logf("the clock of %s is an hour behind", slow)
	slow.Clock.SetOffset(-time.Hour)
	for _, n := range returning {
		n.Start()
	}
	c.AwaitReady()
	return func() {
		lock := c.TakeLock(ttl)
		slow.Clock.SetOffset(0)
		lock.AwaitEnd(sim.ProgressLimit)
		startStopped(c)
		c.AwaitLogTime(0, sim.ProgressLimit)
	}
}
