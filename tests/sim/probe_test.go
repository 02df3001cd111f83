package sim_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/history"
	"leat/tests/sim"
	"leat/tests/sim/workloads/commits"
	"leat/tests/sim/workloads/keys"
	"leat/tests/sim/workloads/records"
)

const (
	// failoverLimit is how long writes may fail after the loss of a node.
	failoverLimit = 3 * time.Second
	// electionTimeout is the longest time that a node waits before it campaigns.
	electionTimeout = 1500 * time.Millisecond
	probeKey        = "probe/mark"
)

// probe is a cluster under load, with a partition and keys that only the script of a test writes.
type probe struct {
	*sim.Cluster
	partition    *history.Partition
	keys         *history.Registers
	hasty        *sim.Client // follows no redirect, and gives up soon
	healthyTerms map[int]int // by shard, before the fault
}

// withProbe runs a script on three nodes under load. Then it checks all histories, and that the replicas are equal byte
// for byte. late is how long a key may outlive its TTL.
func withProbe(t *testing.T, late time.Duration, script func(p *probe)) {
	t.Helper()
	sim.Test(t, func(t *testing.T, seed uint64) {
		p := &probe{Cluster: sim.Start(t, seed, 3)}
		p.partition, p.keys = history.NewPartition("probe", 0), history.NewRegisters("probe")
		p.hasty = directClient(p.Cluster)
		p.hasty.HTTP.Timeout = 250 * time.Millisecond
		p.CreateTopic("probe", 1)
		var checks []func()
		for _, w := range []sim.Workload{records.AppendOnly(), keys.ExpiringWithin(late), commits.Workload()} {
			checks = append(checks, w.Start(p.Cluster))
		}
		p.awaitRecovery()
		script(p)
		p.StopClients()
		for _, check := range checks {
			check()
		}
		p.CheckPartition(p.partition)
		_, err := p.keys.Check(late)
		p.Must(err)
		for _, n := range p.Nodes() {
			n.Stop()
		}
		checkEqualSegments(p.Cluster)
	})
}

func (p *probe) awaitRecovery() {
	p.AwaitReady()
	p.AwaitProgress(sim.ProgressLimit)
	p.healthyTerms = p.terms(nil)
}

// roles returns the leader of the partition, and a random follower.
func (p *probe) roles() (leader, follower *sim.Node) {
	p.Within(sim.ProgressLimit, "the partition has a leader", func() error {
		var topic struct{ Detail []struct{ Leader string } }
		nodes := p.Shuffled()
		for i, n := range nodes {
			if p.Admin.CallAt(n, "GET", "/broker/topics/probe", "").Decode(&topic) == nil && topic.Detail[0].Leader == n.ID {
				leader, follower = n, nodes[(i+1)%len(nodes)]
				return nil
			}
		}
		return fmt.Errorf("the last answer is %v", topic)
	})
	return leader, follower
}

// lead makes a node the leader of all shards.
func (p *probe) lead(n *sim.Node) {
	state, err := p.State(n)
	p.Must(err)
	for _, s := range state.Shards {
		p.Transfer(s.Shard, n)
	}
	p.healthyTerms = p.terms(nil)
}

// directClient returns a new client that does not follow redirects.
func directClient(c *sim.Cluster) *sim.Client {
	client := c.NewClient("probe")
	client.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return client
}

// resume checks that a node other than lost, which may be nil, acknowledges a record within failoverLimit.
func (p *probe) resume(lost *sim.Node) { p.resumeWithin(failoverLimit, lost) }

// resumeWithin is resume with another limit. Raft has no bound on split votes, so each of them extends the limit.
func (p *probe) resumeWithin(limit time.Duration, lost *sim.Node) {
	began := time.Now()
	p.without(lost, "a record is acknowledged", p.partition.AppendOne)
	took, splitVotes := time.Since(began), 0
	if took > limit/10 {
		p.Logf("writes resume after %s", took)
		for shard, term := range p.terms(lost) {
			splitVotes = max(splitVotes, term-p.healthyTerms[shard]-1)
		}
	}
	if took > limit+time.Duration(splitVotes)*electionTimeout {
		p.Fatalf("writes have resumed after %s and %d split votes, want at most %s", took, splitVotes, limit)
	}
}

// terms returns the highest term of each shard on the nodes other than lost.
func (p *probe) terms(lost *sim.Node) map[int]int {
	highest := make(map[int]int)
	for _, n := range p.Nodes() {
		var state struct{ Shards []struct{ Shard, Term int } }
		if n != lost {
			p.Within(sim.ProgressLimit, "the terms are read", func() error {
				return p.Admin.CallAt(n, "GET", "/cluster", "").Decode(&state)
			})
		}
		for _, s := range state.Shards {
			highest[s.Shard] = max(highest[s.Shard], s.Term)
		}
	}
	return highest
}

// put sets a key at a node other than lost, and returns its version.
func (p *probe) put(lost *sim.Node, key string, ttl time.Duration) (version int64) {
	p.without(lost, key+" is set", func(c *history.Client) (err error) {
		version, err = p.keys.Put(c, key, ttl)
		return err
	})
	return version
}

// without tries a step at the nodes other than lost in turn, until it succeeds.
func (p *probe) without(lost *sim.Node, what string, step history.Step) {
	turn := 0
	nodes := slices.DeleteFunc(p.Nodes(), func(n *sim.Node) bool { return n == lost })
	testenv.Succeeds(p.T, what, func() error {
		turn++
		return step(p.hasty.RecorderAt(nodes[turn%len(nodes)]))
	})
}

// version reads a key at a node. It returns 0 if the key does not exist.
func (p *probe) version(n *sim.Node, key string) (version int64) {
	p.Within(sim.ProgressLimit, key+" is read", func() (err error) {
		version, err = p.keys.Version(p.Admin.RecorderAt(n), key)
		return err
	})
	return version
}

// readKey is a step that reads probeKey.
func (p *probe) readKey(c *history.Client) error {
	_, err := p.keys.Version(c, probeKey)
	return err
}
