package protocols

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func recordScenarios() []scenario {
	return []scenario{
		{"features that Leat lacks", compareFeatures},
		{"records", compareRecords},
		{"invalid batches", compareInvalidBatches},
		{"produce requests", compareProduceRequests},
		{"sequences of a producer", compareSequences},
		{"unknown producers", compareUnknownProducers},
		{"fetch errors", compareFetchErrors},
		{"fetch by ID", compareFetchByID},
		{"fetch limits", compareFetchLimits},
		{"fetches that wait", compareFetchWaits},
		{"offsets at timestamps", compareTimestamps},
		{"errors of ListOffsets", compareOffsetErrors},
	}
}

func compareFeatures(c *conversation) {
	c.differs("KIP-890", "EndTxn can raise the epoch", commonVersions(c.t, c.address)[kmsg.EndTxn.Int16()] >= 5)
	c.note("ConsumerGroupHeartbeat is offered", c.offers(kmsg.ConsumerGroupHeartbeat))

	topic := c.topic("t", 1)
	c.note("a compressed batch", c.produce(topic, batchOf("a").with(func(b *wireBatch) { b.Attributes = 1 })))
	record := fetchedRecords(c.fetch(fetchRequest(topic, 0))[0], 0)[0]
	c.differs("without compression", "its compression", record.Attrs.CompressionType())
	c.produce(topic, batchOf("b", "c").with(func(b *wireBatch) { b.Attributes = 1 }))
	c.note("the compression of two records", fetchedRecords(c.fetch(fetchRequest(topic, 2))[0], 2)[0].Attrs.CompressionType())
	c.differs("leader epochs", "its leader epoch", record.LeaderEpoch)

	request := fetchRequest(topic, 0)
	request.SessionEpoch = 0
	c.differs("fetch sessions", "a session is created", c.send(request).(*kmsg.FetchResponse).SessionID != 0)
}

