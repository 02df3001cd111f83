package sourcebind

import (
	"fmt"

	"leat/log"
	"leat/log/bus"
	"leat/queries/spec"
)

// TimeIndex looks up the offset in a partition that corresponds to a time. It uses the append times of the records, or
// their Kafka timestamps if the topic is a mirror. Its errors have a fault.Kind.
type TimeIndex interface {
	OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error)
}

// StartIn resolves the source's "start" option to an offset in partition p. The result is where a query would begin to
// read if it were created now.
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
