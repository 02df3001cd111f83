package sim_test

import (
	"regexp"
	"sync"
	"testing"
	"time"

	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/tests/history"
	"leat/tests/sim"
)

const (
	// noQuorumLimit is how long a node without a majority may take to say so: one request that it has still proposed,
	// and one that waits for a leader. Each takes five seconds.
	noQuorumLimit = 11 * time.Second
	// partitionLimit is how long writes may fail after a cut. A deaf leader first has to notice that, and step down.
	partitionLimit = failoverLimit + electionTimeout
	// healLimit is how long the nodes may take to serve again after a partition, however long that was.
	healLimit = 10 * time.Second
	// lateWithoutLeader is how long a key may outlive its TTL while the network fails.
	lateWithoutLeader = 10 * time.Second
)

// TestNetworkPartition cuts links between the nodes, while clients reach all of them. The majority continues. A node
// without one acknowledges nothing and answers no linearizable read. Afterwards all recover by themselves.
func TestNetworkPartition(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		follower bool // the links of a follower are cut, not those of the leader
		oneLink  bool // only the link between the two
		out, in  bool
		lasts    time.Duration // at least
	}{
		"isolated leader":   {out: true, in: true, lasts: 40 * time.Second},
		"mute leader":       {out: true},
		"deaf leader":       {in: true},
		"isolated follower": {follower: true, out: true, in: true},
		"bridge":            {oneLink: true, out: true, in: true, lasts: 5 * time.Second},
		"one-way bridge":    {oneLink: true, out: true, lasts: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withProbe(t, lateWithoutLeader, func(p *probe) {
				victim, other := p.roles()
				if c.follower {
					victim, other = other, victim
				}
				p.put(nil, probeKey, 0)
				old, due := p.version(victim, probeKey), time.After(c.lasts)
				for _, n := range p.Nodes() {
					if n == other || n != victim && !c.oneLink {
						p.Net.SetLink(victim.IP, n.IP, simnet.Link{Cut: c.out})
						p.Net.SetLink(n.IP, victim.IP, simnet.Link{Cut: c.in})
					}
				}
				if c.oneLink {
					p.resumeWithin(partitionLimit, nil)
				} else {
					checkMinority(p, victim, old, !c.in)
				}
				<-due
				p.resumeWithin(partitionLimit, nil)
				p.Net.Heal()
				healed := time.Now()
				p.AwaitReady()
				for _, n := range p.Nodes() {
					p.version(n, probeKey)
				}
				if took := time.Since(healed); took > healLimit {
					p.Fatalf("the nodes serve again after %s, want at most %s", took, healLimit)
				}
				p.awaitRecovery()
			})
		})
	}
}

// checkMinority checks a node that has just lost the others. old is its version of probeKey.
func checkMinority(p *probe, n *sim.Node, old int64, hears bool) {
	refusal := regexp.MustCompile(`"no_quorum"`)
	if hears { // of the next leader
		refusal = regexp.MustCompile(`"no_quorum"|"not_leader"`)
	}
	var refusals sync.WaitGroup
	defer refusals.Wait()
	writer, reader, hasty := directClient(p.Cluster), directClient(p.Cluster), directClient(p.Cluster)
	refusals.Go(func() { awaitRefusal(p.Cluster, writer, n, p.partition.AppendOne, refusal) })
	refusals.Go(func() {
		batch := p.partition.NewBatch(1, 100, false)
		batch.Timeout = 300 * time.Millisecond
		if _, err := p.partition.Append(hasty.RecorderAt(n), batch); err == nil {
			p.Fatalf("%s calls a record durable without a majority", n)
		}
	})
	p.resumeWithin(partitionLimit, n)
	latest := p.put(n, probeKey, 0)
	refusals.Go(func() { awaitRefusal(p.Cluster, reader, n, p.readKey, refusal) })
	var stale struct{ Cas int64 }
	p.Must(p.Admin.CallAt(n, "GET", "/kv/"+probeKey+"?stale=1", "").Decode(&stale))
	if stale.Cas < old || stale.Cas > latest {
		p.Fatalf("a stale read returns version %d, want %d to %d", stale.Cas, old, latest)
	}
	patient := p.NewClient("probe")
	patient.HTTP.Timeout = noQuorumLimit // a node that still hears a leader first tries to catch up
	p.Must(p.partition.ReadSome(patient.RecorderAt(n)))
}

// awaitRefusal repeats a step at a node until the answer matches refusal. It must not succeed.
func awaitRefusal(c *sim.Cluster, client *sim.Client, n *sim.Node, step history.Step, refusal *regexp.Regexp) {
	client.HTTP.Timeout = noQuorumLimit
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		err := step(client.RecorderAt(n))
		if err == nil || time.Since(began) > noQuorumLimit {
			c.Fatalf("%s has no majority, and the error after %s is %v", n, time.Since(began), err)
		}
		if refusal.MatchString(err.Error()) {
			c.Logf("refused after %s", time.Since(began))
			return
		}
	}
}

// TestLossyNetwork: between all nodes, packets take 50 to 200 ms and a third of them are lost. Writes continue, and
// there is no storm of elections.
func TestLossyNetwork(t *testing.T) {
	testenv.Slow(t)
	const duration, termLength = 20 * time.Second, 2 * time.Second
	withProbe(t, lateWithoutLeader, func(p *probe) {
		before, acknowledged := p.terms(nil), 0
		client, end := p.NewClient("probe"), time.Now().Add(duration)
		var writing sync.WaitGroup
		writing.Go(func() {
			for ; time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				if p.partition.AppendOne(client.Recorder()) == nil {
					acknowledged++
				}
			}
		})
		losePackets(p.Cluster, end)
		after := p.terms(nil)
		p.Net.Heal()
		writing.Wait()
		p.Logf("%d records are acknowledged, and the terms go from %v to %v", acknowledged, before, after)
		if acknowledged < 3 {
			p.Fatalf("writes have stopped")
		}
		for shard, term := range after {
			if elections := term - before[shard]; elections > int(duration/termLength) {
				p.Fatalf("shard %d has had %d elections in %s", shard, elections, duration)
			}
		}
		p.awaitRecovery()
	})
}

// losePackets delays all links until end. TCP shows a lost packet as a stall until its retransmission, which may be
// lost too.
func losePackets(c *sim.Cluster, end time.Time) {
	const retransmission = 200 * time.Millisecond
	for ; time.Now().Before(end); time.Sleep(retransmission) {
		for _, from := range c.Nodes() {
			for _, to := range c.Nodes() {
				if from != to {
					link := simnet.Link{Cut: c.Rand.IntN(3) == 0, Delay: 50 * time.Millisecond, Jitter: 150 * time.Millisecond}
					c.Net.SetLink(from.IP, to.IP, link)
				}
			}
		}
	}
}
