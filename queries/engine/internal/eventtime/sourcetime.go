package eventtime

import (
	"context"
	"fmt"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/cuts"
	"leat/queries/plan"
	tablestore "leat/queries/source/store"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// sourceTime is the timeSource of a topic that a database source writes. It uses the database's time: the time of the
// cut if the topic has been read up to the cut, and otherwise the commit time of the next unread record.
type sourceTime struct {
	topics bus.Topics
	finder *moments.Finder
	clock  bus.Clock
	topic  bus.Topic
	input  *plan.Source
	cuts   *cuts.Follower // has the cut that the job is reading, which may not be the newest; may be nil
	buf    []byte
}

func (s *sourceTime) completeUpTo(_ context.Context, at []checkpoint.Position, _ dataflow.Time) (completeness, error) {
	c := completeness{dataflow.MinTime, dataflow.Time(s.clock.Now().UnixMilli())}
	p, err := s.topics.Partition(s.topic.Name, 0)
	if err != nil {
		return c, fmt.Errorf("look at %s: %w", s.topic.Name, err)
	}
	cut, err := s.finder.CutOf(p.Shard, s.topic.Source())
	if err != nil {
		return c, fmt.Errorf("ask for the time of source %q: %w", s.topic.Source(), err)
	}
	c.clock = max(c.clock, dataflow.Time(cut.ClockMs))
	ms := s.cuts.ClockOf(s.input)
	switch end := cut.Topics[s.topic.ID]; {
	case !end.Whole && !at[0].Finished:
	case at[0].Finished || at[0].Next >= end.End:
		ms = cut.ClockMs
	case ms == 0:
		if ms, err = s.commitTime(at[0].Next); err != nil {
			return c, err
		}
		ms = min(ms, cut.ClockMs)
	}
	if ms > 0 {
		c.time = dataflow.Time(ms)
	}
	return c, nil
}

// commitTime returns the time at which the database committed the record at offset. It returns 0 if the record is gone,
// or comes from the initial copy of a table.
func (s *sourceTime) commitTime(offset log.Offset) (ms int64, err error) {
	frames, err := s.topics.Read(s.topic.Name, 0, offset, 1, s.buf)
	if fault.KindOf(err) == fault.OutOfRange {
		// The record has been deleted, so its time is unknown. Reporting the deletion is left to input.Reader.
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read %s from offset %d: %w", s.topic.Name, offset, err)
	}
	s.buf = frames.Bytes()
	cursor := frames.Records(offset)
	if r, ok := cursor.Next(); ok && r.Offset == offset {
		text, _ := r.Headers.Get([]byte(tablestore.HeaderTime))
		if t, err := time.Parse(time.RFC3339Nano, string(text)); err == nil {
			ms = t.UnixMilli()
		}
	}
	return ms, nil
}
