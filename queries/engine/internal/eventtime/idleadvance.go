package eventtime

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
)

// idleAdvance implements "idle_advance": while all partitions are idle, event time advances with the log time. The
// option takes effect only if all inputs set it. Idle markers persist each advance, so a restarted job sees the same
// times.
//
// Event time advances in increments of at least one idle timeout. It advances only while a higher watermark would free
// state, or a downstream query depends on the watermark.
type idleAdvance struct {
	ms   int64     // how long all partitions have been idle, as of the last measurement
	next time.Time // when to measure the idle time again
}

// needsWatermark reports whether a downstream query depends on the watermark, or a higher one would free state.
func (d *idleDetector) needsWatermark() bool {
	return d.downstream.WaitForWatermark() || d.built.ReleasableBytes() > 0
}

// reset restarts the measurement of idle time. It is called when any partition is active.
func (s *idleAdvance) reset() { s.ms, s.next = 0, time.Time{} }

// applies reports whether "idle_advance" is in effect for the job.
func (s *idleAdvance) applies(d *idleDetector) bool {
	return d.stateful && !slices.ContainsFunc(d.timed, func(r *timedPartition) bool {
		return !r.Source.IdleAdvance && !r.Source.Apart
	})
}

// watermark returns the watermark that "idle_advance" gives to idle partitions, or MinTime if there is none. The result
// is the sum of the measured idle time and the highest watermark derived from the rows of any partition.
func (s *idleAdvance) watermark(ctx context.Context, d *idleDetector) (dataflow.Time, error) {
	if !s.applies(d) {
		return dataflow.MinTime, nil
	}
	if now := d.clock.Now(); !now.Before(s.next) && d.needsWatermark() {
		if err := s.measure(ctx, d, now); err != nil {
			return dataflow.MinTime, err
		}
	}
	w := dataflow.MinTime
	for i, times := range d.Times {
		if !d.timed[i].Source.Apart {
			w = max(w, times.Reached(i))
		}
	}
	if s.ms == 0 || w == dataflow.MinTime {
		return dataflow.MinTime, nil
	}
	return w.Plus(s.ms), nil
}

// measure updates the idle time in s.ms, and schedules the next measurement. It changes s.ms only if the idle time has
// grown by at least the longest idle timeout.
func (s *idleAdvance) measure(ctx context.Context, d *idleDetector, now time.Time) error {
	silent, wait := int64(math.MaxInt64), minIdleCheck.Milliseconds()
	step := wait
	for _, r := range d.timed {
		step = max(step, r.Source.IdleTimeout)
	}
	for _, r := range d.timed {
		if r.Source.Apart {
			continue
		}
		left, end, err := d.topics.Quiet(ctx, r.Topic, r.Partition, s.ms+step)
		switch {
		case err != nil && fault.Retryable(err) && ctx.Err() == nil:
			s.next = now.Add(time.Second)
			return nil
		case err != nil:
			return fmt.Errorf("ask since when %s is quiet: %w", r, err)
		case end != r.Next:
			left = step
		}
		silent, wait = min(silent, s.ms+step-left), max(wait, left)
	}
	s.next = now.Add(time.Duration(min(wait, maxIdleCheck.Milliseconds())) * time.Millisecond)
	if silent >= s.ms+step {
		s.ms = silent
	}
	return nil
}

func (s *idleAdvance) timer(d *idleDetector) <-chan time.Time {
	if !s.applies(d) || !d.needsWatermark() {
		return nil
	}
	return d.clock.After(max(minIdleCheck, s.next.Sub(d.clock.Now())))
}
