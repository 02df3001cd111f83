package eventtime

import (
	"context"
	"fmt"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/mirrors"
	"leat/queries/moments"
	"leat/queries/plan"
	"leat/queries/spec"
)

const (
	// The time between two questions while rows wait. The upper limit is for clocks that jump.
	minTimeCheck = 50 * time.Millisecond
	MaxTimeCheck = 5 * time.Second
	// sourceTimeout is how long the sources have to answer, and the pause after they have failed to.
	sourceTimeout = time.Second
)

// askSources calls ask with a timeout. A source that cannot answer at present is no error: it holds the time back.
func askSources(ctx context.Context, ask func(context.Context) error) (answered bool, err error) {
	asking, stop := context.WithTimeout(ctx, sourceTimeout)
	defer stop()
	switch err = ask(asking); {
	case ctx.Err() != nil:
		return false, context.Cause(ctx)
	case err != nil && (fault.Retryable(err) || asking.Err() != nil || fault.KindOf(err) == fault.NotFound):
		// The job notices by itself if a topic of its own is gone. One that a writer has lost only holds the time back.
		return false, nil
	}
	return err == nil, err
}

// nextTimeCheck returns how long to wait before asking again for the time due. clock is completeness.clock.
func nextTimeCheck(due, clock dataflow.Time) time.Duration {
	switch {
	case clock > due.Plus(sourceTimeout.Milliseconds()): // a source holds the time back
		return sourceTimeout / 4
	case due > clock.Plus(MaxTimeCheck.Milliseconds()):
		return MaxTimeCheck
	}
	return max(minTimeCheck, time.Duration(due-clock)*time.Millisecond)
}

// timeSource is a source of a query as far as now() and the log time are concerned.
type timeSource interface {
	// completeUpTo says up to which time a query has all changes of the source if it has read its partitions up to the
	// given positions. If the source has to do something to learn that, it need not do it before its clock has reached
	// wanted. Errors are faults.
	completeUpTo(ctx context.Context, at []checkpoint.Position, wanted dataflow.Time) (completeness, error)
}

// completeness says how far a source has been read.
type completeness struct {
	time  dataflow.Time // the query has all changes that were made before it; MinTime if that is unknown
	clock dataflow.Time // an estimate of the present time of the source, which says how long to wait for a later one
}

// min returns the completeness of two sources together.
func (c completeness) min(other completeness) completeness {
	return completeness{min(c.time, other.time), min(c.clock, other.clock)}
}

// minus moves both times back.
func (c completeness) minus(ms int64) completeness {
	return completeness{c.time.Minus(ms), c.clock.Minus(ms)}
}

// timeSources are the sources of a query, in the order of its plan.
type timeSources []timeSource

// timeSourceEnv is what the timeSources of a job need from it.
type timeSourceEnv struct {
	topics   Topics
	finder   *moments.Finder
	clock    Clock
	mirrors  *mirrors.Reader
	writers  Writers                       // nil if there are none
	cutClock func(*plan.Source) (ms int64) // see Follower.ClockOf
}

// open returns the timeSources of the job's own plan, or of a query that it reads.
func (e *timeSourceEnv) open(sources []plan.Source) (list timeSources) {
	for i := range sources {
		s := &sources[i]
		own := topicTime{topics: e.topics, topic: s.Topic, bounded: s.UntilEnd}
		cutClock := func() int64 { return e.cutClock(s) }
		switch topic, _ := e.topics.Topic(s.Topic); {
		case topic.Owned:
			list = append(list, &sourceTime{
				topics: e.topics, finder: e.finder, clock: e.clock, topic: topic, cutClock: cutClock,
			})
		case topic.Mirrored:
			list = append(list, &mirrorTime{
				topics: e.topics, mirrors: e.mirrors, clock: e.clock, topic: s.Topic, bounded: s.UntilEnd,
			})
		case s.Writer == nil || e.writers == nil:
			list = append(list, &own)
		default:
			list = append(list, &queryTime{
				results: own, writers: e.writers, writer: s.Writer, open: e.open, cutClock: cutClock,
				reached: dataflow.MinTime,
			})
		}
	}
	return list
}

// completeUpTo asks all sources. at has the positions by source.
func (list timeSources) completeUpTo(
	ctx context.Context, at [][]checkpoint.Position, wanted dataflow.Time,
) (completeness, error) {
	all := completeness{dataflow.MaxTime, dataflow.MaxTime}
	for i, s := range list {
		one, err := s.completeUpTo(ctx, at[i], wanted)
		if err != nil {
			return all, err
		}
		all = all.min(one)
	}
	return all, nil
}

