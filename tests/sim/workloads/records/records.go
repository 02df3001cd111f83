// Package records appends, reads and deletes records over HTTP.
package records

import (
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

const topic = "records"

// Workload checks that each partition is a linearizable log, that a retry with an idempotency key stores nothing twice,
// and that all nodes have the same records in the end.
func Workload() sim.Workload {
	return sim.Workload{Name: "records", Start: func(c *sim.Cluster) func() { return start(c, true) }}
}

// AppendOnly is Workload without deletions, after which each replica chooses where its segments end.
func AppendOnly() sim.Workload {
	return sim.Workload{Name: "records", Start: func(c *sim.Cluster) func() { return start(c, false) }}
}

func start(c *sim.Cluster, trims bool) (check func()) {
	c.CreateTopic(topic, 3)
	plain, mixed, trimmed := history.NewPartition(topic, 0), history.NewPartition(topic, 1), history.NewPartition(topic, 2)
	const pause = 400 * time.Millisecond
	c.GoRecorder("records/single", pause/2, plain.AppendOne)
	c.GoRecorder("records/single", pause, plain.AppendOne)
	for _, p := range []*history.Partition{mixed, trimmed} {
		c.GoRecorder("records/batches", pause, batches(p))
		c.GoRecorder("records/idempotent", pause, p.IdempotentProducer())
	}
	if trims {
		c.GoRecorder("records/trimmer", pause, trimmed.Trimmer(200))
	}
	all := []*history.Partition{plain, mixed, trimmed}
	c.GoRecorder("records/reader", pause, func(client *history.Client) error {
		return all[client.Rand.IntN(len(all))].ReadSome(client)
	})
	return func() {
		for _, p := range all {
			c.CheckPartition(p)
		}
	}
}

// batches appends small batches, and sometimes one that the raft log stores in a payload file.
func batches(p *history.Partition) history.Step {
	return func(c *history.Client) error {
		if c.Rand.IntN(30) > 0 {
			return p.Producer(12, 200)(c)
		}
		_, err := p.Append(c, p.NewBatch(3, history.MaxRecordBytes, false))
		return err
	}
}
