package faults

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"leat/api"
	"leat/internal/simnet"
	"leat/tests/sim"
)

// Aimed returns the faults that strike at a sim.Moment, and one that makes such moments last longer.
func Aimed() []sim.Fault {
	return []sim.Fault{
		{Name: "aimed-crash", Inject: aimedCrash},
		{Name: "aimed-power-all", Inject: aimedPowerAll, Outage: true},
		{Name: "aimed-isolation", Inject: aimedIsolation},
		{Name: "deposed-leader", Inject: deposeLeader},
		{Name: "lost-answers", Inject: loseAnswers},
		{Name: "start-from-images", Inject: startFromImages, Outage: true},
		{Name: "uneven", Inject: uneven, Lasting: true},
	}
}

// chooseMoment returns a moment and a node that is about to reach it.
func chooseMoment(c *sim.Cluster) (*sim.Node, sim.Moment) {
	// Each protocol with several steps has a moment of Apply between them.
	moments := []sim.Moment{
		sim.Apply, sim.Apply, sim.Apply, sim.Apply, sim.Apply, sim.Answer, sim.Answer,
		sim.Acknowledge, sim.RaftSync, sim.Vote, sim.Checkpoint, sim.Image,
	}
	n, m := c.Shuffled()[0], moments[c.Rand.IntN(len(moments))]
	switch m {
	case sim.Vote:
		_, followers := beginElection(c)
		n = followers[c.Rand.IntN(len(followers))]
	case sim.Image:
		n.SaveImages()
	}
	return n, m
}

// beginElection asks the leader of a random shard for a transfer to the first follower, and does not wait for that.
func beginElection(c *sim.Cluster) (leader *sim.Node, followers []*sim.Node) {
	var state api.ClusterState
	c.Must(c.Admin.Retry("GET", "/cluster", "").Decode(&state))
	shard := state.Shards[c.Rand.IntN(len(state.Shards))].Shard
	leader, followers = c.Replicas(shard)
	client := c.NewClient("election")
	go func() {
		defer client.HTTP.CloseIdleConnections()
		client.CallAt(leader, "POST", "/cluster/transfer", fmt.Sprintf(`{"shard":%d,"to":%q}`, shard, followers[0].ID))
	}()
	return leader, followers
}

// aimedCrash ends one node. Half of the time it is back before the others have reacted.
func aimedCrash(c *sim.Cluster) func() {
	n, m := chooseMoment(c)
	n.AimCrash(m)
	crashRandomly(c, n)
	if c.Rand.IntN(2) == 0 {
		n.Start()
	}
	return func() { startStopped(c) }
}

// aimedPowerAll cuts the power of all nodes, while their syncs take about as long as their messages or longer.
func aimedPowerAll(c *sim.Cluster) func() {
	for _, n := range c.Nodes() {
		n.Disk.SetSyncDelay(randomDelay(c, 8*time.Millisecond))
	}
	first, m := chooseMoment(c)
	first.AimCrash(m)
	sim.CutPower(append([]*sim.Node{first}, othersThan(c, first)...)...)
	return func() { startStopped(c) }
}

func othersThan(c *sim.Cluster, n *sim.Node) []*sim.Node {
	return slices.DeleteFunc(c.Shuffled(), func(other *sim.Node) bool { return other == n })
}

// aimedIsolation cuts a node off. Unlike after a crash, it continues its work when its successor has taken over.
func aimedIsolation(c *sim.Cluster) func() {
	n, m := chooseMoment(c)
	others := othersThan(c, n)
	n.At(m, func() { cutOff(c, n, others) })
	return c.Net.Heal
}

func cutOff(c *sim.Cluster, n *sim.Node, others []*sim.Node) {
	for _, other := range others {
		c.Net.SetLinks(n.IP, other.IP, simnet.Link{Cut: true})
	}
}

// deposeLeader cuts a leader off when its successor asks for votes. Until its election timeout, two nodes then
// take themselves for the leader. The old one must not answer a read without the writes of the new one.
func deposeLeader(c *sim.Cluster) func() {
	const namespaces = 8 // so that one of them is probably in the shard
	leader, followers := beginElection(c)
	others, round := othersThan(c, leader), c.Rand.Uint64()
	followers[0].At(sim.Vote, func() { cutOff(c, leader, others) })
	var reading sync.WaitGroup
	for i := range namespaces {
		client, key := c.NewClient("deposed/reader"), fmt.Sprintf("/kv/deposed%d/%x", i, round)
		reading.Go(func() {
			defer client.HTTP.CloseIdleConnections()
			time.Sleep(50 * time.Millisecond) // the election ends
			written := client.CallAt(followers[0], "POST", key, "1").Failure() == nil
			if written && client.CallAt(leader, "GET", key, "").Status == http.StatusNotFound {
				c.Fatalf("%s answers that %s does not exist, after its write was acknowledged", leader, key)
			}
		})
	}
	return func() {
		c.Net.Heal()
		reading.Wait()
	}
}

// loseAnswers breaks the connections of clients when their requests have taken effect, so that they repeat them.
func loseAnswers(c *sim.Cluster) func() {
	for range 4 {
		n := c.Shuffled()[0]
		n.At(sim.Answer, func() { c.ResetClients(n) })
	}
	return func() {}
}

// startFromImages ends all nodes when they have written images, so that no replica keeps what those lack.
func startFromImages(c *sim.Cluster) func() {
	for _, n := range c.Nodes() {
		n.SaveImages()
	}
	c.Sleep(time.Millisecond, 10*time.Millisecond)
	crashRandomly(c, c.Shuffled()...)
	return func() { startStopped(c) }
}

// uneven gives each disk and each link between nodes its own delay. Writes then arrive during syncs, and one node
// learns of commits long after their clients.
func uneven(c *sim.Cluster) func() {
	late := c.Shuffled()[0]
	for _, n := range c.Nodes() {
		n.Disk.SetSyncDelay(randomDelay(c, 40*time.Millisecond))
		for _, other := range othersThan(c, n) {
			delay := randomDelay(c, 40*time.Millisecond)
			if other == late {
				delay += 80 * time.Millisecond
			}
			c.Net.SetLink(n.IP, other.IP, simnet.Link{Delay: delay, Jitter: delay / 2})
		}
	}
	time.Sleep(2 * time.Second)
	return func() {
		c.Net.Heal()
		for _, n := range c.Nodes() {
			n.Disk.Heal()
		}
	}
}

// randomDelay returns most, or a fraction of it down to 1/64.
func randomDelay(c *sim.Cluster, most time.Duration) time.Duration { return most >> c.Rand.IntN(7) }