// compareRecords reads back everything that a record can have.
func compareRecords(c *conversation) {
	topic, b := c.topic("t", 1), batchAt(someTime, someTime-5, 0, someTime+7, someTime)
	b.records[0].Key, b.records[0].Value = []byte{}, []byte{}
	b.records[1].Key, b.records[1].Value = []byte{0xFF, 0}, nil
	b.records[2].Headers = []kmsg.Header{{Key: "h", Value: []byte{0xFF}}, {Key: "h"}, {Key: "e", Value: []byte{}}}
	b.records[3].Headers = []kmsg.Header{{Key: "", Value: []byte("no name")}}
	b.records[4].Value = nil
	c.note("produce", c.produce(topic, b))
	for _, version := range []int16{4, 7, 11, 12} {
		p := c.sendVersion(version, fetchRequest(topic, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		c.note(fmt.Sprint("fetch in version ", version), fetchOutcome(p, 0))
	}
	for _, r := range fetchedRecords(c.fetch(fetchRequest(topic, 0))[0], 0) {
		c.note(fmt.Sprint("record ", r.Offset), fmt.Sprintf("%#v %#v %#v", r.Key, r.Value, r.Headers),
			r.Timestamp.UnixMilli(), r.Attrs.TimestampType())
	}
	c.note("a record without a timestamp", c.produce(topic, batchAt(-1)))
	c.differs("without a timestamp", "it is read without one", c.timestampAt(topic, 5) == -1)
	c.note("a batch that begins without a timestamp", c.produce(topic, batchAt(-1, someTime)))
	c.note("the timestamp of its second record", c.timestampAt(topic, 7))
	c.note("a timestamp before 1970", c.produce(topic, batchAt(-5000)))
	c.differs("before 1970", "it is read as it was sent", c.timestampAt(topic, 8) == -5000)
}

func (c *conversation) timestampAt(topic string, offset int64) int64 {
	return fetchedRecords(c.fetch(fetchRequest(topic, offset))[0], offset)[0].Timestamp.UnixMilli()
}

func compareInvalidBatches(c *conversation) {
	topic, good := c.topic("t", 1), batchOf("a", "b").encode()
	changed := func(change func(*wireBatch)) []byte { return batchOf("a", "b").with(change).encode() }
	for _, b := range []struct {
		what  string
		bytes []byte
	}{
		{"a wrong checksum", append(slices.Clone(good[:len(good)-1]), 1)},
		{"a batch that is cut short", good[:len(good)-3]},
		{"less than a header", good[:10]},
		{"no bytes", []byte{}},
		{"two batches", slices.Concat(good, good)},
		{"no records", batchOf().encode()},
		{"format 1", changed(func(b *wireBatch) { b.Magic = 1 })},
		{"format 3", changed(func(b *wireBatch) { b.Magic = 3 })},
		{"a count that is too high", changed(func(b *wireBatch) { b.NumRecords, b.LastOffsetDelta = 3, 2 })},
		{"a count that is too low", changed(func(b *wireBatch) { b.NumRecords, b.LastOffsetDelta = 1, 0 })},
		{"a wrong last offset", changed(func(b *wireBatch) { b.LastOffsetDelta = 5 })},
		{"a gap in the offsets", changed(func(b *wireBatch) { b.records[1].OffsetDelta = 4 })},
		{"a control batch", changed(func(b *wireBatch) { b.Attributes = 0x20 })},
		{"a producer without a sequence", changed(func(b *wireBatch) { b.from(5, 0, -1) })},
		{"a record of 2 MiB", batchOf(strings.Repeat("x", 2<<20)).encode()},
	} {
		c.note(b.what, produceOutcome(c.send(produceRequest(topic, 0, b.bytes))))
	}
	c.note("the end of the partition", c.listOffset(topic, 0, -1).Offset)
	request := produceRequest(topic, 0, good)
	request.Acks = 2
	c.differs("accepts some requests", "acks=2", produceOutcome(c.send(request)))

	compacted := c.topic("compacted", 1, "cleanup.policy=compact")
	c.note("no key in a compacted topic", c.produce(compacted, batchOf("a")))
}

func compareProduceRequests(c *conversation) {
	topic, batch := c.topic("t", 2), batchOf("a", "b").encode()
	for version := int16(3); version <= c.versions[0]; version++ {
		p := c.sendVersion(version, produceRequest(topic, 0, batch)).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		c.note(fmt.Sprint("version ", version), errorName(p.ErrorCode), p.BaseOffset, p.LogAppendTime, p.LogStartOffset)
	}
	c.note("an unknown topic", produceOutcome(c.send(produceRequest(c.name("missing"), 0, batch))))
	c.note("an invalid name", produceOutcome(c.send(produceRequest("a b", 0, batch))))
	c.note("an unknown partition", produceOutcome(c.send(produceRequest(topic, 2, batch))))
	c.note("a negative partition", produceOutcome(c.send(produceRequest(topic, -1, batch))))

	request := produceRequest(topic, 1, batch)
	request.Acks = 1
	c.note("acks=1", produceOutcome(c.send(request)))
	request.TimeoutMillis = 0
	c.note("acks=1 without a timeout", produceOutcome(c.send(request)))
	request.Acks, request.TimeoutMillis = 0, 60_000
	c.write(request)
	c.note("the end after acks=0", c.listOffset(topic, 1, -1).Offset)
	request.Topics[0].Partitions[0].Partition = 2
	c.write(request)
	_, err := c.read(request)
	c.note("an error with acks=0 closes the connection", err)

	request = produceRequest(topic, 1, batch)
	request.Topics[0].Partitions = append(request.Topics[0].Partitions,
		kmsg.ProduceRequestTopicPartition{Partition: 7, Records: batch})
	outcomes := make(map[int32]string)
	for _, p := range c.send(request).(*kmsg.ProduceResponse).Topics[0].Partitions {
		outcomes[p.Partition] = fmt.Sprint(errorName(p.ErrorCode), " ", p.BaseOffset)
	}
	c.note("one of two partitions is unknown", outcomes)
}

// newProducer returns the ID of a new idempotent producer.
func (c *conversation) newProducer() int64 {
	c.t.Helper()
	for {
		a := c.send(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse)
		if name := errorName(a.ErrorCode); name == "NONE" {
			return a.ProducerID
		} else if name != "COORDINATOR_LOAD_IN_PROGRESS" { // Kafka has yet to reserve its first IDs
			c.t.Fatalf("InitProducerId: %s", name)
		}
	}
}

func compareSequences(c *conversation) {
	topic, id := c.topic("t", 1), c.newProducer()
	send := func(what string, epoch int16, sequence int32, records int) {
		c.note(what, c.produce(topic, batchOf(slices.Repeat([]string{"v"}, records)...).from(id, epoch, sequence)))
	}
	send("the first batch", 0, 0, 2)
	send("the same again", 0, 0, 2)
	send("a gap", 0, 3, 1)
	send("the batch after the gap", 0, 4, 1)
	send("an overlap", 0, 1, 2)
	send("the same sequence with more records", 0, 0, 3)
	for i := range int32(5) {
		send("the next batch", 0, 2+i, 1)
	}
	send("the fifth last again", 0, 2, 1)
	send("the sixth last again", 0, 0, 2)
	send("a new epoch that does not begin with 0", 1, 7, 1)
	send("a new epoch", 1, 0, 1)
	send("the old epoch", 0, 7, 1)
	send("a batch of the old epoch again", 0, 6, 1)

	c.note("a batch that is too large", c.produce(topic, batchOf(strings.Repeat("x", 2<<20)).from(id, 1, 1)))
	c.differs("NOT_ENOUGH_REPLICAS", "the batch after it", c.produce(topic, batchOf("v").from(id, 1, 2)))
	send("a smaller one in its place", 1, 1, 1)
	send("a gap after that", 1, 5, 1)

	again := kmsg.NewPtrInitProducerIDRequest()
	again.ProducerID, again.ProducerEpoch = id, 1
	a := c.send(again).(*kmsg.InitProducerIDResponse)
	c.note("InitProducerId with the old ID", errorName(a.ErrorCode), a.ProducerID == id, a.ProducerEpoch)
}

// compareUnknownProducers has producers go on in partitions that know nothing of them, or have none of their records.
func compareUnknownProducers(c *conversation) {
	topic, id := c.topic("t", 1), c.newProducer()
	c.note("the first batch", c.produce(topic, batchOf("a").from(id, 0, 0)))
	c.note("delete its record", c.deleteRecords(topic, 0, -1))
	c.note("the next batch", c.produce(topic, batchOf("b").from(id, 0, 1)))

	other := c.newProducer()
	c.note("a producer that begins in the middle", c.produce(topic, batchOf("a", "b").from(other, 3, math.MaxInt32-1)))
	c.note("the same again", c.produce(topic, batchOf("a", "b").from(other, 3, math.MaxInt32-1)))
	c.note("after the highest sequence comes 0", c.produce(topic, batchOf("c").from(other, 3, 0)))

	c.note("delete the topic", c.deleteTopic(topic))
	c.topic("t", 1)
	c.note("the next batch in a new topic of that name", c.produce(topic, batchOf("c").from(id, 0, 2)))

	for range 1100 {
		c.produce(topic, batchOf("job").from(c.newProducer(), 0, 0))
	}
	c.note("the same again after many other producers", c.produce(topic, batchOf("c").from(id, 0, 2)))
	c.note("the next one", c.produce(topic, batchOf("d").from(id, 0, 3)))
}
