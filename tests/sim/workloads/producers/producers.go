// Package producers has idempotent producers and live consumers of Kafka's protocol.
package producers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

const (
	topic      = "numbered"
	partitions = 3
)

// Workload checks that each record is stored once, in the order of its producer, at the offset that was acknowledged.
// No record or fetch may be refused, and what a consumer has read may never change.
func Workload() sim.Workload { return sim.Workload{Name: "kafka-records", Start: start} }

func start(c *sim.Cluster) (check func()) {
	c.CreateTopic(topic, partitions)
	producers := []*producer{startProducer(c, "a"), startProducer(c, "b")}
	consumers := []*consumer{newConsumer(c, kgo.ReadUncommitted()), newConsumer(c, kgo.ReadCommitted())}
	for _, r := range consumers {
		c.Go(consumerName, 500*time.Millisecond, r.step)
	}
	return func() {
		var sent [partitions]int
		var acknowledged []*kgo.Record
		for _, p := range producers {
			testenv.Succeeds(c.T, "the last records are acknowledged", p.flush)
			acknowledged = append(acknowledged, p.acknowledged...)
			for i, n := range p.sent {
				sent[i] += n
			}
		}
		for _, r := range append(consumers, newConsumer(c, kgo.ReadUncommitted())) {
			testenv.Succeeds(c.T, "a consumer has all records", func() error { return r.readTo(sent) })
			r.compare(acknowledged)
			r.Close()
		}
		for _, n := range c.Nodes() {
			testenv.Succeeds(c.T, n.ID+" has the same records", func() error { return compareNode(c, n, consumers[0].values) })
		}
		c.Logf("kafka-records: %d records", len(acknowledged))
	}
}

func compareNode(c *sim.Cluster, n *sim.Node, values [partitions][]string) error {
	for partition, want := range values {
		got, err := kafkaclient.ReadOverHTTP(c.Admin, n, topic, partition)
		if err != nil {
			return err
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("partition %d has %q, want %q", partition, got, want)
		}
	}
	return nil
}

// producer sends its name with the numbers 0, 1, 2, … to each partition.
type producer struct {
	cluster      *sim.Cluster
	name         string
	client       *kgo.Client
	sent         [partitions]int
	acknowledged []*kgo.Record // may be read after a successful flush
}

func startProducer(c *sim.Cluster, name string) *producer {
	const role = "kafka/records/producer"
	p := &producer{cluster: c, name: name}
	p.client = kafkaclient.New(c, c.NewClient(role), kgo.StopProducerOnDataLossDetected())
	_, _, err := p.client.ProducerID(context.Background())
	c.Must(err)
	c.Go(role, 800*time.Millisecond, p.step)
	return p
}

// step sends records faster than they are acknowledged, so that a partition has several batches in flight.
func (p *producer) step(at *sim.Client) error {
	for _, partition := range at.Rand.Perm(partitions) {
		for range 1 + at.Rand.IntN(3) {
			value := fmt.Appendf(nil, "%s %d", p.name, p.sent[partition])
			p.sent[partition]++
			record := &kgo.Record{Topic: topic, Partition: int32(partition), Value: value}
			p.client.Produce(context.Background(), record, p.answered)
			time.Sleep(time.Duration(at.Rand.Int64N(int64(time.Millisecond))))
		}
	}
	return p.flush()
}

func (p *producer) answered(r *kgo.Record, err error) {
	if err != nil {
		p.cluster.Fatalf("%s/%d refuses the record %q: %v", topic, r.Partition, r.Value, err)
	}
	p.acknowledged = append(p.acknowledged, r)
}

func (p *producer) flush() error {
	ctx, cancel := context.WithTimeout(context.Background(), sim.RequestTimeout)
	defer cancel()
	if p.client.Flush(ctx) != nil {
		return fmt.Errorf("%d records are not acknowledged", p.client.BufferedProduceRecords())
	}
	return nil
}
