package protocols

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// someTime is the timestamp of records whose time does not matter, in milliseconds.
const someTime = 1_700_000_000_000

// wireBatch is a record batch that a test can change, also into an invalid one, before it is encoded.
type wireBatch struct {
	kmsg.RecordBatch
	records []kmsg.Record
}

// batchOf returns a batch with a record for each value.
func batchOf(values ...string) *wireBatch {
	b := &wireBatch{RecordBatch: kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(len(values) - 1), NumRecords: int32(len(values)),
		FirstTimestamp: someTime, MaxTimestamp: someTime, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}}
	for i, value := range values {
		b.records = append(b.records, kmsg.Record{OffsetDelta: int32(i), Value: []byte(value)})
	}
	return b
}

// batchAt returns a batch with a record for each timestamp.
func batchAt(timestamps ...int64) *wireBatch {
	b := batchOf(slices.Repeat([]string{"v"}, len(timestamps))...)
	b.FirstTimestamp, b.MaxTimestamp = timestamps[0], slices.Max(timestamps)
	for i, ms := range timestamps {
		b.records[i].TimestampDelta64 = ms - timestamps[0]
	}
	return b
}

// from makes it the batch of an idempotent producer.
func (b *wireBatch) from(producer int64, epoch int16, sequence int32) *wireBatch {
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, epoch, sequence
	return b
}

func (b *wireBatch) with(change func(*wireBatch)) *wireBatch {
	change(b)
	return b
}

// encode returns the batch with its length and checksum. It compresses the records if the attributes say gzip.
func (b *wireBatch) encode() []byte {
	header := b.RecordBatch
	for _, r := range b.records {
		fields := r.AppendTo(nil)[1:] // without the length, which is 0
		header.Records = append(binary.AppendVarint(header.Records, int64(len(fields))), fields...)
	}
	if header.Attributes&7 == 1 {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(header.Records)
		_ = w.Close()
		header.Records = packed.Bytes()
	}
	out := header.AppendTo(nil)
	binary.BigEndian.PutUint32(out[8:], uint32(len(out)-12))
	binary.BigEndian.PutUint32(out[17:], crc32.Checksum(out[21:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

func produceRequest(topic string, partition int32, batch []byte) *kmsg.ProduceRequest {
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 60_000
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}
	return request
}

// produceOutcome returns the error and the offset of the first partition in the answer to Produce, such as "NONE 3".
func produceOutcome(response kmsg.Response) string {
	p := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return fmt.Sprint(errorName(p.ErrorCode), " ", p.BaseOffset)
}

// produce sends a batch to partition 0, and returns the answer as produceOutcome does.
func (c *conversation) produce(topic string, b *wireBatch) string {
	c.t.Helper()
	return produceOutcome(c.send(produceRequest(topic, 0, b.encode())))
}

// fetchRequest asks for partition 0, 1 and so on from these offsets, without waiting.
func fetchRequest(topic string, offsets ...int64) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.MaxBytes, request.SessionEpoch = -1, 50<<20, -1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic}}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, 1<<20
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, p)
	}
	return request
}

// fetch returns the answer for each partition of the first topic.
func (c *conversation) fetch(request *kmsg.FetchRequest) []kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	return c.send(request).(*kmsg.FetchResponse).Topics[0].Partitions
}

// fetchedRecords returns the records that a client gets from an answer when it has asked for an offset.
func fetchedRecords(p kmsg.FetchResponseTopicPartition, from int64) []*kgo.Record {
	fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from}, &p, kgo.DefaultDecompressor(), nil)
	return fetched.Records
}
