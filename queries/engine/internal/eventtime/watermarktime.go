package eventtime

import (
	"context"
	"slices"

	"leat/dataflow"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// watermarkTime computes an input's watermark from log time. The watermark is the time up to which the input is
// complete, minus the input's watermark delay. watermarkTime implements timeSource and watermarkSource.
type watermarkTime struct {
	of      timeSource
	delayMs int64
}

// watermarkOf returns the watermarkTime of s, which is an input of the job's plan or of an upstream query.
func (e *timeSourceFactory) watermarkOf(s *plan.Source) watermarkTime {
	own := topicTime{topics: e.topics, topic: s.Topic}
	if s.Writer == nil {
		if s.MaxDelay > 0 {
			own.excused = s
		}
		return watermarkTime{&own, s.WatermarkDelay()}
	}
	of := &queryTime{factory: e, input: s, results: own, ofWatermark: true, reached: dataflow.MinTime}
	return watermarkTime{of, s.WatermarkDelay()}
}

func (w watermarkTime) completeUpTo(
	ctx context.Context, at []checkpoint.Position, wanted dataflow.Time,
) (completeness, error) {
	if !slices.ContainsFunc(at, func(p checkpoint.Position) bool { return !p.Finished }) {
		return completeness{dataflow.MaxTime, dataflow.MaxTime}, nil
	}
	c, err := w.of.completeUpTo(ctx, at, wanted.Plus(w.delayMs))
	return c.minus(w.delayMs), err
}

// watermarkBounds implements watermarkSource. It computes a separate watermark for each partition of a topic, so that
// an empty partition does not wait for the backlog of another.
func (w watermarkTime) watermarkBounds(
	ctx context.Context, at []checkpoint.Position, wanted dataflow.Time,
) (list []watermarkBound, clock dataflow.Time, err error) {
	topic, isTopic := w.of.(*topicTime)
	if !isTopic {
		c, err := w.completeUpTo(ctx, at, wanted)
		return []watermarkBound{{from: at[0].Next, watermark: c.time}}, c.clock, err
	}
	times, err := topic.logTimes(ctx, wanted.Plus(w.delayMs))
	if err != nil || len(times) != len(at) { // the topic has grown or been replaced, and the job has yet to notice
		return nil, dataflow.MinTime, err
	}
	clock = dataflow.MaxTime
	for i, p := range times {
		c := completeness{dataflow.Time(p.LogMs), dataflow.Time(p.ClockMs)}
		if c, err = topic.excuse(int32(i), c, wanted.Plus(w.delayMs)); err != nil {
			return nil, dataflow.MinTime, err
		}
		c = c.minus(w.delayMs)
		list, clock = append(list, watermarkBound{from: p.End, watermark: c.time}), min(clock, c.clock)
	}
	return list, clock, nil
}

// watermarkAt computes the watermark of the upstream query's results from the log time and the read positions in f. It
// does not use the upstream query's checkpointed watermark. That value may be stale, because a query advances its
// watermark with the log time only when it has a row to emit.
func (q *queryTime) watermarkAt(
	ctx context.Context, f *checkpoint.Frontier, wanted dataflow.Time,
) (completeness, error) {
	if !f.LogTime.Follows {
		return completeness{dataflow.MinTime, dataflow.MinTime}, nil
	}
	c, err := q.sources.completeUpTo(ctx, f.Read, wanted.Plus(f.LogTime.HoldMs))
	c.time = min(c.time, f.LogTime.Due.Minus(1))
	return c.minus(f.LogTime.HoldMs), err
}
