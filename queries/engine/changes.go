package engine

import (
	"time"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/plan"
)

// With "emit": "changes", each epoch also emits the current row of every group that has changed in an open window. The
// last row of a group and window is the result; it is emitted when the window closes. Which rows are emitted before
// that depends on when epochs end. After a restart, the current rows of all open windows are emitted again.
// Groups without windows record in their state which of them have changes to emit.

// withoutDead is a dataflow.Sink that drops dead letters.
type withoutDead struct{ dataflow.Sink }

func (withoutDead) Dead(*dataflow.Batch, int, string, string) {}

// changes decides when the job emits the changed rows of tables and open windows.
type changes struct {
	plan       *plan.Plan
	clock      bus.Clock
	consistent func() bool // reports whether the inputs are at consistent offsets
	pending    bool        // the operators have consumed rows since the last emission
	last       time.Time   // time at which changes were last emitted
	// backoff is the minimum interval between emissions. If an emission has to read whole groups from disk, the backoff
	// keeps it from taking more than half of the job's time.
	backoff time.Duration
}

// noteEmitted records that all changes have been emitted. began is when the emission started, and rescanned says
// whether it read all spilled values of a group.
func (c *changes) noteEmitted(began time.Time, rescanned bool) {
	c.pending, c.last, c.backoff = false, c.clock.Now(), 0
	if rescanned && !c.plan.FollowsCuts() { // with cuts, no backoff: readers wait for each cut's changes
		c.backoff = c.last.Sub(began)
	}
}

// held reports whether there may be changes that have not been emitted.
func (c *changes) held() bool { return c.plan.Changes && c.pending }

func (c *changes) due() bool { return c.held() && c.consistent() && c.left() <= 0 }

func (c *changes) left() time.Duration {
	every := max(time.Duration(c.plan.ChangesEveryMs)*time.Millisecond, c.backoff)
	if every == 0 || c.last.IsZero() {
		return 0
	}
	return c.last.Add(every).Sub(c.clock.Now())
}

// timer returns a channel that fires when changes are due, or nil if there are none.
func (c *changes) timer() <-chan time.Time {
	if !c.held() || !c.consistent() {
		return nil
	}
	return c.clock.After(max(0, c.left()))
}
