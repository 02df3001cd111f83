package protocols

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchOutcome returns the error, the ends of the partition and the number of records in the answer to Fetch.
func fetchOutcome(p kmsg.FetchResponseTopicPartition, from int64) string {
	return fmt.Sprintf("%s start=%d stable=%d end=%d records=%d", errorName(p.ErrorCode),
		p.LogStartOffset, p.LastStableOffset, p.HighWatermark, len(fetchedRecords(p, from)))
}

func compareFetchErrors(c *conversation) {
	topic := c.topic("t", 1)
	c.note("an empty partition", fetchOutcome(c.fetch(fetchRequest(topic, 0))[0], 0))
	c.produce(topic, batchOf("a", "b", "c", "d"))
	c.deleteRecords(topic, 0, 1)
	for _, from := range []int64{-1, 0, 1, 3, 4, 5} {
		c.note(fmt.Sprint("from offset ", from), fetchOutcome(c.fetch(fetchRequest(topic, from))[0], from))
	}
	c.note("an unknown topic", fetchOutcome(c.fetch(fetchRequest(c.name("missing"), 0))[0], 0))
	outcomes := make(map[int32]string)
	for _, p := range c.fetch(fetchRequest(topic, 1, 1)) {
		outcomes[p.Partition] = fetchOutcome(p, 1)
	}
	c.note("one of two partitions is unknown", outcomes)

	request := fetchRequest(topic, 1)
	request.IsolationLevel = 1
	p := c.fetch(request)[0]
	c.note("read_committed", fetchOutcome(p, 1), len(p.AbortedTransactions), p.PreferredReadReplica)
	request.SessionID, request.SessionEpoch = 12345, 3
	a := c.send(request).(*kmsg.FetchResponse)
	c.note("an unknown session", errorName(a.ErrorCode), a.SessionID, len(a.Topics))
}

