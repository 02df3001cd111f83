package eventtime

import (
	"context"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/source/mirrors"
	"leat/queries/stored/checkpoint"
)

// mirrorTime is the timeSource of a mirror. It relies on confirmations. A confirmation holds a time at which a
// partition was caught up with Kafka, and the partition's end offset at that time.
//
// If the job has read up to the offset of the latest confirmation, the partition is complete up to the confirmed time.
// Otherwise the partition is complete up to the confirmed time or the timestamp of its next unread record, whichever is
// earlier.
type mirrorTime struct {
	topics  bus.Topics
	mirrors *mirrors.Reader
	clock   bus.Clock
	topic   string
	bounded bool // true if the job stops at fixed offsets, and so ignores newly added partitions
}

func (m *mirrorTime) completeUpTo(_ context.Context, at []checkpoint.Position, _ dataflow.Time) (completeness, error) {
	now := dataflow.Time(m.clock.Now().UnixMilli())
	all := completeness{now, now}
	if topic, _ := m.topics.Topic(m.topic); int(topic.Partitions) != len(at) && !m.bounded {
		all.time = dataflow.MinTime // the topic has new partitions, and the job has yet to notice
	}
	for p, read := range at {
		if !read.Finished && all.time != dataflow.MinTime {
			all.time = min(all.time, m.partitionTime(int32(p), read))
		}
	}
	return all, nil
}

// partitionTime returns the time up to which partition p is complete, or MinTime if that is unknown.
func (m *mirrorTime) partitionTime(p int32, read checkpoint.Position) dataflow.Time {
	c, _ := m.mirrors.Confirmed(m.topic, p)
	if c.AtMs == 0 {
		return dataflow.MinTime
	}
	if read.Next >= c.End {
		return dataflow.Time(c.AtMs)
	}
	if next, ok := output.RecordAt(m.topics, m.topic, p, read.Next); ok {
		return dataflow.Time(min(c.AtMs, next.TimeMs, next.TimestampMs()))
	}
	return dataflow.MinTime
}
