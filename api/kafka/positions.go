package kafka

import "leat/log/bus"

// maxPositions limits the positions of a connection to about 100 KiB.
const maxPositions = 1024

// positions remembers where a connection has last fetched each partition by name or without a leader epoch. It finds
// the clients that carry an offset over to a later topic, as kafka-python does after an empty fetch. They are told that
// the offset is out of range, as they would have been while the new topic was still empty.
//
// The zero value is empty. It is not safe for concurrent use.
type positions struct {
	last map[bus.TopicPartition]position
}

type position struct {
	topic     uint64 // bus.Topic.ID
	from, end int64  // the offset of the fetch, and the end of the partition at that time
}

func (s *positions) remember(p bus.TopicPartition, at position) {
	if s.last == nil {
		s.last = make(map[bus.TopicPartition]position)
	}
	if len(s.last) < maxPositions || s.last[p].topic != 0 {
		s.last[p] = at
	}
}

// forget is called when the client looks up an offset, which may then equal the old one by chance.
func (s *positions) forget(p bus.TopicPartition) { delete(s.last, p) }

// carriedOver reports whether the first fetch from a topic continues exactly where an earlier topic was left.
func (s *positions) carriedOver(p bus.TopicPartition, topic uint64, offset int64) bool {
	last, known := s.last[p]
	if !known || last.topic >= topic {
		return false
	}
	s.forget(p)
	return offset > 0 && (offset == last.from || offset == last.end)
}
