package sim

import (
	"fmt"
	"time"

	"leat/api"
)

const (
	// SettleLimit is how long a healthy cluster may take to complete a change of its members, with all moves.
	SettleLimit = time.Minute
	// settledLag is how many entries a replica may seem to lack, because nodes poll each other only twice a second.
	settledLag = 100
	awaitPause = 200 * time.Millisecond
)

// Within calls check until it returns nil. The simulation fails if that takes longer than limit.
func (c *Cluster) Within(limit time.Duration, what string, check func() error) {
	for began := time.Now(); ; time.Sleep(awaitPause) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) > limit {
			c.Fatalf("not so after %s: %s: %v", limit, what, err)
		}
	}
}

// State returns a node's answer to GET /cluster.
func (c *Cluster) State(n *Node) (state api.ClusterState, err error) {
	err = c.Admin.CallAt(n, "GET", "/cluster", "").Decode(&state)
	return state, err
}

// Replicas waits until a shard has a running leader. It returns that, and the other replicas in random order.
func (c *Cluster) Replicas(shard uint64) (leader *Node, followers []*Node) {
	c.Within(ProgressLimit, fmt.Sprintf("shard %d has a leader", shard), func() error {
		for _, n := range c.Nodes() {
			if !n.Running() {
				continue
			}
			state, _ := c.State(n) // a node that does not answer leads nothing
			for _, s := range state.Shards {
				if s.Shard == shard && s.Role == "leader" {
					leader, followers = n, c.followers(&s)
					return nil
				}
			}
		}
		return fmt.Errorf("none of %s leads it", c.Nodes())
	})
	return leader, followers
}

func (c *Cluster) followers(s *api.ShardState) (nodes []*Node) {
	for _, n := range c.Shuffled() {
		for _, replica := range s.Replicas {
			if replica.ID == n.ID && replica.ID != *s.LeaderID {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}

// Transfer makes a node the leader of a shard.
func (c *Cluster) Transfer(shard uint64, to *Node) {
	c.Logf("the leadership of shard %d is transferred to %s", shard, to)
	c.Admin.Retry("POST", "/cluster/transfer", fmt.Sprintf(`{"shard":%d,"to":%q}`, shard, to.ID))
}

// Balance does what "leat cluster balance" does, and waits until each data shard has three replicas.
func (c *Cluster) Balance() {
	c.Logf("the cluster is balanced")
	c.Admin.Retry("POST", "/cluster/balance", "")
	c.Within(SettleLimit, "each data shard has three replicas", func() error {
		for _, s := range c.AwaitSettled().Shards[1:] {
			if len(s.Replicas) != 3 {
				return fmt.Errorf("shard %d has %d", s.Shard, len(s.Replicas))
			}
		}
		return nil
	})
}

// AwaitSettled waits until all running nodes report for a second that the members are those of Nodes, that nothing is
// moving, and that each shard has a leader and replicas that have caught up. It returns the last report.
func (c *Cluster) AwaitSettled() (state api.ClusterState) {
	since := time.Now()
	c.Within(SettleLimit, "the cluster has settled", func() (err error) {
		for _, n := range c.Nodes() {
			if !n.Running() {
				continue
			}
			if state, err = c.State(n); err == nil {
				err = c.checkSettled(&state)
			}
			if err != nil {
				since = time.Now()
				return fmt.Errorf("at %s: %w; blocked tasks: %v", n, err, state.Blocked)
			}
		}
		if calm := time.Since(since); calm < time.Second {
			return fmt.Errorf("only for %s", calm)
		}
		return nil
	})
	return state
}

func (c *Cluster) checkSettled(state *api.ClusterState) error {
	for _, member := range state.Nodes {
		n := c.Node(member.ID)
		if n == nil || member.MemberState != nil && (member.State != "voting" || member.Reachable != n.Running()) {
			return fmt.Errorf("member %s is %+v", member.ID, member.MemberState)
		}
	}
	nodes := c.Nodes()
	if len(state.Nodes) != len(nodes) {
		return fmt.Errorf("there are %d members, want %s", len(state.Nodes), nodes)
	}
	for _, s := range state.Shards {
		switch {
		case s.LeaderID == nil:
			return fmt.Errorf("shard %d has no leader", s.Shard)
		case s.Filling || s.Arriving != nil || s.CopyingTo != nil:
			return fmt.Errorf("shard %d is being filled or copied: %+v", s.Shard, s.Arriving)
		case s.ShardDamage != nil && len(s.Damaged) > 0:
			return fmt.Errorf("shard %d is damaged: %+v", s.Shard, s.Damaged)
		}
		for _, replica := range s.Replicas {
			missing := s.Kind == "data" && (replica.NonVoting || replica.Lag == nil)
			if missing || replica.Lag != nil && *replica.Lag > settledLag {
				return fmt.Errorf("%s has not caught up with shard %d", replica.ID, s.Shard)
			}
		}
	}
	return nil
}
