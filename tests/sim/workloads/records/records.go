// Package records appends, reads and deletes records over HTTP.
package records

import (
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

// Topic is the workload's topic. Records are deleted only from the last of its three partitions.
const Topic = "records"

// Workload checks that each partition is a linearizable log, that a retry with an idempotency key stores nothing twice,
// and that all nodes have the same records in the end.
func Workload() sim.Workload { return sim.Workload{Name: "records", Start: start} }

func start(c *sim.Cluster) (check func()) {
	c.CreateTopic(Topic, 3)
	plain, mixed, trimmed := history.NewPartition(Topic, 0), history.NewPartition(Topic, 1), history.NewPartition(Topic, 2)
	const pause = 400 * time.Millisecond
	c.GoRecorder("records/single", pause/2, plain.AppendOne)
	c.GoRecorder("records/single", pause, plain.AppendOne)
	for _, p := range []*history.Partition{mixed, trimmed} {
		c.GoRecorder("records/batches", pause, batches(p))
		c.GoRecorder("records/idempotent", pause, p.IdempotentProducer())
	}
	c.GoRecorder("records/trimmer", pause, trimmed.Trimmer(200))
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
