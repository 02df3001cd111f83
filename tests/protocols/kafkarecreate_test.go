package protocols

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestKafkaRecreatedTopic follows the manual's advice for franz-go, which never adopts the new ID of a topic by itself.
func TestKafkaRecreatedTopic(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	c := converse(t, n.address())
	c.produce(c.topic("t", 1), batchOf("old", "old"))
	consumer := n.client(t, kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"), kgo.MetadataMinAge(100*time.Millisecond))
	poll(t, consumer, 2)
	c.sendVersion(5, &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}})
	c.produce(c.topic("t", 1), batchOf("a", "b", "c"))
	if got := consumer.PollFetches(nodetest.Deadline(t)); !errors.Is(got.Err(), kerr.UnknownTopicID) {
		t.Fatalf("the consumer gets %d records and the error %v", got.NumRecords(), got.Err())
	}
	consumer.PurgeTopicsFromClient("t")
	consumer.AddConsumeTopics("t")
	c.expect("the first record", string(poll(t, consumer, 3)[0].Value), "a")
}
