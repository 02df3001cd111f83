package engine

import (
	"context"
	"time"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/plan"
)

// With "emit": "changes", each epoch also emits the current row of every group that has changed in an open window. The
// last row of a group and window is the result; it is emitted when the window closes. Which rows are emitted before
// that depends on when epochs end. After a restart, the operators emit all open windows again, and
// operators.RowHashes keeps the unchanged rows out of the results. Groups without windows record in their state which
// of them have changes to emit.

// withoutDead is a dataflow.Sink that drops dead letters.
type withoutDead struct{ dataflow.Sink }

func (withoutDead) Dead(*dataflow.Batch, int, string, string) {}

// Hurry lets the caller suspend the interval between two emissions of changes. The zero value never does.
type Hurry struct {
	Wanted  func() bool
	Changed <-chan struct{} // receives a value when Wanted has become true
}

func (h Hurry) isWanted() bool { return h.Wanted != nil && h.Wanted() }

// changes decides when the job emits the changed rows of tables and open windows. Rows also change when now()
// advances.
type changes struct {
	plan     *plan.Plan
	clock    bus.Clock
	epoch    *epochoutput.Output
	catchUp  *cuts.CatchUp
	handover *handover
	hurry    Hurry

	now     eventtime.NowKeeper
	pending bool      // the operators have consumed rows, or now() has made one due, since the last emission
	last    time.Time // time at which changes were last emitted
	// restored means that no emission has been complete since the operators were built.
	restored bool
	// partial is the value for Checkpoint.PartlyEmitted. It lasts until an emission is complete.
	partial bool
	// backoff is the minimum interval between emissions. If an emission has to read whole groups from disk, the backoff
	// keeps it from taking more than half of the job's time.
	backoff time.Duration
}

// noteEmitted records that all changes have been emitted. began is when the emission started, and rescanned says
// whether it read all spilled values of a group.
func (c *changes) noteEmitted(began time.Time, rescanned bool) {
	c.pending, c.partial, c.last, c.backoff = false, false, c.clock.Now(), 0
	c.restored = false
	if rescanned && !c.plan.FollowsCuts() { // with cuts, no backoff: readers wait for each cut's changes
		c.backoff = c.last.Sub(began)
	}
}

// held reports whether there may be changes that have not been emitted.
func (c *changes) held() bool { return c.plan.Changes && c.pending }

// hasRewritten reports whether the job has emitted all rows that an edit may have changed.
func (c *changes) hasRewritten() bool { return !c.plan.Changes || !c.restored }

// mayEmit reports whether the inputs are at offsets at which changes may be emitted.
func (c *changes) mayEmit() bool { return c.catchUp.IsConsistent() && !c.handover.holdsChanges() }

func (c *changes) due() bool { return c.held() && c.mayEmit() && c.left() <= 0 }

func (c *changes) left() time.Duration {
	every := max(time.Duration(c.plan.ChangesEveryMs)*time.Millisecond, c.backoff)
	if every == 0 || c.last.IsZero() || c.hurry.isWanted() {
		return 0
	}
	return c.last.Add(every).Sub(c.clock.Now())
}

// timer returns a channel that fires when changes are due, or nil if there are none.
func (c *changes) timer() <-chan time.Time {
	if !c.held() || !c.mayEmit() {
		return nil
	}
	return c.clock.After(max(0, c.left()))
}

// followNow advances now(). It is called before changes are emitted.
func (c *changes) followNow(ctx context.Context) error {
	c.now.Given = c.handover.fixedNow()
	due, err := c.now.Follow(ctx)
	if due {
		c.noteDueRow()
	}
	return err
}

// awaitNow is like followNow for a job that has nothing to read. It reports whether changes have become due.
func (c *changes) awaitNow(ctx context.Context) (bool, error) {
	c.now.Given = c.handover.fixedNow()
	due, err := c.now.Await(ctx)
	if due {
		c.noteDueRow()
	}
	return due && c.due(), err
}

// noteDueRow records that now() has reached the time of a pending row.
func (c *changes) noteDueRow() { c.pending, c.epoch.Counted = true, true }

// emitsEarly reports whether rows lead to results before the watermark has passed them. That is so if a join pairs rows
// on arrival, or if the query emits changes and no operator buffers rows for the watermark.
func (c *changes) emitsEarly() bool {
	return c.plan.PairsOnArrival || c.plan.EmitsEarly() && c.epoch.Rows.Waiting == 0
}
