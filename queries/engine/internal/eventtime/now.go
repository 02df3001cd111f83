package eventtime

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/input"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// The SQL function now() returns the time up to which the job has read all changes of all its inputs. An input that
// lags or is unavailable therefore holds now() back.
//
// The job polls each input for that time before it emits changes. An idle job also polls while rows are pending, that
// is, while rows cannot be emitted until now() advances. The node's clock only schedules the polls.
//
// In a bounded run, now() stays at the log time at which the run started. A query without now() never polls.
//
// Invariants:
//
//  1. now() never decreases, and moves only to a time that all inputs have confirmed.
//  2. NowKeeper.Settled never exceeds now(). Settled is the time up to which the operators have emitted all changes.

// timedOperators is the part of dataflow.Graph that depends on now().
type timedOperators interface {
	SetNow(dataflow.Now)
	Due() (dataflow.Time, error)
}

// NowKeeper maintains the value of now(). The zero value serves a query that does not use now().
type NowKeeper struct {
	dataflow.Now
	Given     *dataflow.Time // if it is not nil, now() advances to this time, and the inputs are not polled
	operators timedOperators // the operators that depend on now(); nil if there are none
	sources   timeSources    // the inputs from which now() is derived; nil if now() is fixed or unused
	readers   *input.Sources // how far the job has read each input
	clock     bus.Clock
	// backoffUntil is the end of the pause after a failed poll of the inputs. During the pause, Follow does nothing, but
	// Await still polls.
	backoffUntil time.Time
	wait         time.Duration // the delay until the inputs are polled again; 0 if no row is waiting for now() to advance
}

// NewNowKeeper returns a NowKeeper for operators that use now(). If saved is not nil, now() resumes from that
// checkpointed value. at has the current cut, and is nil if the job follows no cuts.
func (t *Tracker) NewNowKeeper(graph *dataflow.Graph, saved *checkpoint.NowProgress, at *cuts.Follower) NowKeeper {
	c := &t.config
	k := NowKeeper{operators: graph, readers: t.sources.Sources, clock: c.Clock}
	if !hasFixedTime(c.Plan, c.Transient) {
		factory := timeSourceFactory{
			topics: c.Topics, finder: c.Finder, clock: c.Clock, writers: c.Writers, mirrors: c.Mirrors, cuts: at,
		}
		k.sources = factory.open(c.Plan.Sources)
	}
	k.Now = dataflow.Now{Time: dataflow.MinTime, Settled: dataflow.MinTime}
	if saved != nil {
		k.Now = dataflow.Now{Time: saved.Time, Settled: saved.Settled, Fixed: c.Transient}
	}
	graph.SetNow(k.Now)
	return k
}

// hasFixedTime reports whether now() does not move during a run.
func hasFixedTime(p *plan.Plan, transient bool) bool {
	return transient || !slices.ContainsFunc(p.Sources, func(s plan.Source) bool { return !s.UntilEnd })
}

// ask advances now() to the time up to which all inputs are complete. It returns the inputs' estimated current time, or
// MinTime if an input has not answered.
func (k *NowKeeper) ask(ctx context.Context, wanted dataflow.Time) (clock dataflow.Time, err error) {
	if k.Given != nil {
		k.Time = max(k.Time, *k.Given)
		return dataflow.MinTime, nil
	}
	var all completeness
	answered, err := askSources(ctx, func(ctx context.Context) (err error) {
		all, err = k.sources.completeUpTo(ctx, k.readers.Positions(), wanted)
		return err
	})
	if !answered {
		k.backoffUntil = k.clock.Now().Add(sourceTimeout)
		return dataflow.MinTime, err
	}
	k.Time, k.backoffUntil = max(k.Time, all.time), time.Time{}
	return all.clock, nil
}

// Follow advances now(), and reports whether a pending row is then due. It is called before changes are emitted.
func (k *NowKeeper) Follow(ctx context.Context) (isDue bool, err error) {
	if k.sources == nil || !k.backoffUntil.IsZero() && k.clock.Now().Before(k.backoffUntil) {
		return false, nil
	}
	if _, err := k.ask(ctx, dataflow.MinTime); err != nil {
		return false, err
	}
	due, err := k.pass()
	return err == nil && due <= k.Time, err
}

