package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/fault"
	"leat/log"
)

// Timestamps in ListOffsets that stand for a place in the log.
const (
	atEnd       = -1
	atStart     = -2
	atNewest    = -3 // the record with the highest timestamp, of which the last one is taken
	atLocal     = -4 // the first record on this node's disk, which has all of them
	atUploaded  = -5 // the last record on remote storage, which does not exist
	lowestPlace = atUploaded
)

// listOffsets answers ListOffsets: the offsets at the start, the end, or a time.
func (r *call) listOffsets(q *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrListOffsetsResponse()
	for _, asked := range q.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			out := kmsg.NewListOffsetsResponseTopicPartition()
			out.Partition, out.Offset, out.Timestamp = p.Partition, -1, -1
			offset, ms, err := r.findOffset(ctx, asked.Topic, p.Partition, p.Timestamp)
			if err != nil {
				out.ErrorCode = codeOf(err)
			} else {
				out.Offset, out.Timestamp = int64(offset), ms
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}

// findOffset returns the offset at a time or place, and the timestamp of its record if the client asked for a time.
// Both are -1 if there is no such record.
func (r *call) findOffset(ctx context.Context, topic string, partition int32, at int64) (log.Offset, int64, error) {
	if err := r.allow(topic); err != nil {
		return 0, 0, err
	}
	p, err := r.partition(ctx, topic, partition)
	if err != nil {
		return 0, 0, err
	}
	if _, other := r.server.brokers.elsewhere(p.Shard); other {
		return 0, 0, fault.New(fault.NotLeader, "not_leader", "Another node leads the partition")
	}
	switch {
	case at == atStart || at == atLocal:
		return p.First, -1, nil
	case at == atEnd:
		if err := r.server.config.Node.Confirm(ctx, p.Shard); err != nil {
			return 0, 0, err
		}
		p, err = r.partition(ctx, topic, partition)
		return p.Next, -1, err
	case at == atUploaded || at == atNewest && p.First == p.Next:
		return -1, -1, nil
	case at == atNewest:
		return r.recordAt(topic, partition, p.Next-1)
	case at < lowestPlace:
		return 0, 0, fault.New(fault.Invalid, "invalid_parameter", "%d is not a time", at)
	}
	offset, err := r.server.config.Node.OffsetAtTime(topic, partition, at)
	if err != nil || offset >= p.Next {
		return -1, -1, err
	}
	return r.recordAt(topic, partition, offset)
}

// recordAt returns the timestamp of the record with an offset.
func (r *call) recordAt(topic string, partition int32, offset log.Offset) (log.Offset, int64, error) {
	frames, err := r.server.config.Node.Read(topic, partition, offset, 1, nil)
	if err != nil {
		return 0, 0, err
	}
	records := frames.Records(offset)
	record, ok := records.Next()
	if !ok {
		return -1, -1, records.Err()
	}
	return offset, record.TimestampMs(), nil
}

// offsetsForEpochs answers OffsetForLeaderEpoch. The log is never cut behind an acknowledged record, so every epoch
// ends with the partition.
func (r *call) offsetsForEpochs(q *kmsg.OffsetForLeaderEpochRequest) (*kmsg.OffsetForLeaderEpochResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for _, asked := range q.Topics {
		topic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			out := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			out.Partition, out.LeaderEpoch = p.Partition, p.LeaderEpoch
			end, _, err := r.findOffset(ctx, asked.Topic, p.Partition, atEnd)
			out.ErrorCode, out.EndOffset = codeOf(err), int64(end)
			topic.Partitions = append(topic.Partitions, out)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}
