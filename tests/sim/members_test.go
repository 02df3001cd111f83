package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/workloads/commits"
	"leat/tests/sim/workloads/keys"
	"leat/tests/sim/workloads/records"
	"leat/tests/sim/workloads/sinks"
	"leat/tests/sim/workloads/windows"
)

// storageWorkloads returns the workloads of records, keys and commits, followed by others and by equalRecords.
func storageWorkloads(others ...sim.Workload) []sim.Workload {
	all := append([]sim.Workload{records.Workload(), keys.Workload(), commits.Workload()}, others...)
	return append(all, equalRecords())
}

// TestSnapshots: a follower catches up from snapshots that are slow or interrupted, and from an empty disk.
func TestSnapshots(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, sim.Scenario{
		Workloads: storageWorkloads(), Faults: slices.Concat(faults.Snapshots(), faults.Named("rejoin")),
	}.Run)
}

// TestMembersUnderLoad: records, keys, commits and queries move with the members.
func TestMembersUnderLoad(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, sim.Scenario{Workloads: storageWorkloads(windows.Workload()), Faults: faults.Members()}.Run)
}

// TestSplitUnderLoad: a cluster with one data shard gets two more. Partitions, namespaces and queries move to them
// while nodes are killed.
func TestSplitUnderLoad(t *testing.T) {
	testenv.Slow(t)
	split := sim.Fault{
		Name: "split", Inject: addShardsAndKill,
		// A new cluster has a data shard for each node with the highest priority.
		Configure: func(s *server.Settings) { s.Nodes = strings.Replace(s.Nodes, ":1:", ":2:", 1) },
	}
	sim.Test(t, sim.Scenario{Workloads: storageWorkloads(sinks.Workload(3)), Faults: []sim.Fault{split}}.Run)
}

func addShardsAndKill(c *sim.Cluster) (heal func()) {
	if shards := c.AwaitSettled().Shards; len(shards) != 2 {
		c.Fatalf("the cluster begins with %d shards", len(shards))
	}
	for _, n := range c.Nodes() {
		n.Stop()
	}
	for _, n := range c.Nodes() {
		n.Settings.Nodes = strings.Replace(n.Settings.Nodes, ":2:", ":1:", 1)
		n.Start()
	}
	c.AwaitProgress(sim.ProgressLimit)
	c.Admin.Retry("POST", "/cluster/balance", "")
	for range 3 {
		c.Sleep(0, 2*time.Second)
		n := c.Shuffled()[0]
		sim.Kill(n)
		c.AwaitProgress(sim.ProgressLimit)
		n.Start()
		c.AwaitReady()
	}
	return func() {
		c.AwaitSettled()
		for _, topic := range []string{sinks.Input, sinks.Output(0)} {
			c.Within(sim.SettleLimit, topic+" is in several shards", func() error {
				var answer struct{ Detail []struct{ Leader string } }
				c.Must(c.Admin.Retry("GET", "/broker/topics/"+topic, "").Decode(&answer))
				if leaders := slices.Compact(answer.Detail); len(leaders) < 2 {
					return fmt.Errorf("its leaders are %v", leaders)
				}
				return nil
			})
		}
	}
}

// TestJoinDuringReads adds a member while all shards always have a read to confirm, and nobody writes.
func TestJoinDuringReads(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		c.AwaitSettled()
		setExactRoundTrip(c, zoneTrip)
		for _, n := range slices.Repeat(c.Nodes(), 3) {
			c.Go("reader", time.Millisecond, func(client *sim.Client) error {
				return client.CallAt(n, "GET", "/kv", "").Failure()
			})
		}
		c.AddMember().Start()
		c.AwaitSettled()
		c.StopClients()
	})
}
