package sim_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/history"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads/commits"
	"leat/tests/sim/workloads/keys"
	"leat/tests/sim/workloads/records"
	"leat/tests/sim/workloads/retention"
)

// TestFailover: writes resume within failoverLimit after a kill of the leader or of a follower, after a transfer, and
// after a kill of all nodes.
func TestFailover(t *testing.T) {
	withProbe(t, failoverLimit, func(p *probe) {
		kill := func(n *sim.Node) {
			// Kill returns long after the node has gone silent, so the writes that measure the gap run beside it.
			var killed atomic.Bool
			var writing sync.WaitGroup
			writing.Go(func() {
				for ; !killed.Load(); time.Sleep(20 * time.Millisecond) {
					p.resume(n)
				}
			})
			sim.Kill(n)
			killed.Store(true)
			writing.Wait()
			p.resume(n)
			p.Sleep(0, 500*time.Millisecond)
			n.Start()
			p.awaitRecovery()
		}
		leader, _ := p.roles()
		kill(leader)
		_, follower := p.roles()
		kill(follower)
		p.lead(follower)
		p.resume(nil)
		sim.Kill(p.Shuffled()...)
		for _, n := range p.Nodes() {
			n.Start()
		}
		p.resume(nil)
		p.awaitRecovery()
	})
}

// TestPausedLeader: a leader is frozen for ten seconds, and gets requests meanwhile. Afterwards it neither acknowledges
// nor reads anything in its old term, and exactly the keys that were due have expired.
func TestPausedLeader(t *testing.T) {
	testenv.Slow(t)
	const pause = 10 * time.Second
	withProbe(t, failoverLimit, func(p *probe) {
		leader := p.Shuffled()[0]
		p.lead(leader)
		p.put(nil, probeKey, 0)
		p.put(nil, "probe/brief", pause/2)
		p.put(nil, "probe/long", 12*pause)
		thaw, due := leader.Freeze(), time.After(pause)
		p.resume(leader)
		p.put(leader, probeKey, 0)
		var waiting sync.WaitGroup
		for range 3 {
			for _, step := range []history.Step{p.partition.AppendOne, p.readKey} {
				client := directClient(p.Cluster)
				client.HTTP.Timeout = 2 * pause
				waiting.Go(func() { _ = step(client.RecorderAt(leader)) }) // the checks of the histories judge the answer
			}
		}
		<-due
		thaw()
		waiting.Wait()
		for _, n := range p.Nodes() {
			if brief, long := p.version(n, "probe/brief"), p.version(n, "probe/long"); brief != 0 || long == 0 {
				p.Fatalf("%s has version %d of the key that was due, and %d of the other", n, brief, long)
			}
		}
		p.awaitRecovery()
	})
}

// TestLoneNode: a node without a cluster loses nothing in a crash. Its reads of records are linearizable too.
func TestLoneNode(t *testing.T) {
	testenv.Slow(t)
	alone := records.Workload()
	alone.Configure = func(s *server.Settings) { s.Nodes, s.NodeID = "", "" }
	s := sim.Scenario{
		Nodes:     1,
		Workloads: []sim.Workload{alone, retention.Workload(), keys.ExpiringWithin(4 * time.Second), commits.Workload()},
		Faults:    faults.Named("kill", "freeze", "power", "crash-in-recovery", "restart", "power-during-syncs", "kill"),
	}
	for i := range s.Faults {
		s.Faults[i].Outage = true
	}
	sim.Test(t, s.Run)
}

// TestProxyWrites: with --proxy-writes, each node accepts every write without a redirect, and can read it at once.
func TestProxyWrites(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3, func(s *server.Settings) { s.ProxyWrites = true })
		client := directClient(c)
		for _, n := range c.Nodes() {
			call := func(method, path, body string) (r sim.Response) {
				testenv.Eventually(t, "the shard has a leader", func() bool {
					r = client.CallAt(n, method, path, body)
					return r.Status != 503
				})
				c.Must(r.Failure())
				return r
			}
			call("POST", "/broker/topics", fmt.Sprintf(`{"name":%q,"partitions":3}`, n))
			for p := range 3 {
				call("POST", fmt.Sprintf("/broker/topics/%s/produce?partition=%d&idempotency_key=k", n, p), fmt.Sprint(p))
				var page struct{ Messages []struct{ Value string } }
				c.Must(call("GET", fmt.Sprintf("/broker/consume/%s/g/%d?offset=0", n, p), "").Decode(&page))
				if len(page.Messages) != 1 || page.Messages[0].Value != fmt.Sprint(p) {
					t.Errorf("%s has %v in partition %d", n, page.Messages, p)
				}
			}
			call("POST", "/kv/proxy/"+n.ID, "v")
			call("GET", "/kv/proxy/"+n.ID, "")
			call("POST", "/broker/commit", fmt.Sprintf(`{"topic":%q,"group":"g","partition":1,"offset":0}`, n))
		}
	})
}
