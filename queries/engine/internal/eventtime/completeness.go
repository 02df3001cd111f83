package eventtime

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/engine/internal/cuts"
	"leat/queries/plan"
	"leat/queries/source/mirrors"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

const (
	// The bounds of the interval at which the inputs are polled while rows wait for now() or the watermark to advance.
	// The upper bound limits the delay if a clock jumps.
	minTimeCheck = 50 * time.Millisecond
	MaxTimeCheck = 5 * time.Second
	// sourceTimeout is the timeout for polling the inputs for their time, and also the pause after a failed poll.
	sourceTimeout = time.Second
)

// askSources calls ask, which polls the job's inputs, with a timeout. If an input is temporarily unavailable,
// askSources returns false and no error, and the job's time does not advance.
func askSources(ctx context.Context, ask func(context.Context) error) (answered bool, err error) {
	asking, stop := context.WithTimeout(ctx, sourceTimeout)
	defer stop()
	switch err = ask(asking); {
	case ctx.Err() != nil:
		return false, context.Cause(ctx)
	case tiered.IsUnreadable(err): // the job that reads these records reports that
		return false, nil
	case err != nil && (fault.Retryable(err) || asking.Err() != nil || fault.KindOf(err) == fault.NotFound):
		// NotFound is not an error here. If one of the job's own input topics is gone, other code reports that. If an
		// upstream query's input is gone, the job's time merely stops advancing.
		return false, nil
	}
	return err == nil, err
}

// nextTimeCheck returns how long to wait before polling the inputs again. A pending row can be emitted at emitTime, and
// inputTime is the inputs' current time.
func nextTimeCheck(emitTime, inputTime dataflow.Time) time.Duration {
	switch {
	case inputTime > emitTime.Plus(sourceTimeout.Milliseconds()): // the row is overdue, so an input must be lagging
		return sourceTimeout / 4
	case emitTime > inputTime.Plus(MaxTimeCheck.Milliseconds()):
		return MaxTimeCheck
	}
	return max(minTimeCheck, time.Duration(emitTime-inputTime)*time.Millisecond)
}

// timeSource tells up to which time a query has seen all changes of one of its inputs.
type timeSource interface {
	// completeUpTo returns the time up to which a query has seen all changes of the input, given the query's read position
	// in each partition. Errors have a fault.Kind.
	//
	// The parameter wanted is a hint: the time that the caller is waiting for. Advancing the log time of an idle shard
	// costs a raft write, which the input can skip until that time has come.
	completeUpTo(ctx context.Context, positions []checkpoint.Position, wanted dataflow.Time) (completeness, error)
}

// completeness describes a query's progress through an input, in terms of time.
type completeness struct {
	time  dataflow.Time // the query has all changes made before this time; MinTime if unknown
	clock dataflow.Time // the input's estimated current time, used to schedule the next poll
}

// min combines the progress of two inputs by taking the minimum of each field.
func (c completeness) min(other completeness) completeness {
	return completeness{min(c.time, other.time), min(c.clock, other.clock)}
}

// minus subtracts ms from both times.
func (c completeness) minus(ms int64) completeness {
	return completeness{c.time.Minus(ms), c.clock.Minus(ms)}
}

// timeSources holds one timeSource for each input of a query, in plan order.
type timeSources []timeSource

// timeSourceFactory creates timeSources, and holds the dependencies that they share.
type timeSourceFactory struct {
	topics  bus.Topics
	finder  *moments.Finder
	clock   bus.Clock
	mirrors *mirrors.Reader
	writers Writers        // finds upstream queries; nil if there are none
	cuts    *cuts.Follower // nil if the job follows no cuts
}

