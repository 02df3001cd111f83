package eventtime

import (
	"context"
	"slices"
	"time"

	"leat/dataflow"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
)

// Once the log time of a shard has passed T, none of its partitions gets a record with an append time before T. If the
// watermark of a source follows append times (plan.Source.FollowsLogTime), it can therefore advance without records.
// The job asks up to which time its sources are complete, as it does for now(), and turns the answers into idle
// markers. The results of a query over such sources follow the log time too, see checkpoint.LogTimeProgress.
//
// Invariants:
//
//  1. A marker never makes a later record of its partition late. It only makes results come earlier, so it can take
//     effect before it is durable.
//  2. The job polls only while a row waits for the watermark, and no other source holds that row back.
//  3. A marker is set only if it lets the watermark reach a waiting row, so a job without such a row writes nothing.
//  4. A partition's promise is not replaced until the partition has been read up to promise.from. The partition
//     therefore gets markers even if it keeps growing.

// logTimeFollower advances the watermarks of partitions with the log time. The zero value does nothing.
type logTimeFollower struct {
	plan      *plan.Plan
	clock     Clock
	sources   *timedSources
	operators waitingOperators
	stateful  bool
	inputs    []watermarkSource // by source of the plan; nil for those that cannot follow the log time
	promises  []promise         // future watermark of each partition, by reader

	due     dataflow.Time // the watermark that the last poll was waiting for
	asked   time.Time     // when the inputs were last polled
	next    time.Time     // when to poll again; zero if no row waits for the log time
	backoff time.Duration // the pause after a failed poll; 0 if the last poll succeeded
	blocked bool          // another source holds back the first waiting row
}

// watermarkSource is a source whose watermark follows the log time.
type watermarkSource interface {
	// promises returns, for each partition, a watermark and the offset from which it holds. The list is nil if they are
	// unknown. clock is the source's estimated current time. The arguments are those of timeSource.completeUpTo.
	promises(ctx context.Context, at []checkpoint.Position, wanted dataflow.Time) (
		list []promise, clock dataflow.Time, err error)
}

func newLogTimeFollower(c *Config, of *timedSources, operators waitingOperators, stateful bool) logTimeFollower {
	f := logTimeFollower{plan: c.Plan, clock: c.Clock, sources: of, operators: operators, stateful: stateful}
	env := timeSourceEnv{topics: c.Topics, writers: c.Writers}
	for i := range c.Plan.Sources {
		s := &c.Plan.Sources[i]
		readsStream := s.Writer != nil && !s.Writer.Table && env.writers != nil
		if s.Apart || s.UntilEnd || !s.FollowsLogTime() && !readsStream {
			continue
		}
		if f.inputs == nil {
			f.inputs = make([]watermarkSource, len(c.Plan.Sources))
			f.promises = slices.Repeat([]promise{{watermark: dataflow.MinTime}}, len(of.timed))
		}
		f.inputs[i] = env.watermarkOf(s)
	}
	return f
}

// follow sets idle markers that release the earliest row waiting for the watermark, once the log time has reached that
// row's time. It reports whether it set any marker.
func (f *logTimeFollower) follow(ctx context.Context) (moved bool, err error) {
	if f.inputs == nil || !f.stateful {
		return false, nil
	}
	due, err := f.neededWatermark()
	if err != nil {
		return false, err
	}
	ceiling := f.ceiling(due)
	f.blocked = due < dataflow.MaxTime && due > ceiling
	if due == dataflow.MaxTime || f.blocked {
		f.next = time.Time{}
		return false, nil
	}
	if err := f.askIfDue(ctx, due); err != nil {
		return false, err
	}
	s := f.sources
	for i, r := range s.timed {
		if p := f.promises[i]; f.lags(i, due) && p.watermark >= due && r.Next >= p.from {
			r.Marker = &checkpoint.IdleMarker{Offset: r.Next, Watermark: min(p.watermark, ceiling)}
			s.Times[i].SetMark(i, r.Marker.Watermark)
			moved = true
		}
	}
	return moved, nil
}

// neededWatermark returns the next watermark that releases a row, or lets the scheduler read a partition again. It is
// MaxTime if there is none.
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

// ceiling returns the highest watermark that an idle marker may have, given the inputs that do not follow the log time.
// It returns MinTime if those inputs keep the watermark below due anyway.
//
// An idle partition of such an input inherits the watermarks of all other partitions. A marker beyond the input's event
// times would therefore make its next rows late. That is accepted only for idle inputs with "idle_advance".
func (f *logTimeFollower) ceiling(due dataflow.Time) dataflow.Time {
	s := f.sources
	highest, mayIdle := dataflow.MinTime, false
	for i, r := range s.timed {
		if f.inputs[r.Input] != nil || r.Source.Apart || r.Finished() {
			continue
		}
		w := s.Times[i].Watermark(i)
		if w < due && r.Source.IdleTimeout == 0 {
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

// lags reports whether a reader follows the log time, and has a watermark below due.
func (f *logTimeFollower) lags(reader int, due dataflow.Time) bool {
	s := f.sources
	r := s.timed[reader]
	return f.inputs[r.Input] != nil && !r.Finished() && s.Times[reader].Watermark(reader) < due
}

// askIfDue polls the inputs whose promised watermarks are below due, if it is time for a poll, and schedules the next
// one.
func (f *logTimeFollower) askIfDue(ctx context.Context, due dataflow.Time) error {
	var lacking []int // indexes in Plan.Sources
	for i, r := range f.sources.timed {
		if f.lags(i, due) && f.promises[i].watermark < due && !slices.Contains(lacking, r.Input) {
			lacking = append(lacking, r.Input)
		}
	}
	if lacking == nil {
		f.next = time.Time{}
		return nil
	}
	if f.next.IsZero() || due < f.due {
		f.next = f.asked.Add(max(minTimeCheck, f.backoff))
	}
	if f.clock.Now().Before(f.next) {
		return nil
	}
	clock := dataflow.MaxTime
	answered, err := askSources(ctx, func(ctx context.Context) error {
		at := f.sources.Positions()
		for _, input := range lacking {
			list, own, err := f.inputs[input].promises(ctx, at[input], due)
			if err != nil {
				return err
			}
			f.keep(input, list, due)
			clock = min(clock, own)
		}
		return nil
	})
	f.due, f.asked = due, f.clock.Now()
	if !answered || clock == dataflow.MinTime {
		f.backoff = min(max(2*f.backoff, minTimeCheck), MaxTimeCheck)
		f.next = f.asked.Add(f.backoff)
	} else {
		f.backoff = 0
		f.next = f.asked.Add(nextTimeCheck(due, clock))
	}
	return err
}

// keep stores list as the promises of the partitions of the given input. A stored promise whose watermark is already >=
// due is not replaced.
func (f *logTimeFollower) keep(input int, list []promise, due dataflow.Time) {
	for i, r := range f.sources.timed {
		if r.Input == input && list != nil && f.promises[i].watermark < due {
			f.promises[i] = list[r.Partition]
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

// progress implements Tracker.LogTimeProgress.
func (f *logTimeFollower) progress() (p checkpoint.LogTimeProgress, err error) {
	needsRecords := func(r *timedPartition) bool { return f.inputs[r.Input] == nil && !r.Finished() }
	if f.inputs == nil || f.sources.Finished() || slices.ContainsFunc(f.sources.timed, needsRecords) {
		return p, nil
	}
	due, err := f.operators.NextWatermark()
	return checkpoint.LogTimeProgress{Follows: true, Due: due, HoldMs: f.plan.WatermarkHold()}, err
}
