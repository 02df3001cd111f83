package engine

import (
	"slices"
	"time"

	"leat/log/bus"
	"leat/queries/engine/internal/input"
)

// Turns limits the rate of epochs: it says when a job that has caught up may read again. See package turns.
type Turns interface {
	// Reserve counts an epoch that has just ended, and returns the time at which the next one may begin.
	Reserve(now time.Time) time.Time
	// Woken returns a channel that receives a value when a SQL statement is waiting for the job to commit the records
	// that have arrived.
	Woken() <-chan struct{}
}

// turn makes a job pause between epochs until the time that Turns has reserved. During the pause the job ignores new
// records and cuts: it finishes the work for earlier ones, and then idles. This affects when epochs end, but never
// results.
//
// Invariants:
//
//  1. A wait begins only after the job has read all available records, so a backlog is never slowed down.
//  2. Nothing makes a wait longer once it has begun.
type turn struct {
	turns Turns // nil if the job never waits
	clock bus.Clock
	flow  *flow
	pace  *pacer

	mustReserve bool      // an epoch has ended since the last call of Turns.Reserve
	due         time.Time // the end of the wait; zero if there is none
}

// reserve starts the pause before the next epoch, if an epoch has ended and the job has caught up.
func (t *turn) reserve() {
	isBehind := func(r *input.Reader) bool {
		beyondCut := r.Limit >= 0 && int(r.End-r.Next) >= t.flow.options.Backlog
		return (r.Backlog() > 0 || beyondCut) && !r.HeldBack
	}
	if t.turns == nil || !t.mustReserve || !t.due.IsZero() || slices.ContainsFunc(t.flow.sources.Readers, isBehind) {
		return
	}
	t.mustReserve = false
	now := t.clock.Now()
	if due := t.turns.Reserve(now); due.After(now) {
		t.due = due
	}
}

// isAwaited reports whether the job is pausing between epochs, and must not read yet.
func (t *turn) isAwaited() bool { return !t.due.IsZero() }

// update ends the wait if its time is over.
func (t *turn) update() {
	if t.isAwaited() && !t.clock.Now().Before(t.due) {
		t.end()
	}
}

// end ends the wait, if there is one.
func (t *turn) end() {
	if t.isAwaited() {
		// Restart the epoch's clock, or the wait would count and end the epoch after its first partition.
		t.due, t.mustReserve, t.pace.lastCommit = time.Time{}, false, t.clock.Now()
	}
}

// timer fires at the end of the wait; nil if there is none.
func (t *turn) timer() <-chan time.Time {
	if !t.isAwaited() {
		return nil
	}
	return t.clock.After(max(0, t.due.Sub(t.clock.Now())))
}

// woken returns the channel of Turns.Woken, or nil.
func (t *turn) woken() <-chan struct{} {
	if t.turns == nil {
		return nil
	}
	return t.turns.Woken()
}