// open returns a timeSource for each of the given inputs, which belong to the job's plan or to an upstream query.
func (e *timeSourceFactory) open(sources []plan.Source) (list timeSources) {
	for i := range sources {
		s := &sources[i]
		own := topicTime{topics: e.topics, topic: s.Topic, bounded: s.UntilEnd}
		switch topic, _ := e.topics.Topic(s.Topic); {
		case topic.Owned:
			list = append(list, &sourceTime{
				topics: e.topics, finder: e.finder, clock: e.clock, topic: topic, cuts: e.cuts, input: s,
			})
		case topic.Mirrored:
			list = append(list, &mirrorTime{
				topics: e.topics, mirrors: e.mirrors, clock: e.clock, topic: s.Topic, bounded: s.UntilEnd,
			})
		case s.Writer == nil && !s.UntilEnd:
			own.excused = new(*s)
			own.excused.LiveFrom = 0 // only outages hold now() back
			list = append(list, &own)
		case s.Writer == nil || e.writers == nil:
			list = append(list, &own)
		default:
			list = append(list, &queryTime{factory: e, input: s, results: own, reached: dataflow.MinTime})
		}
	}
	return list
}

// completeUpTo returns the time up to which a query has seen all changes of all its inputs. The query's read positions
// are indexed by input and partition.
func (list timeSources) completeUpTo(
	ctx context.Context, positions [][]checkpoint.Position, wanted dataflow.Time,
) (completeness, error) {
	all := completeness{dataflow.MaxTime, dataflow.MaxTime}
	for i, s := range list {
		one, err := s.completeUpTo(ctx, positions[i], wanted)
		if err != nil {
			return all, err
		}
		all = all.min(one)
	}
	return all, nil
}

// topicTime is the timeSource of a plain topic. A partition that has been read to its end is complete up to the log
// time of its shard. Any other partition is complete up to the append time of its next unread record.
type topicTime struct {
	topics  bus.Topics
	topic   string
	bounded bool // true if the job stops at fixed offsets, and so ignores newly added partitions
	// excused is the source in whose gaps time stands still, as it does for "max_delay" and now(); nil if it never does.
	excused *plan.Source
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
		all.time = dataflow.MinTime // the job's partition count is stale: the topic has grown or been replaced
	}
	for p, read := range at[:min(len(times), len(at))] {
		one := completeness{dataflow.Time(times[p].LogMs), dataflow.Time(times[p].ClockMs)}
		if !read.Finished && read.Next < times[p].End {
			if one.time, err = t.appendTime(int32(p), read.Next); err != nil {
				return all, err
			}
		}
		if one, err = t.excuse(int32(p), one, wanted); err != nil {
			return all, err
		}
		all = all.min(one)
	}
	return all, nil
}

// excuse applies the gaps of a partition to times that have just been read from it. If wanted is in a gap, it is
// reached only at the end of that. The clock is set back by the difference, so that the caller does not poll earlier.
func (t *topicTime) excuse(partition int32, c completeness, wanted dataflow.Time) (completeness, error) {
	if t.excused == nil {
		return c, nil
	}
	gaps, err := t.excused.Gaps(t.topics, partition)
	if err != nil {
		return c, fmt.Errorf("ask for the outages of %s/%d: %w", t.topic, partition, err)
	}
	c.time = dataflow.Time(gaps.Excuse(int64(c.time)))
	if gap, ok := gaps.At(int64(wanted)); ok {
		c.clock = c.clock.Minus(gap.UntilMs - int64(wanted))
	}
	return c, nil
}

func (t *topicTime) logTimes(ctx context.Context, wanted dataflow.Time) ([]bus.PartitionTime, error) {
	times, err := t.topics.LogTimes(ctx, t.topic, int64(wanted))
	if err != nil {
		return nil, fmt.Errorf("ask for the log time of topic %q: %w", t.topic, err)
	}
	return times, nil
}

