package faults

import (
	"context"
	"sync"
	"time"

	"leat/internal/simnet"
	"leat/internal/tick"
	"leat/tests/sim"
)

// Network returns the faults of the links between nodes. Clients still reach every node.
func Network() []sim.Fault {
	cut, firewall, healthy := simnet.Link{Cut: true}, simnet.Link{Firewall: true}, simnet.Link{}
	slow := simnet.Link{Delay: 50 * time.Millisecond, Jitter: 150 * time.Millisecond}
	return []sim.Fault{
		{Name: "isolate", Inject: allLinks(cut, cut)},
		{Name: "mute", Inject: allLinks(cut, healthy)},
		{Name: "deaf", Inject: allLinks(healthy, cut)},
		{Name: "cut-link", Inject: oneLink(cut, cut)},
		{Name: "one-way-link", Inject: oneLink(firewall, healthy)},
		{Name: "flapping-link", Inject: flappingLink},
		{Name: "delay", Inject: allLinks(slow, slow)},
		{Name: "reset", Inject: resetConnections},
	}
}

// allLinks changes the links from and to a random node.
func allLinks(from, to simnet.Link) func(*sim.Cluster) func() {
	return func(c *sim.Cluster) func() { return setLinks(c, c.Shuffled(), from, to) }
}

// oneLink changes the two directions between two random nodes.
func oneLink(from, to simnet.Link) func(*sim.Cluster) func() {
	return func(c *sim.Cluster) func() { return setLinks(c, c.Shuffled()[:2], from, to) }
}

// setLinks changes the links from the first node to the others, and back.
func setLinks(c *sim.Cluster, nodes []*sim.Node, from, to simnet.Link) (heal func()) {
	c.Logf("the links between %s and %s change", nodes[0], nodes[1:])
	for _, other := range nodes[1:] {
		c.Net.SetLink(nodes[0].IP, other.IP, from)
		c.Net.SetLink(other.IP, nodes[0].IP, to)
	}
	return c.Net.Heal
}

func resetConnections(c *sim.Cluster) func() {
	for range 5 {
		nodes := c.Shuffled()
		c.Net.Reset(nodes[0].IP, nodes[1].IP)
		c.Sleep(0, 300*time.Millisecond)
	}
	return func() {}
}

func flappingLink(c *sim.Cluster) func() {
	phases := []time.Duration{300 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second}
	nodes := c.Shuffled()
	return Flap(c, nodes[0], nodes[1], phases[c.Rand.IntN(len(phases))], phases[c.Rand.IntN(len(phases))])
}

// Flap cuts and restores the link between two nodes in turn, until heal is called.
func Flap(c *sim.Cluster, a, b *sim.Node, down, up time.Duration) (heal func()) {
	c.Logf("the link between %s and %s is down for %s and up for %s in turn", a, b, down, up)
	ctx, stop := context.WithCancel(context.Background())
	var flapping sync.WaitGroup
	flapping.Go(func() {
		for ctx.Err() == nil {
			c.Net.SetLinks(a.IP, b.IP, simnet.Link{Cut: true})
			_ = tick.Sleep(ctx, down) // the loop checks ctx
			c.Net.SetLinks(a.IP, b.IP, simnet.Link{})
			_ = tick.Sleep(ctx, up)
		}
	})
	return func() {
		stop()
		flapping.Wait()
	}
}
