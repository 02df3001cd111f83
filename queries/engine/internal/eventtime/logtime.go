package eventtime

import (
	"context"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// Once the log time of a shard has passed T, none of its partitions gets a record with an append time before T. If an
// input uses append times as event times, its watermark can therefore advance without records. The job polls the log
// time of such inputs, and turns the answers into idle markers. The same works for an upstream query whose own inputs
// use append times; see checkpoint.LogTimeProgress.
//
// Invariants (a pending row is one that cannot be emitted until the watermark advances):
//
//  1. An idle marker derived from the log time never makes a record late. It only lets the job emit results sooner, so
//     it can take effect before it is durable.
//  2. The job polls only while a row is pending, and only if no other input would still block that row.
//  3. The job sets a marker only if the marker reaches the timestamp of a pending row. A job without pending rows
//     therefore writes no markers.
//  4. Each poll returns a watermark and the offset from which it is valid. If that watermark reaches the pending row,
//     later polls do not replace it before the job has read up to the offset. A partition therefore gets markers even
//     if it keeps growing.

// logTimeFollower advances the watermarks of partitions with the log time. The zero value does nothing.
type logTimeFollower struct {
	plan      *plan.Plan
	clock     bus.Clock
	sources   *timedSources
	operators *dataflow.Graph
	stateful  bool
	// inputs holds a watermarkSource for each input in Plan.Sources. An element is nil if that input's watermark cannot
	// advance with the log time, and the slice is nil if no input's can.
	inputs []watermarkSource
	bounds []watermarkBound // the polled watermark of each partition in Sources.Readers

	target  dataflow.Time // the watermark that the job needed when it last polled the inputs
	asked   time.Time     // when the inputs were last polled
	next    time.Time     // when to poll again; zero if no poll is scheduled
	backoff time.Duration // the pause after a failed poll; 0 if the last poll succeeded
	blocked bool          // true if an input that cannot advance with the log time holds back the watermark
}

// watermarkSource is an input whose watermark advances with the log time.
type watermarkSource interface {
	// watermarkBounds returns a watermark for each partition, with the offset from which that watermark is valid. It
	// returns a nil list if the watermarks are unknown. It also returns an estimate of the input's current time. The
	// arguments are the caller's read positions and its target watermark.
	watermarkBounds(ctx context.Context, at []checkpoint.Position, wanted dataflow.Time) (
		list []watermarkBound, clock dataflow.Time, err error)
}

func newLogTimeFollower(c *Config, of *timedSources, operators *dataflow.Graph, stateful bool) logTimeFollower {
	f := logTimeFollower{plan: c.Plan, clock: c.Clock, sources: of, operators: operators, stateful: stateful}
	factory := timeSourceFactory{topics: c.Topics, writers: c.Writers}
	for i := range c.Plan.Sources {
		s := &c.Plan.Sources[i]
		readsStream := s.Writer != nil && !s.Writer.Table && factory.writers != nil
		if s.Apart || s.UntilEnd || !s.FollowsLogTime() && !readsStream {
			continue
		}
		if f.inputs == nil {
			f.inputs = make([]watermarkSource, len(c.Plan.Sources))
			f.bounds = slices.Repeat([]watermarkBound{{watermark: dataflow.MinTime}}, len(of.timed))
		}
		f.inputs[i] = factory.watermarkOf(s)
	}
	return f
}

// follow sets idle markers so that the earliest pending row can be emitted. It does so only once the log time has
// reached that row's timestamp. It reports whether it set any marker.
func (f *logTimeFollower) follow(ctx context.Context) (moved bool, err error) {
	if f.inputs == nil || !f.stateful {
		return false, nil
	}
	target, err := f.neededWatermark()
	if err != nil {
		return false, err
	}
	ceiling := f.ceiling(target)
	f.blocked = target < dataflow.MaxTime && target > ceiling
	if target == dataflow.MaxTime || f.blocked {
		f.next = time.Time{}
		return false, nil
	}
	if err := f.askIfDue(ctx, target); err != nil {
		return false, err
	}
	s := f.sources
	for i, r := range s.timed {
		if p := f.bounds[i]; f.lags(i, target) && p.watermark >= target && r.Next >= p.from {
			r.Marker = &checkpoint.IdleMarker{Offset: r.Next, Watermark: min(p.watermark, ceiling)}
			s.Times[i].SetMark(i, r.Marker.Watermark)
			moved = true
		}
	}
	return moved, nil
}

// neededWatermark returns the next watermark at which the job can make progress: an operator emits a row, or the
// scheduler resumes a partition that was too far ahead. It returns MaxTime if there is no such watermark.
func (f *logTimeFollower) neededWatermark() (dataflow.Time, error) {
	s := f.sources
	due, err := f.operators.NextWatermark()
	for i, r := range s.timed {
		if r.HeldBack {
			due = min(due, s.Times[i].Watermark(i))
		}
	}
	return max(due, s.Watermark().Plus(1)), err
}

// ceiling returns the highest watermark that the job may derive from the log time. Only inputs whose watermarks do not
// advance with the log time impose a limit:
//
//  1. An input without "idle_timeout" blocks the job while its watermark is below the target watermark. The result is
//     then MinTime.
//  2. An input with "idle_timeout" limits the result to the highest watermark among these inputs. Its idle partitions
//     adopt the watermark of the other partitions, so a higher result could make its next rows late. The exception is
//     an idle input with "idle_advance", which accepts late rows and imposes no limit.
func (f *logTimeFollower) ceiling(target dataflow.Time) dataflow.Time {
	s := f.sources
	highest, mayIdle := dataflow.MinTime, false
	for i, r := range s.timed {
		if f.inputs[r.Input] != nil || r.Source.Apart || r.Finished() {
			continue
		}
		w := s.Times[i].Watermark(i)
		if w < target && r.Source.IdleTimeout == 0 {
			return dataflow.MinTime
		}
		advances := r.Source.IdleAdvance && r.idleAt == r.Next
		highest, mayIdle = max(highest, w), mayIdle || r.Source.IdleTimeout > 0 && !advances
	}
	if mayIdle {
		return highest
	}
	return dataflow.MaxTime
}

// lags reports whether a partition's watermark advances with the log time and is still below the target watermark.
// The partition is given by its index in Sources.Readers.
func (f *logTimeFollower) lags(reader int, target dataflow.Time) bool {
	s := f.sources
	r := s.timed[reader]
	return f.inputs[r.Input] != nil && !r.Finished() && s.Times[reader].Watermark(reader) < target
}

// askIfDue polls the log time of each input that may still be behind the target watermark, and schedules the next
// poll. It does not poll before the scheduled time.
func (f *logTimeFollower) askIfDue(ctx context.Context, target dataflow.Time) error {
	var lacking []int // the inputs that must be polled, as indexes into Plan.Sources
	for i, r := range f.sources.timed {
		if f.lags(i, target) && f.bounds[i].watermark < target && !slices.Contains(lacking, r.Input) {
			lacking = append(lacking, r.Input)
		}
	}
	if lacking == nil {
		f.next = time.Time{}
		return nil
	}
	if f.next.IsZero() || target < f.target {
		f.next = f.asked.Add(max(minTimeCheck, f.backoff))
	}
	if f.clock.Now().Before(f.next) {
		return nil
	}
	clock := dataflow.MaxTime
	answered, err := askSources(ctx, func(ctx context.Context) error {
		at := f.sources.Positions()
		for _, input := range lacking {
			list, own, err := f.inputs[input].watermarkBounds(ctx, at[input], target)
			if err != nil {
				return err
			}
			f.keep(input, list, target)
			clock = min(clock, own)
		}
		return nil
	})
	f.target, f.asked = target, f.clock.Now()
	if !answered || clock == dataflow.MinTime {
		f.backoff = min(max(2*f.backoff, minTimeCheck), MaxTimeCheck)
		f.next = f.asked.Add(f.backoff)
	} else {
		f.backoff = 0
		f.next = f.asked.Add(nextTimeCheck(target, clock))
	}
	return err
}

// keep caches the polled watermarks of an input's partitions. It does not overwrite a cached watermark that has already
// reached the target watermark. A newer one may be valid only from a later offset, which would delay the marker.
func (f *logTimeFollower) keep(input int, list []watermarkBound, target dataflow.Time) {
	for i, r := range f.sources.timed {
		if r.Input == input && list != nil && f.bounds[i].watermark < target {
			f.bounds[i] = list[r.Partition]
		}
	}
}

// timer returns a channel that fires when the next poll is due, or nil if none is needed.
func (f *logTimeFollower) timer() <-chan time.Time {
	if f.next.IsZero() {
		return nil
	}
	return f.clock.After(max(0, f.next.Sub(f.clock.Now())))
}

// progress implements Tracker.LogTimeProgress. It returns the zero value unless the watermarks of all unfinished inputs
// advance with the log time.
func (f *logTimeFollower) progress() (p checkpoint.LogTimeProgress, err error) {
	needsRecords := func(r *timedPartition) bool { return f.inputs[r.Input] == nil && !r.Finished() }
	if f.inputs == nil || f.sources.Finished() || slices.ContainsFunc(f.sources.timed, needsRecords) {
		return p, nil
	}
	due, err := f.operators.NextWatermark()
	return checkpoint.LogTimeProgress{Follows: true, Due: due, HoldMs: f.plan.WatermarkHold()}, err
}