// appendTime returns the append time of the first record at or after startOffset, or MinTime if that is unknown.
func (t *topicTime) appendTime(partition int32, startOffset log.Offset) (dataflow.Time, error) {
	frames, err := t.topics.Read(t.topic, partition, startOffset, 1, t.buf)
	if fault.KindOf(err) == fault.OutOfRange {
		// The record has been deleted, so its time is unknown. Reporting the deletion is left to input.Reader.
		return dataflow.MinTime, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read %s/%d from offset %d: %w", t.topic, partition, startOffset, err)
	}
	t.buf = frames.Bytes()
	cursor := frames.Records(startOffset)
	if _, timeMs, _, ok := cursor.NextValue(); ok {
		return dataflow.Time(timeMs), nil
	}
	return dataflow.MinTime, nil
}

// queryTime is the timeSource for the results of an upstream query. That query may lag behind its inputs, so the append
// times of its results cannot be used. Instead, queryTime takes the read positions from the upstream query's
// checkpoint, and converts them to a time with the timeSources of the upstream query's inputs. The upstream query does
// no work for this, and may be idle.
//
// Invariants:
//
//  1. After computing a time, queryTime fetches the end offset of the results. The time stays pending until the job has
//     read up to that offset.
//  2. A newer time never replaces a pending one. This guarantees progress even if the results keep growing.
type queryTime struct {
	results topicTime
	factory *timeSourceFactory
	input   *plan.Source // the input that reads the results
	sources timeSources  // the upstream query's inputs; nil until they are first needed
	delays  []spec.Delay // with which sources were made; an edit of the upstream query may change them

	ofWatermark bool // if true, completeUpTo returns the results' watermark instead of a time for now()

	reached dataflow.Time
	// pending holds a computed time and an offset in the results. The time is not reported until the job has read up to
	// that offset. pending may be nil.
	pending *watermarkBound
}

func (q *queryTime) completeUpTo(
	ctx context.Context, at []checkpoint.Position, wanted dataflow.Time,
) (completeness, error) {
	c, err := q.ofWriter(ctx, wanted)
	if err != nil {
		return c, fmt.Errorf("ask how far query %q is: %w", q.input.Writer.Name, err)
	}
	results, err := q.results.topics.Partition(q.results.topic, 0)
	if err != nil {
		return c, fmt.Errorf("look at the results of query %q: %w", q.input.Writer.Name, err)
	}
	if ms := q.factory.cuts.ClockOf(q.input); ms > 0 {
		q.reached = max(q.reached, dataflow.Time(ms))
	}
	if p := q.pending; p != nil && at[0].Next >= p.from {
		q.reached, q.pending = max(q.reached, p.watermark), nil
	}
	if at[0].Next >= results.Next {
		q.reached = max(q.reached, c.time)
	} else if q.pending == nil {
		q.pending = &watermarkBound{from: results.Next, watermark: c.time}
	}
	return completeness{q.reached, c.clock}, nil
}

// ofWriter returns the time up to which the upstream query's results are complete, as of its latest checkpoint.
func (q *queryTime) ofWriter(ctx context.Context, wanted dataflow.Time) (completeness, error) {
	sources, f, err := q.factory.writers.Progress(ctx, q.input.Writer)
	switch {
	case err != nil:
		return completeness{}, err
	case f.Completed && !q.ofWatermark:
		return q.results.completeUpTo(ctx, []checkpoint.Position{{Finished: true}}, wanted)
	case q.sources != nil && (!q.ofWatermark || slices.Equal(q.delays, plan.DelaysOf(sources))):
	case q.ofWatermark:
		q.sources, q.delays = nil, plan.DelaysOf(sources)
		for i := range sources {
			q.sources = append(q.sources, q.factory.watermarkOf(&sources[i]))
		}
	default:
		q.sources = q.factory.open(sources)
	}
	if q.ofWatermark {
		return q.watermarkAt(ctx, &f, wanted)
	}
	c, err := q.sources.completeUpTo(ctx, f.Read, wanted)
	c.time = min(c.time, f.TimeLimit)
	return c, err
}