// pass gives the value of now() to the operators, and returns the earliest timestamp at which a pending row can be
// emitted.
func (k *NowKeeper) pass() (due dataflow.Time, err error) {
	k.operators.SetNow(k.Now)
	return k.operators.Due()
}

// Settle records that the operators have emitted all changes up to the current now().
func (k *NowKeeper) Settle() {
	if k.sources != nil {
		k.Settled = k.Time
		k.operators.SetNow(k.Now)
	}
}

// Limit returns the current now(), up to which the results are valid. It returns MaxTime if the query does not use
// now().
func (k *NowKeeper) Limit() dataflow.Time {
	if k.operators == nil {
		return dataflow.MaxTime
	}
	return k.Time
}

// Await reports whether now() has advanced enough to emit a pending row, polling the inputs if necessary. If rows are
// pending but none is due, Await schedules the next poll; see Timer. The job calls Await when it has nothing to read.
func (k *NowKeeper) Await(ctx context.Context) (isDue bool, err error) {
	k.wait = 0
	if k.sources == nil {
		return false, nil
	}
	due, err := k.operators.Due()
	if err != nil || due == dataflow.MaxTime {
		return false, err
	}
	clock := dataflow.MinTime
	if due > k.Time {
		if clock, err = k.ask(ctx, due); err != nil {
			return false, err
		}
	}
	switch due, err = k.pass(); {
	case due <= k.Time:
		return err == nil, err
	case clock == dataflow.MinTime:
		k.wait = sourceTimeout
	default:
		k.wait = nextTimeCheck(due, clock)
	}
	return false, err
}

// Timer returns a channel that fires when a pending row may be due for emission. It returns nil if no row is pending.
func (k *NowKeeper) Timer() <-chan time.Time {
	if k.wait == 0 {
		return nil
	}
	return k.clock.After(k.wait)
}

// Progress returns the value for Checkpoint.Now, which is nil if the query does not use now().
func (k *NowKeeper) Progress() (*checkpoint.NowProgress, error) {
	if k.operators == nil {
		return nil, nil
	}
	p := &checkpoint.NowProgress{Time: k.Time, Settled: k.Settled}
	due, err := k.operators.Due()
	if due != dataflow.MaxTime && k.sources != nil {
		p.Due = new(int64(due))
	}
	return p, err
}

// FixedNow returns the value of now() for the first checkpoint of a bounded run, and nil for other runs. Call it before
// the end offsets of the run are chosen, so that the run includes all records from before that time.
func (t *Tracker) FixedNow(ctx context.Context) (*checkpoint.NowProgress, error) {
	c := &t.config
	if !c.Plan.Timed() || !hasFixedTime(c.Plan, c.Transient) {
		return nil, nil
	}
	now := dataflow.MinTime
	if len(c.Plan.Sources) == 0 {
		now = dataflow.Time(c.Clock.Now().UnixMilli())
	}
	for _, topic := range c.Plan.Topics() {
		times, err := c.Topics.LogTimes(ctx, topic, int64(dataflow.MinTime))
		if err != nil {
			return nil, fmt.Errorf("ask for the log time of topic %q: %w", topic, err)
		}
		for _, at := range times {
			now = max(now, dataflow.Time(at.LogMs))
		}
	}
	now, err := c.limitToCuts(now)
	return &checkpoint.NowProgress{Time: now, Settled: now}, err
}

// limitToCuts caps timestamp so that it is not later than the newest cut of any database source that the run reads.
// It ignores a cut whose time is unknown.
func (c *Config) limitToCuts(timestamp dataflow.Time) (dataflow.Time, error) {
	for _, name := range c.Plan.Topics() {
		topic, _ := c.Topics.Topic(name)
		if !topic.Owned || c.Transient {
			continue
		}
		p, err := c.Topics.Partition(name, 0)
		if err != nil {
			return 0, fmt.Errorf("look at %s: %w", name, err)
		}
		cut, err := c.Finder.CutOf(p.Shard, topic.Source())
		if err != nil {
			return 0, fmt.Errorf("ask for the time of source %q: %w", topic.Source(), err)
		}
		if cut.ClockMs > 0 {
			timestamp = min(timestamp, dataflow.Time(cut.ClockMs))
		}
	}
	return timestamp, nil
}