func compareFetchByID(c *conversation) {
	topic := c.topic("t", 1)
	c.produce(topic, batchOf("a", "b"))
	listed := c.send(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
	known := listed.(*kmsg.MetadataResponse).Topics[0].TopicID
	for version := int16(lastFetchByName + 1); version <= 18; version++ {
		for i, id := range [][16]byte{known, {1, 2, 3}} {
			request := fetchRequest("", 1)
			request.Topics[0].TopicID = id
			a := c.sendVersion(version, request).(*kmsg.FetchResponse)
			c.note(fmt.Sprint("ID ", i, " in version ", version), errorName(a.ErrorCode), a.Topics[0].TopicID == id,
				fetchOutcome(a.Topics[0].Partitions[0], 1))
		}
	}
}

func compareFetchLimits(c *conversation) {
	topic := c.topic("t", 2)
	for i := range int32(6) {
		c.send(produceRequest(topic, i%2, batchOf(strings.Repeat("x", 1000)).encode()))
	}
	for _, limit := range []struct{ answer, partition int32 }{
		{1 << 20, 0}, {1 << 20, 10}, {1 << 20, 1500}, {1 << 20, 2500}, {0, 1 << 20}, {10, 1 << 20}, {4500, 1 << 20},
	} {
		request := fetchRequest(topic, 0, 0)
		request.MaxBytes = limit.answer
		for i := range request.Topics[0].Partitions {
			request.Topics[0].Partitions[i].PartitionMaxBytes = limit.partition
		}
		a := c.fetch(request)
		c.note(fmt.Sprintf("limits of %+v bytes", limit), fetchOutcome(a[0], 0), fetchOutcome(a[1], 0))
	}
}

// longWait is the time that a fetch may wait when a test expects it not to.
const longWait = 10 * time.Second

// waits sends a fetch that may wait for minBytes, calls meanwhile, and reports whether the fetch took all its time.
func (c *conversation) waits(request *kmsg.FetchRequest, minBytes int32, wait time.Duration, meanwhile func()) bool {
	c.t.Helper()
	request.MinBytes, request.MaxWaitMillis = minBytes, int32(wait.Milliseconds())
	request.SetVersion(c.versions[request.Key()])
	began := time.Now()
	c.write(request)
	meanwhile()
	if _, err := c.read(request); err != nil {
		c.t.Fatal(err)
	}
	return time.Since(began) > wait*9/10
}

func compareFetchWaits(c *conversation) {
	const short = 300 * time.Millisecond
	topic, producer, nothing := c.topic("t", 2), c.another(), func() {}
	// The pause lets the fetch begin to wait. If it has not by then, its answer is still the same.
	arrive := func() { time.Sleep(short); producer.produce(topic, batchOf(strings.Repeat("x", 1000))) }
	c.note("no records", c.waits(fetchRequest(topic, 0), 1, short, nothing))
	c.note("no records are needed", c.waits(fetchRequest(topic, 0), 0, longWait, nothing))
	c.note("no partitions", c.waits(fetchRequest(topic), 1, longWait, nothing))
	c.note("an error", c.waits(fetchRequest(topic, 0, 5), 1, longWait, nothing))
	c.note("a record arrives", c.waits(fetchRequest(topic, 0, 0), 1, longWait, arrive))
	c.note("too few records", c.waits(fetchRequest(topic, 0), 1500, short, nothing))
	c.note("the missing records arrive", c.waits(fetchRequest(topic, 0), 1500, longWait, arrive))
	for range 8 {
		c.produce(topic, batchOf(strings.Repeat("x", 1000)))
	}
	request := fetchRequest(topic, 0, 0)
	request.Topics[0].Partitions[0].PartitionMaxBytes = 5000
	c.note("a backlog fills the limit of its partition", c.waits(request, 5000, longWait, nothing))
	c.differs("fetch.min.bytes", "that limit is below the minimum", c.waits(request, 6000, 3*time.Second, nothing))
	request = fetchRequest(topic, 0, 0)
	request.MaxBytes = 5000
	c.note("a backlog fills the limit of the answer", c.waits(request, 5000, longWait, nothing))
}

func offsetOutcome(p kmsg.ListOffsetsResponseTopicPartition) string {
	return fmt.Sprintf("%s offset=%d timestamp=%d", errorName(p.ErrorCode), p.Offset, p.Timestamp)
}

func compareTimestamps(c *conversation) {
	topic := c.topic("t", 1)
	ask := func(state string, times ...int64) {
		for _, at := range times {
			c.note(fmt.Sprint(state, ", at ", at), offsetOutcome(c.listOffset(topic, 0, at)))
		}
	}
	ask("empty", -1, -2, -3, -4, -5, 0, 1000)
	c.produce(topic, batchAt(1000, 3000, 2000))
	c.produce(topic, batchAt(1500, 5000, 5000).with(func(b *wireBatch) { b.Attributes = 1 }))
	c.produce(topic, batchAt(4000, 5000, 500))
	ask("out of order", -1, -2, -3, -4, -5, 0, 1000, 1001, 2000, 3000, 3500, 5000, 5001)
	c.deleteRecords(topic, 0, 2)
	ask("without the first records", -2, -3, -4, 0, 1000, 2000)
	c.produce(topic, batchAt(6000))
	ask("with a newer record", -3, 5001)
	c.deleteRecords(topic, 0, -1)
	ask("without records", -1, -2, 0)
}

func compareOffsetErrors(c *conversation) {
	topic := c.topic("t", 1)
	c.produce(topic, batchAt(1000, 2000))
	c.note("an unknown topic", offsetOutcome(c.listOffset(c.name("missing"), 0, -1)))
	c.note("an unknown partition", offsetOutcome(c.listOffset(topic, 1, -1)))
	c.note("an unknown position", offsetOutcome(c.listOffset(topic, 0, -9)))
	for _, version := range []int16{1, 4, 6} {
		for _, at := range []int64{-1, -2, 1500} {
			a := c.sendVersion(version, listOffsetsRequest(topic, 0, at)).(*kmsg.ListOffsetsResponse)
			c.note(fmt.Sprint("version ", version, ", at ", at), offsetOutcome(a.Topics[0].Partitions[0]))
		}
	}
	for _, partition := range []int32{0, 1} {
		request := kmsg.NewPtrOffsetForLeaderEpochRequest()
		request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic:      topic,
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1}},
		}}
		p := c.send(request).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
		c.note(fmt.Sprint("the end of epoch 0 in partition ", partition), errorName(p.ErrorCode), p.LeaderEpoch, p.EndOffset)
	}
}
