package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log"
)

// Timestamps in ListOffsets that stand for a place in the log.
const (
	atEnd      = -1
	atStart    = -2
	atLargest  = -3 // the first record with the largest timestamp
	atLocal    = -4 // the first record on this node's disk, which has all of them
	atUploaded = -5 // the last record on remote storage, which does not exist
)

// listOffsets answers ListOffsets: the offsets at the start, the end, or a time.
func (r *call) listOffsets(q *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, readTimeout)
	defer cancel()
	answer, reader := kmsg.NewPtrListOffsetsResponse(), readCall{call: r, level: r.isolation(q.IsolationLevel)}
	for _, asked := range q.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			out := kmsg.NewListOffsetsResponseTopicPartition()
			out.Partition, out.Offset, out.Timestamp = p.Partition, -1, -1
			offset, ms, err := reader.findOffset(ctx, asked.Topic, p.Partition, p.Timestamp)
			out.ErrorCode = readCode(err)
			if err == nil {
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
func (r *readCall) findOffset(ctx context.Context, topic string, partition int32, at int64) (log.Offset, int64, error) {
	if at == atStart || at == atLocal {
		p, err := r.status(ctx, topic, partition)
		return p.First, -1, err
	}
	p, err := r.latest(ctx, topic, partition)
	switch {
	case err != nil, at == atEnd:
		return r.level.end(&p), -1, err
	case at == atUploaded:
		return -1, -1, nil
	case at == atLargest:
		at = log.LargestTimestamp
	case at < 0:
		return -1, -1, refuse(kerr.UnsupportedVersion.Code, "%d is neither a time nor a known place", at)
	}
	found, err := r.level.offsetAt(ctx, topic, partition, at)
	return found.Offset, found.TimestampMs, err
}

// offsetsForEpochs answers OffsetForLeaderEpoch. The log is never cut behind an acknowledged record, so every epoch
// ends with the partition.
func (r *call) offsetsForEpochs(q *kmsg.OffsetForLeaderEpochRequest) (*kmsg.OffsetForLeaderEpochResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, readTimeout)
	defer cancel()
	answer, reader := kmsg.NewPtrOffsetForLeaderEpochResponse(), readCall{call: r}
	for _, asked := range q.Topics {
		topic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			out := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			out.Partition, out.LeaderEpoch, out.EndOffset = p.Partition, -1, -1
			have, err := reader.latest(ctx, asked.Topic, p.Partition)
			out.ErrorCode = readCode(err)
			if err == nil {
				out.LeaderEpoch, out.EndOffset = p.LeaderEpoch, int64(have.End())
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}
