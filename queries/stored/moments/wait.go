package moments

import (
	"context"
	"time"

	"leat/internal/readscope"
	"leat/internal/tick"
	"leat/log/bus"
)

// Wait is like Await, but also does the waiting.
func (s *Seeker) Wait(ctx context.Context, c *Cut) error {
	changes, pause, err := s.Await(ctx, c)
	if err != nil {
		return err
	}
	return waitForAny(ctx, changes, pause)
}

// waitForAny returns when one of some channels is closed, or after a time.
func waitForAny(ctx context.Context, changes []<-chan struct{}, most time.Duration) error {
	waiting, stop := context.WithTimeout(ctx, most)
	defer stop()
	channels := []any{waiting.Done()}
	for _, changed := range changes {
		channels = append(channels, changed)
	}
	tick.Receive(channels...)
	return context.Cause(ctx)
}

// PinAll pins a moment for all queries, and returns when it has come. confirm has to wait until this node has all that
// the shards have acknowledged. The moment has the writes from before the call, and none that begins after it.
func (f *Finder) PinAll(
	ctx context.Context, clock bus.Clock, confirm func(context.Context) error,
) (momentMs int64, release func(), _ error) {
	if err := confirm(ctx); err != nil {
		return 0, nil, err
	}
	now, err := f.Log.AllShards(ctx, bus.Present)
	reachedMs := now.LogMs
	for lead := minLead; err == nil; lead = min(2*lead, maxLead) {
		// A busy shard is ahead of this node's replica, and moves on while the pin travels.
		travel := min(time.Duration(f.pinTime.Load()), maxTravel)
		momentMs = bus.MomentAfter(reachedMs + (lead + travel).Milliseconds())
		// Log time stands still in an idle shard, but jumps to the clock with any write. So take at least the last moment
		// that will have come when the pin arrives.
		momentMs = max(momentMs, bus.MomentAfter(f.Log.ClockMs()+travel.Milliseconds()/2)-bus.MomentMs)
		release, reachedMs, err = f.pinEverywhere(ctx, clock, momentMs, confirm)
		if err == nil && reachedMs < momentMs { // so no job has passed it without the pin
			if err = f.awaitShards(ctx, momentMs, reachedMs); err == nil {
				return momentMs, release, nil
			}
		}
		release()
	}
	return 0, nil, err
}

// maxTravel limits the effect that one slow answer to a pin has on the next moment.
const maxTravel = 300 * time.Millisecond

// pinEverywhere pins a moment. No job has seen a log time after reachedMs without the pin. The caller has to call
// release even after an error.
func (f *Finder) pinEverywhere(
	ctx context.Context, clock bus.Clock, ms int64, confirm func(context.Context) error,
) (release func(), reachedMs int64, _ error) {
	began := clock.Now()
	release, reachedMs, complete := f.Log.PinEverywhere(ctx, ms)
	f.pinTime.Store(int64(clock.Now().Sub(began)))
	if complete {
		return release, reachedMs, context.Cause(ctx)
	}
	if err := confirm(readscope.Without(ctx)); err != nil {
		return release, 0, err
	}
	now, err := f.Log.AllShards(ctx, bus.Present)
	return release, max(reachedMs, now.LogMs), err
}

// awaitShards waits until all shards have reached a moment. reachedMs is a log time that one of them has had.
func (f *Finder) awaitShards(ctx context.Context, momentMs, reachedMs int64) error {
	now, err := f.Log.AllShards(ctx, momentMs)
	for err == nil && now.Awaited != nil {
		var changes []<-chan struct{}
		for _, shard := range now.Awaited {
			changes = append(changes, f.Log.Advance(shard, now.AwaitedMs, max(now.LogMs, reachedMs)))
		}
		if err = waitForAny(ctx, changes, maxPause); err == nil {
			now, err = f.Log.AllShards(ctx, now.AwaitedMs)
		}
	}
	return err
}
