package kafkaclient

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/tests/sim"
)

// PollLimit is how long a step waits for the work of other clients.
const PollLimit = sim.ProgressLimit * 2 / 3

// Consumer reads all partitions of some topics from their start. It is for one goroutine.
type Consumer struct {
	cluster *sim.Cluster
	name    string
	client  *kgo.Client
	visit   func(*kgo.Record)
	cancel  context.CancelFunc
}

// NewConsumer returns a consumer on a new machine. Poll passes its records to visit.
func NewConsumer(
	c *sim.Cluster, name string, level kgo.IsolationLevel, visit func(*kgo.Record), topics ...string,
) *Consumer {
	ctx, cancel := context.WithCancel(context.Background())
	client := New(c, c.NewClient(name), kgo.WithContext(ctx), kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(level))
	return &Consumer{cluster: c, name: name, client: client, visit: visit, cancel: cancel}
}

// Poll reads until missing returns nil, for at most PollLimit. It returns the last result of missing.
// The simulation fails on any error that the client does not retry by itself.
func (c *Consumer) Poll(missing func() error) error {
	for began := time.Now(); ; {
		err := missing()
		if err == nil || time.Since(began) > PollLimit || c.cluster.Stopping() {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		fetches := c.client.PollFetches(ctx)
		cancel()
		fetches.EachError(func(topic string, partition int32, err error) {
			if !errors.Is(err, context.DeadlineExceeded) {
				c.cluster.Fatalf("%s: %s/%d: %v", c.name, topic, partition, err)
			}
		})
		fetches.EachRecord(c.visit)
	}
}

// Close stops fetching.
func (c *Consumer) Close() { c.cancel() }
