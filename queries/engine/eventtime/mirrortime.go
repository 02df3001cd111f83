package eventtime

import (
	"context"

	"leat/dataflow"
	"leat/queries/engine/checkpoint"
	"leat/queries/mirrors"
	"leat/queries/results/output"
)

// mirrorTime is the timeSource of the topic of a Kafka source. A partition is complete up to its last confirmation if
// it has been read that far, and otherwise up to the timestamp of its next record.
type mirrorTime struct {
	topics  Topics
	mirrors *mirrors.Reader
	clock   Clock
	topic   string
	bounded bool // partitions that are added to the topic are not read
}

func (m *mirrorTime) completeUpTo(_ context.Context, at []checkpoint.Position, _ dataflow.Time) (completeness, error) {
	now := dataflow.Time(m.clock.Now().UnixMilli())
	all := completeness{now, now}
	if topic, _ := m.topics.Topic(m.topic); int(topic.Partitions) != len(at) && !m.bounded {
		all.time = dataflow.MinTime // the job is about to find the new partitions
	}
	for p, read := range at {
		if !read.Finished && all.time != dataflow.MinTime {
			all.time = min(all.time, m.partitionTime(int32(p), read))
		}
	}
	return all, nil
}

// partitionTime returns MinTime if the time is unknown.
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
