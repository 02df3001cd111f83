package faults

import (
	"slices"
	"time"

	"leat/internal/simnet"
	"leat/tests/sim"
)

// Network returns the faults of the links between nodes. Clients still reach every node.
func Network() []sim.Fault {
	cut, firewall, healthy := simnet.Link{Cut: true}, simnet.Link{Firewall: true}, simnet.Link{}
	slow := simnet.Link{Delay: 50 * time.Millisecond, Jitter: 150 * time.Millisecond}
	// A query stops if its node cannot reach the leader of a shard that it reads or writes, and no leader moves.
	queries := []string{"join/reader", "lookups/reader", "views/reader", "views/select", "windows/reader", "windows/sink"}
	// A node without a leader tells Kafka's clients that it leads every partition, and answers fetches as empty.
	misled := []string{"kafka/records/", "kafka/transactions/", "kafka/copiers-"}
	// A statement over three shards takes more than 30 round trips, while others wait for its lock.
	locking := []string{"sql/statements/all_shards/"}
	// No leader moves for a node that needs it to commit offsets, transactions or statements.
	brokenLink := slices.Concat(queries, misled, []string{"kafka/counters-", "sql/statements/"})
	return []sim.Fault{
		{Name: "isolate", Inject: allLinks(cut, cut), KnownStalls: misled},
		{Name: "mute", Inject: allLinks(cut, healthy), KnownStalls: misled},
		{Name: "deaf", Inject: allLinks(healthy, cut), KnownStalls: misled},
		{Name: "cut-link", Inject: oneLink(cut, cut), KnownStalls: brokenLink},
		{Name: "one-way-link", Inject: oneLink(firewall, healthy), KnownStalls: brokenLink},
		{Name: "delay", Inject: allLinks(slow, slow), KnownStalls: locking},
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
