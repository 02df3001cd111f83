package protocols

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The tests in this file repeat the most important answers of the comparison with Apache Kafka without Java.

// TestKafkaBatchAfterFailure sends the second batch of an idempotent producer after its first one has failed. The second
// is neither stored nor refused for good, and the producer goes on after its topic has been replaced.
func TestKafkaBatchAfterFailure(t *testing.T) {
	t.Parallel()
	c := converse(t, startKafka(t, t.TempDir(), 0).address())
	id := c.newProducer()
	want := func(sequence int32, value, want string) {
		t.Helper()
		if got := c.produce("t", batchOf(value).from(id, 0, sequence)); got != want {
			t.Errorf("batch %d: %s, want %s", sequence, got, want)
		}
	}
	want(0, "v", "UNKNOWN_TOPIC_OR_PARTITION -1")
	c.topic("t", 1)
	want(1, "v", "NOT_ENOUGH_REPLICAS -1")
	want(0, "v", "NONE 0")
	want(1, strings.Repeat("x", 2<<20), "MESSAGE_TOO_LARGE -1")
	want(2, strings.Repeat("x", 100_000), "NOT_ENOUGH_REPLICAS -1") // large requests take another path
	want(1, "v", "NONE 1")
	want(3, "v", "OUT_OF_ORDER_SEQUENCE_NUMBER -1")
	c.deleteTopic("t")
	c.topic("t", 1)
	want(2, "v", "NONE 0")
	want(2, "v", "NONE 0")
}

func TestKafkaOffsetsAtTimestamps(t *testing.T) {
	t.Parallel()
	c := converse(t, startKafka(t, t.TempDir(), 0).address())
	c.produce(c.topic("t", 1), batchAt(1000, 3000, 2000, 5000, 5000, 500))
	for at, want := range map[int64]string{0: "0 1000", 1500: "1 3000", 5000: "3 5000", 5001: "-1 -1", -3: "3 5000"} {
		if p := c.listOffset("t", 0, at); p.ErrorCode != 0 || fmt.Sprint(p.Offset, p.Timestamp) != want {
			t.Errorf("at %d: %s, want %s", at, offsetOutcome(p), want)
		}
	}
}

// TestKafkaFetchMinBytes lets a fetch wait only while it has all records and they are too few.
func TestKafkaFetchMinBytes(t *testing.T) {
	t.Parallel()
	const enough, long = 20_000, time.Minute
	c := converse(t, startKafka(t, t.TempDir(), 0).address())
	c.topic("t", 2)
	producer := c.another()
	add := func() { producer.produce("t", batchOf(strings.Repeat("x", enough*3/4))) }
	add()
	if !c.waits(fetchRequest("t", 0), enough, 200*time.Millisecond, func() {}) {
		t.Error("a fetch does not wait for its minimum")
	}
	// The pause lets the fetch begin to wait. If it has not by then, its answer is still the same.
	if c.waits(fetchRequest("t", 0), enough, long, func() { time.Sleep(200 * time.Millisecond); add() }) {
		t.Error("a fetch waits although the missing records have arrived")
	}
	for _, limit := range []struct{ partition, answer int32 }{{enough, 1 << 20}, {1 << 20, enough}, {10, 1 << 20}} {
		request := fetchRequest("t", 0, 0)
		request.MaxBytes, request.Topics[0].Partitions[0].PartitionMaxBytes = limit.answer, limit.partition
		if c.waits(request, enough, long, func() {}) {
			t.Errorf("a fetch with limits of %+v bytes waits despite a backlog", limit)
		}
	}
}
