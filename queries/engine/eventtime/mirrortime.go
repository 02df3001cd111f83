package eventtime

import (
	"context"

	"leat/dataflow"
	"leat/queries/engine/checkpoint"
	"leat/queries/mirrors"
	"leat/queries/results/output"
)

// mirrorTime is the timeSource of a topic that is copied from Kafka. A partition is complete up to the broker's last
// confirmation if the job has read that far. Otherwise it is complete up to the timestamp of its next unread record.
type mirrorTime struct {
	topics  Topics
	mirrors *mirrors.Reader
	clock   Clock
	topic   string
	bounded bool // the run is bounded, so it ignores partitions that are added to the topic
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
