package kafka

import (
	"encoding/binary"
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The first versions of Fetch with a feature.
const (
	fetchLogStart     = 5
	fetchStorageError = 6 // clients know KAFKA_STORAGE_ERROR
	fetchSessions     = 7
	fetchZstandard    = 10
	fetchReplica      = 11
	fetchFlexible     = 12
	fetchTopicIDs     = 13 // later versions add only optional tags, and fields for followers
)

// separateBytes is the size from which the records of a partition are written from their own buffer.
const separateBytes = 16 << 10

// appendFetchAnswer encodes the body of an answer behind its header, as kmsg does, but it does not copy large records:
// they become parts of their own. The answer has no aborted transactions, and no tag but DivergingEpoch.
func appendFetchAnswer(out []byte, a *kmsg.FetchResponse) (parts net.Buffers) {
	count, text, noTags := kbin.AppendArrayLen, kbin.AppendString, []byte(nil)
	if a.Version >= fetchFlexible {
		count, text, noTags = kbin.AppendCompactArrayLen, kbin.AppendCompactString, []byte{0}
	}
	out = kbin.AppendInt32(out, a.ThrottleMillis)
	if a.Version >= fetchSessions {
		out = kbin.AppendInt32(kbin.AppendInt16(out, a.ErrorCode), a.SessionID)
	}
	out = count(out, len(a.Topics))
	for i := range a.Topics {
		topic := &a.Topics[i]
		if a.Version >= fetchTopicIDs {
			out = append(out, topic.TopicID[:]...)
		} else {
			out = text(out, topic.Topic)
		}
		out = count(out, len(topic.Partitions))
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			out = kbin.AppendInt16(kbin.AppendInt32(out, p.Partition), p.ErrorCode)
			out = kbin.AppendInt64(kbin.AppendInt64(out, p.HighWatermark), p.LastStableOffset)
			if a.Version >= fetchLogStart {
				out = kbin.AppendInt64(out, p.LogStartOffset)
			}
			out = count(out, -1) // aborted transactions: null
			if a.Version >= fetchReplica {
				out = kbin.AppendInt32(out, p.PreferredReadReplica)
			}
			out = count(out, len(p.RecordBatches))
			if len(p.RecordBatches) < separateBytes {
				out = append(out, p.RecordBatches...)
			} else {
				parts, out = append(parts, out, p.RecordBatches), out[len(out):]
			}
			if a.Version >= fetchFlexible {
				out = appendPartitionTags(out, p)
			}
		}
		out = append(out, noTags...)
	}
	return append(parts, append(out, noTags...))
}

func appendPartitionTags(out []byte, p *kmsg.FetchResponseTopicPartition) []byte {
	if p.DivergingEpoch.EndOffset < 0 {
		return append(out, 0)
	}
	const count, tag, size = 1, 0, 4 + 8 + 1 // the value ends with an empty list of tags
	out = kbin.AppendInt32(append(out, count, tag, size), p.DivergingEpoch.Epoch)
	return append(kbin.AppendInt64(out, p.DivergingEpoch.EndOffset), 0)
}

// separatedBytes returns the size of the records that appendFetchAnswer does not copy.
func separatedBytes(a *kmsg.FetchResponse) (size int) {
	for i := range a.Topics {
		for j := range a.Topics[i].Partitions {
			if n := len(a.Topics[i].Partitions[j].RecordBatches); n >= separateBytes {
				size += n
			}
		}
	}
	return size
}

// setSize sets the size at the beginning of a response.
func setSize(parts net.Buffers) {
	size := -sizeBytes
	for _, part := range parts {
		size += len(part)
	}
	binary.BigEndian.PutUint32(parts[0], uint32(size))
}
