package sourcebind

import (
	"fmt"

	"leat/log"
	"leat/log/bus"
	"leat/queries/spec"
)

// TimeIndex finds records by append time, or by Kafka's timestamp in a mirror. Its errors are faults.
type TimeIndex interface {
	OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error)
}

// StartIn returns the offset in partition p at which a query that begins now would start to read.
func (s *Source) StartIn(topics TimeIndex, p bus.Partition) (log.Offset, error) {
	switch s.Start.Kind {
	case spec.StartLatest:
		return p.Next, nil
	case spec.StartTimestamp:
		start, err := topics.OffsetAtTime(s.Topic, p.Partition, s.Start.Timestamp)
		if err != nil {
			return 0, fmt.Errorf("find the start in %s/%d: %w", s.Topic, p.Partition, err)
		}
		return start, nil
	case spec.StartOffset:
		if start, ok := s.Start.Offsets[p.Partition]; ok {
			return max(start, p.First), nil
		}
	}
	return p.First, nil
}
