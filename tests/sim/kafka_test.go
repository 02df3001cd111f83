package sim_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/workloads/producers"
	"leat/tests/sim/workloads/transactions"
)

// TestIdempotentProducers kills the leader of each data shard under Kafka's producers. Besides the checks of the
// workload, all replicas have to store the same bytes.
func TestIdempotentProducers(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		check := producers.Workload().Start(c)
		for _, shard := range []uint64{2, 3, 4} {
			c.AwaitProgress(sim.ProgressLimit)
			leader, _ := c.Replicas(shard)
			killAndRestart(c, leader)
		}
		c.StopClients()
		check()
		c.AwaitSettled()
		for _, n := range c.Nodes() {
			n.Stop()
		}
		checkEqualSegments(c)
	})
}

// killAndRestart keeps a node down until all clients have made progress without it.
func killAndRestart(c *sim.Cluster, n *sim.Node) {
	sim.Kill(n)
	c.AwaitProgress(sim.ProgressLimit)
	n.Start()
	c.AwaitReady()
}

// TestTransactionsInGrowthAndRestore kills nodes while the bank's partitions move to two new nodes. Then the cluster is
// replaced by a backup under the running tellers. The commits that were acknowledged before the backup have to survive.
// A transaction with records from before and after the backup must not commit with only the former.
func TestTransactionsInGrowthAndRestore(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		bank := transactions.Open(c)
		bank.StartTellers()
		consumer := bank.StartConsumer()
		growUnderKills(c)
		c.StopClients()
		bank.Audit(consumer)

		bank.StartTellers()
		c.AwaitProgress(sim.ProgressLimit)
		divided, err := kafkaclient.NewTransactor(c, c.Admin, "divided", time.Hour)
		c.Must(err)
		c.Must(bank.Post(divided))
		rollBack := bank.Mark()
		backup := c.Admin.Retry("GET", "/cluster/backup", "").Body
		c.Must(bank.Post(divided))
		c.AwaitProgress(sim.ProgressLimit)
		sim.Kill(c.Nodes()...)
		time.Sleep(time.Second) // the last acknowledgements arrive
		rollBack()
		c.Restore(backup)
		consumer = bank.StartConsumer()
		c.AwaitSettled()
		if err := divided.End(kgo.TryCommit); !errors.Is(err, kerr.InvalidProducerIDMapping) {
			t.Fatalf("the commit of a transaction that the backup has only a part of: %v", err)
		}
		c.AwaitProgress(sim.ProgressLimit)
		c.StopClients()
		bank.Audit(consumer)
	})
}

// growUnderKills adds two nodes, and kills a node as soon as partitions begin to move to each new shard.
func growUnderKills(c *sim.Cluster) {
	for range 2 {
		c.AwaitProgress(sim.ProgressLimit)
		c.AddMember().Start()
		testenv.Eventually(c.T, "a shard is added", func() bool {
			state, _ := c.State(c.Nodes()[0])
			return len(state.Shards) > len(c.Nodes())
		})
		c.Sleep(0, 500*time.Millisecond)
		killAndRestart(c, c.Shuffled()[0])
		c.AwaitSettled()
	}
	if !slices.ContainsFunc(c.Nodes(), func(n *sim.Node) bool { return len(n.Glob("shards/[56]*/p/[123]-*/*")) > 0 }) {
		c.Fatalf("no partition of the first three topics has moved to a new shard")
	}
}
