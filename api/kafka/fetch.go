package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/groups"
	"leat/api/kafka/recordbatch"
	"leat/log"
)

// gatherEvery is how often a fetch that waits for more than one byte looks for them.
const gatherEvery = 20 * time.Millisecond

// fetching is a fetch request while its answer is gathered.
type fetching struct {
	*call
	request *kmsg.FetchRequest
	answer  *kmsg.FetchResponse
	left    int  // bytes that the answer may still take
	bytes   int  // of records in the answer
	urgent  bool // the answer has an error, which does not wait
	buffer  []byte
	idle    []any // channels that are closed when partitions without records have some
}

// fetch answers Fetch. Every answer is complete: it offers the client no session, so clients name all their partitions
// each time.
func (r *call) fetch(request *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	f := fetching{call: r, request: request}
	wait := time.Duration(min(max(f.request.MaxWaitMillis, 0), int32(maxTimeout.Milliseconds()))) * time.Millisecond
	waiting, cancel := context.WithTimeout(r.polls, wait)
	defer cancel()
	for {
		if err := f.gather(); err != nil {
			return nil, err
		}
		if f.urgent || f.bytes >= int(f.request.MinBytes) || waiting.Err() != nil {
			break
		}
		groups.Receive(append(f.idle, waiting.Done())...)
		if f.request.MinBytes > 1 {
			select {
			case <-waiting.Done():
			case <-time.After(gatherEvery):
			}
		}
	}
	return f.answer, nil
}

// gather reads the records that there are.
func (f *fetching) gather() error {
	f.refund(f.bytes)
	f.bytes, f.urgent, f.idle = 0, false, f.idle[:0]
	f.answer = kmsg.NewPtrFetchResponse()
	f.left = f.server.limits.AnswerBytes
	if most := int(f.request.MaxBytes); most > 0 {
		f.left = min(f.left, most)
	}
	ctx, cancel := context.WithTimeout(f.ctx, f.server.limits.CallTimeout)
	defer cancel()
	for i := range f.request.Topics {
		asked := &f.request.Topics[i]
		topic := kmsg.FetchResponseTopic{Topic: asked.Topic}
		for j := range asked.Partitions {
			topic.Partitions = append(topic.Partitions, f.partition(ctx, asked.Topic, &asked.Partitions[j]))
		}
		f.answer.Topics = append(f.answer.Topics, topic)
	}
	return ctx.Err()
}

// partition reads from one partition.
func (f *fetching) partition(
	ctx context.Context, topic string, asked *kmsg.FetchRequestTopicPartition,
) kmsg.FetchResponseTopicPartition {
	out := kmsg.NewFetchResponseTopicPartition()
	out.Partition, out.HighWatermark, out.LastStableOffset, out.LogStartOffset = asked.Partition, -1, -1, -1
	out.RecordBatches = []byte{} // some clients do not expect null
	refuse := func(code int16) kmsg.FetchResponseTopicPartition {
		out.ErrorCode, f.urgent = code, true
		return out
	}
	if f.allow(topic) != nil {
		return refuse(kerr.TopicAuthorizationFailed.Code)
	}
	node, from := f.server.config.Node, log.Offset(asked.FetchOffset)
	p, err := f.call.partition(ctx, topic, asked.Partition)
	if err != nil {
		return refuse(codeOf(err))
	}
	if leader, other := f.server.brokers.elsewhere(p.Shard); other {
		out.CurrentLeader.LeaderID = leader.id
		return refuse(kerr.NotLeaderForPartition.Code)
	}
	if from > p.Next { // this node may not have applied what the client has read elsewhere
		if err := node.Confirm(ctx, p.Shard); err != nil {
			return refuse(codeOf(err))
		}
		if p, err = f.call.partition(ctx, topic, asked.Partition); err != nil {
			return refuse(codeOf(err))
		}
	}
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = int64(p.Next), int64(p.Next), int64(p.First)
	switch {
	case from < p.First || from > p.Next:
		return refuse(kerr.OffsetOutOfRange.Code)
	case from == p.Next:
		if more, err := node.Wait(topic, asked.Partition, from); err == nil {
			f.idle = append(f.idle, more)
		}
		return out
	}
	if out.RecordBatches, err = f.read(topic, asked.Partition, from, int(asked.PartitionMaxBytes)); err != nil {
		return refuse(codeOf(err))
	}
	return out
}

// read returns records from an offset on as a batch. The first one of an answer is returned whatever its size, so that
// a client can get past it.
func (f *fetching) read(topic string, partition int32, from log.Offset, most int) ([]byte, error) {
	most = min(most, f.left)
	if most <= 0 && f.bytes > 0 {
		return []byte{}, nil
	}
	frames, err := f.server.config.Node.Read(topic, partition, from, max(most, 1), f.buffer)
	if err != nil {
		return nil, err
	}
	f.buffer = frames.Bytes()
	records := frames.Records(from)
	batch, _ := recordbatch.Append(nil, &records, most)
	if err := records.Err(); err != nil {
		return nil, err
	}
	if f.bytes > 0 && (len(batch) > most || !f.tryCharge(len(batch))) {
		return []byte{}, nil
	}
	if f.bytes == 0 {
		if err := f.charge(len(batch)); err != nil {
			return nil, err
		}
	}
	f.bytes, f.left = f.bytes+len(batch), f.left-len(batch)
	return batch, nil
}
