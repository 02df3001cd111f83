package engine

import (
	"context"
	"fmt"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/plan"
)

// topicTime is the timeSource of a topic. A partition that has been read to its end is complete up to the log time of
// its shard, and any other up to the append time of its next record.
type topicTime struct {
	topics  Topics
	source  *plan.Source
	readers []*partitionReader
	buf     []byte
}

func (t *topicTime) completeUpTo(ctx context.Context, wanted dataflow.Time) (completeness, error) {
	all := completeness{dataflow.MaxTime, dataflow.MaxTime}
	times, err := t.topics.LogTimes(ctx, t.source.Topic, int64(wanted))
	if err != nil {
		return all, fmt.Errorf("ask for the log time of topic %q: %w", t.source.Topic, err)
	}
	if len(times) < len(t.readers) || len(times) > len(t.readers) && !t.source.UntilEnd {
		all.time = dataflow.MinTime // the job is about to find the new partitions, or that the topic has been replaced
	}
	for i, r := range t.readers[:min(len(times), len(t.readers))] {
		at := completeness{dataflow.Time(times[i].LogMs), dataflow.Time(times[i].ClockMs)}
		switch {
		case r.finished():
			continue
		case r.covered < times[i].End:
			if at.time, err = t.nextAppendTime(r); err != nil {
				return all, err
			}
		}
		all = all.and(at)
	}
	return all, nil
}

// nextAppendTime returns the append time of the first record that the job has not taken, MinTime if it is unknown.
func (t *topicTime) nextAppendTime(r *partitionReader) (dataflow.Time, error) {
	frames, err := t.topics.Read(r.topic, r.partition, r.covered, 1, t.buf)
	if fault.KindOf(err) == fault.OutOfRange { // the reader reports that
		return dataflow.MinTime, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read %s from offset %d: %w", r, r.covered, err)
	}
	t.buf = frames.Bytes()
	cursor := frames.Records(r.covered)
	if _, timeMs, _, ok := cursor.NextValue(); ok {
		return dataflow.Time(timeMs), nil
	}
	return dataflow.MinTime, nil
}