// topicTime is the timeSource of a topic. A partition that has been read to its end is complete up to the log time of
// its shard, and any other up to the append time of its next record.
type topicTime struct {
	topics  Topics
	topic   string
	bounded bool // partitions that are added to the topic are not read
	buf     []byte
}

func (t *topicTime) completeUpTo(
	ctx context.Context, at []checkpoint.Position, wanted dataflow.Time,
) (completeness, error) {
	all := completeness{dataflow.MaxTime, dataflow.MaxTime}
	times, err := t.logTimes(ctx, wanted)
	if err != nil {
		return all, err
	}
	if len(times) < len(at) || len(times) > len(at) && !t.bounded {
		all.time = dataflow.MinTime // the job is about to find the new partitions, or that the topic has been replaced
	}
	for p, read := range at[:min(len(times), len(at))] {
		one := completeness{dataflow.Time(times[p].LogMs), dataflow.Time(times[p].ClockMs)}
		if !read.Finished && read.Next < times[p].End {
			if one.time, err = t.appendTime(int32(p), read.Next); err != nil {
				return all, err
			}
		}
		all = all.min(one)
	}
	return all, nil
}

func (t *topicTime) logTimes(ctx context.Context, wanted dataflow.Time) ([]bus.PartitionTime, error) {
	times, err := t.topics.LogTimes(ctx, t.topic, int64(wanted))
	if err != nil {
		return nil, fmt.Errorf("ask for the log time of topic %q: %w", t.topic, err)
	}
	return times, nil
}

// appendTime returns the append time of the first record from an offset on, MinTime if it is unknown.
func (t *topicTime) appendTime(partition int32, from log.Offset) (dataflow.Time, error) {
	frames, err := t.topics.Read(t.topic, partition, from, 1, t.buf)
	if fault.KindOf(err) == fault.OutOfRange { // the reader of the partition reports that
		return dataflow.MinTime, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read %s/%d from offset %d: %w", t.topic, partition, from, err)
	}
	t.buf = frames.Bytes()
	cursor := frames.Records(from)
	if _, timeMs, _, ok := cursor.NextValue(); ok {
		return dataflow.Time(timeMs), nil
	}
	return dataflow.MinTime, nil
}

// queryTime is the timeSource of another query, the writer. The append times of its results say nothing, because it may
// be behind. Its Frontier says which records these results follow from, and so its own sources can be asked. Their
// answer holds once the results up to that frontier have been read. The writer takes no part in this, and may be idle.
//
// Invariants:
//
//  1. An answer counts only when the job has read to the end that the results had after the answer was given.
//  2. The oldest answer that does not count yet is kept. So the time moves although the results keep growing.
type queryTime struct {
	results topicTime
	writers Writers
	writer  *spec.Writer
	open    func([]plan.Source) timeSources
	sources timeSources // of the writer; nil before the first question

	ofWatermark bool // the times are watermarks of the results, and not values of now()

	cutClock func() (ms int64) // see Follower.ClockOf
	reached  dataflow.Time
	promised *promise // the oldest answer whose results have not been read; nil if there is none
}

func (q *queryTime) completeUpTo(
	ctx context.Context, at []checkpoint.Position, wanted dataflow.Time,
) (completeness, error) {
	c, err := q.ofWriter(ctx, wanted)
	if err != nil {
		return c, fmt.Errorf("ask how far query %q is: %w", q.writer.Name, err)
	}
	results, err := q.results.topics.Partition(q.results.topic, 0)
	if err != nil {
		return c, fmt.Errorf("look at the results of query %q: %w", q.writer.Name, err)
	}
	if ms := q.cutClock(); ms > 0 {
		q.reached = max(q.reached, dataflow.Time(ms))
	}
	if p := q.promised; p != nil && at[0].Next >= p.from {
		q.reached, q.promised = max(q.reached, p.watermark), nil
	}
	if at[0].Next >= results.Next {
		q.reached = max(q.reached, c.time)
	} else if q.promised == nil {
		q.promised = &promise{from: results.Next, watermark: c.time}
	}
	return completeness{q.reached, c.clock}, nil
}

// ofWriter returns up to which time the results at the frontier of the writer are complete.
func (q *queryTime) ofWriter(ctx context.Context, wanted dataflow.Time) (completeness, error) {
	sources, f, err := q.writers.Progress(ctx, q.writer)
	switch {
	case err != nil:
		return completeness{}, err
	case f.Completed && !q.ofWatermark:
		return q.results.completeUpTo(ctx, []checkpoint.Position{{Finished: true}}, wanted)
	case q.sources == nil:
		q.sources = q.open(sources)
	}
	if q.ofWatermark {
		return q.watermarkAt(ctx, &f, wanted)
	}
	c, err := q.sources.completeUpTo(ctx, f.Read, wanted)
	c.time = min(c.time, f.TimeLimit)
	return c, err
}
