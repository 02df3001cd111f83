package sim_test

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/api"
	"leat/cmd/server"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/tests/sim"
)

// awaitUnserved waits until /cluster, /metrics and /ready of a node give one reason for all shards, "" for none.
func awaitUnserved(c *sim.Cluster, n *sim.Node, want bus.Reason, limit time.Duration) {
	c.Within(limit, fmt.Sprintf("%s reports %q", n, want), func() error {
		time.Sleep(250 * time.Millisecond)
		state, err := c.State(n)
		if err != nil {
			return err
		}
		for _, s := range state.Shards {
			if s.Unserved != want {
				return fmt.Errorf("shard %d has %q", s.Shard, s.Unserved)
			}
		}
		ready := c.Admin.CallAt(n, "GET", "/ready", "")
		if want == "" {
			return ready.Failure()
		}
		if ready.Status != 503 || !strings.Contains(string(ready.Body), fmt.Sprintf(`"reason":%q`, want)) {
			return fmt.Errorf("/ready gives %s", ready)
		}
		line := fmt.Sprintf(`leat_shard_unserved{reason=%q,shard="2"} 1`, want)
		if !strings.Contains(string(c.Admin.CallAt(n, "GET", "/metrics", "").Body), line) {
			return fmt.Errorf("the metrics lack %s", line)
		}
		return nil
	})
}

// stayReady checks that the nodes are ready for a time.
func stayReady(c *sim.Cluster, span time.Duration, nodes ...*sim.Node) {
	for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		for _, n := range nodes {
			c.Must(c.Admin.CallAt(n, "GET", "/ready", "").Failure())
		}
	}
}

// awaitThreeReplicas balances a new cluster, and waits until it has removed the surplus replicas of its data shards.
func awaitThreeReplicas(c *sim.Cluster) {
	c.CreateTopic("everywhere", 2*len(c.Nodes())) // so that each replica applies an entry
	c.Must(c.Admin.Retry("POST", "/cluster/balance", "").Failure())
	absent := regexp.MustCompile(`leat_shard_applied_index\S+ 0\n`)
	surplus := (len(c.AwaitSettled().Shards) - 1) * (len(c.Nodes()) - 3)
	c.Within(time.Minute, "each data shard has three replicas", func() error {
		time.Sleep(time.Second)
		left := surplus
		for _, n := range c.Nodes() {
			left -= len(absent.FindAll(c.Admin.CallAt(n, "GET", "/metrics", "").Body, -1))
		}
		if left != 0 {
			return fmt.Errorf("%d are left to remove", left)
		}
		return nil
	})
	c.AwaitSettled()
}

// TestCutOffNodeIsNotReady also covers shards without a replica on the node, in the cluster of five.
func TestCutOffNodeIsNotReady(t *testing.T) {
	cut, firewall := simnet.Link{Cut: true}, simnet.Link{Firewall: true}
	for name, f := range map[string]struct {
		nodes   int
		out, in simnet.Link
	}{
		"isolated":          {5, cut, cut},
		"mute":              {nodes: 3, out: cut},
		"outgoing firewall": {nodes: 3, out: firewall},
		"incoming firewall": {nodes: 3, in: firewall},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				c := sim.Start(t, seed, f.nodes)
				awaitThreeReplicas(c)
				nodes := c.Shuffled()
				victim, others := nodes[0], nodes[1:]
				for _, n := range others {
					c.Net.SetLink(victim.IP, n.IP, f.out)
					c.Net.SetLink(n.IP, victim.IP, f.in)
				}
				awaitUnserved(c, victim, bus.CutOff, 15*time.Second)
				for _, n := range others {
					awaitUnserved(c, n, "", healLimit)
				}
				for range 10 {
					awaitUnserved(c, victim, bus.CutOff, 0)
				}
				c.Net.Heal()
				awaitUnserved(c, victim, "", sim.ProgressLimit)
			})
		})
	}
}

func TestShardWithoutMajorityLeavesNodesReady(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 5)
		awaitThreeReplicas(c)
		survivor, lost := c.Replicas(2)
		c.Transfer(bus.MetaShard, survivor)
		rest := slices.DeleteFunc(c.Nodes(), func(n *sim.Node) bool { return slices.Contains(lost, n) })
		sim.Kill(lost...)
		c.AwaitReady()
		stayReady(c, 8*time.Second, rest...)
		for _, n := range rest {
			if state, err := c.State(n); err != nil || state.Shards[1].Unserved != bus.NoLeader {
				c.Fatalf("%s reports %+v, %v", n, state.Shards, err)
			}
		}
	})
}

