package sim_test

import (
	"fmt"
	"testing"
	"time"

	"leat/api"
	"leat/internal/simnet"
	"leat/tests/sim"
)

// TestDepartingReplicaSurvivesARestart: a replica that is outside the member list but still in the raft group votes
// after a restart. The group has four voters, so it needs that vote while another node is down.
func TestDepartingReplicaSurvivesARestart(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 5)
		// A removal takes several round trips, so the node learns of the new list well before that.
		setAllLinks(c, simnet.Link{Delay: 40 * time.Millisecond})
		c.Admin.Retry("POST", "/cluster/balance", "")
		departing, shard := awaitLastDeparture(c)
		setAllLinks(c, simnet.Link{Cut: true})
		sim.Kill(c.Nodes()...)
		c.Net.Heal()
		down := c.Node(shard.Replicas[0].ID)
		for _, n := range c.Nodes() {
			if n != down {
				n.Start()
			}
		}
		c.AwaitReady()
		c.Within(sim.ProgressLimit, "the shard has a leader, which has removed the replica", func() error {
			state, err := c.State(departing)
			if err != nil {
				return err
			}
			if now := state.Shards[shard.Shard-1]; now.LeaderID == nil || now.Role != "none" {
				return fmt.Errorf("%s has %+v", departing, now)
			}
			return nil
		})
		down.Start()
		c.AwaitSettled()
	})
}

func setAllLinks(c *sim.Cluster, link simnet.Link) {
	for i, a := range c.Nodes() {
		for _, b := range c.Nodes()[:i] {
			c.Net.SetLinks(a.IP, b.IP, link)
		}
	}
}

// awaitLastDeparture returns when a node that had one of the four replicas of a shard has just learned that it is not
// among the final three.
func awaitLastDeparture(c *sim.Cluster) (*sim.Node, api.ShardState) {
	type replica struct {
		node  *sim.Node
		shard uint64
	}
	wasOneOfFour := map[replica]bool{}
	for began := time.Now(); time.Since(began) < sim.SettleLimit; time.Sleep(10 * time.Millisecond) {
		for _, n := range c.Nodes() {
			state, err := c.State(n)
			c.Must(err)
			for _, s := range state.Shards {
				isListed := false
				for _, other := range s.Replicas {
					isListed = isListed || other.ID == n.ID
				}
				if isListed && len(s.Replicas) == 4 {
					wasOneOfFour[replica{n, s.Shard}] = true
				} else if !isListed && wasOneOfFour[replica{n, s.Shard}] {
					return n, s
				}
			}
		}
	}
	c.Fatalf("no shard has gone from four replicas to three")
	return nil, api.ShardState{}
}