func TestSlowNodeStaysReady(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		c.AwaitSettled()
		leader, followers := c.Replicas(bus.MetaShard)
		c.Transfer(bus.MetaShard, leader)
		slow := followers[0]
		slow.Disk.SetSyncDelay(200 * time.Millisecond)
		for _, n := range []*sim.Node{leader, followers[1]} {
			c.Net.SetLinks(slow.IP, n.IP, simnet.Link{Delay: 100 * time.Millisecond})
		}
		for i := range 20 {
			c.Must(c.Admin.Retry("POST", fmt.Sprintf("/kv/space%d/key", i), "value").Failure())
			stayReady(c, time.Second, c.Nodes()...)
		}
	})
}

func TestHangingDisk(t *testing.T) {
	quiet := func(s *server.Settings) { s.CompareEvery = "1h" } // a node that syncs does not probe its disk
	for _, nodes := range []int{1, 3} {
		for _, idle := range []bool{false, true} {
			t.Run(fmt.Sprintf("nodes=%d,idle=%v", nodes, idle), func(t *testing.T) {
				sim.Test(t, func(t *testing.T, seed uint64) { testHangingDisk(sim.Start(t, seed, nodes, quiet), idle) })
			})
		}
	}
}

func testHangingDisk(c *sim.Cluster, idle bool) {
	nodes := c.Shuffled()
	victim, ctx := nodes[0], c.T.Context()
	write := func(n *sim.Node) sim.Response { return c.Admin.CallAt(n, "POST", "/kv/space/key", "value") }
	config, err := pgconn.ParseConfig("postgres://leat@" + victim.Address(sim.SQLPort) + "/leat?sslmode=disable")
	c.Must(err)
	config.DialFunc = c.Admin.Host.DialContext
	session, err := pgconn.ConnectConfig(ctx, config)
	c.Must(err)
	defer session.Close(ctx)
	if len(nodes) > 1 {
		c.AwaitSettled()
		c.Transfer(2, victim)
	}
	watcher := c.NewClient("watcher")
	watcher.HTTP.Timeout = time.Minute
	watch, err := watcher.HTTP.Get(victim.URL() + "/kv/space?watch=true")
	if err != nil || watch.ContentLength >= 0 {
		c.Fatalf("a watch gives %v, %v", watch, err)
	}
	defer watch.Body.Close()

	if idle {
		victim.Disk.HangProbe() // raft goes on, so the node has to give up its shards by itself
	} else {
		victim.Disk.Hang()
		write(victim)
	}
	awaitUnserved(c, victim, bus.DiskHangs, 20*time.Second)
	if len(nodes) == 1 { // its clients wait for the disk
		time.Sleep(10 * time.Second)
		time.AfterFunc(time.Second, victim.Disk.Heal)
		c.Must(write(victim).Failure())
		c.Must(session.Ping(ctx))
		awaitUnserved(c, victim, "", healLimit)
		return
	}
	noticed := time.Now()
	if r := write(victim); r.Code() != "not_ready" || time.Since(noticed) > time.Second {
		c.Fatalf("a write gives %s after %s", r, time.Since(noticed))
	}
	if _, err := pgconn.ConnectConfig(ctx, config); !strings.Contains(fmt.Sprint(err), "57P03") {
		c.Fatalf("a new session gets %v", err)
	}
	_, err = io.Copy(io.Discard, watch.Body)
	if time.Since(noticed) > 7*time.Second {
		c.Fatalf("the watch has ended after %s: %v", time.Since(noticed), err)
	}
	if _, err := session.ReceiveMessage(ctx); !strings.Contains(fmt.Sprint(err), "disk of this node") {
		c.Fatalf("an open session gets %v", err)
	}
	for _, n := range nodes {
		c.Within(healLimit, "the others lead", func() error { return checkReplaced(c, n, victim) })
	}
	c.Must(write(nodes[1]).Failure())
	victim.Disk.Heal()
	awaitUnserved(c, victim, "", healLimit)
	c.Within(healLimit, "the node writes again", func() error { return write(victim).Failure() })
}

// checkReplaced returns nil if n knows that the disk of a node hangs, and other leaders for all shards.
func checkReplaced(c *sim.Cluster, n, hanging *sim.Node) error {
	state, err := c.State(n)
	for _, s := range state.Shards {
		if s.LeaderID == nil || *s.LeaderID == hanging.ID {
			return fmt.Errorf("%s knows no other leader of shard %d", n, s.Shard)
		}
	}
	for _, m := range state.Nodes {
		if slices.Contains(m.Unserved, api.UnservedShard{Shard: 2, Reason: bus.DiskHangs}) != (m.ID == hanging.ID) {
			return fmt.Errorf("%s reports %v of %s", n, m.Unserved, m.ID)
		}
	}
	return err
}
