package engine

import (
	"time"

	"leat/dataflow"
	"leat/queries/plan"
)

// With "emit": "changes", each epoch also emits the current row of every group that has changed in an open window. The
// last row of a group and window is the result; it is emitted when the window closes. Which rows are emitted before
// that depends on when epochs end. After a restart, the current rows of all open windows are emitted again.
// Running groups store which of them have changes to emit.

// withoutDead is a sink that drops dead rows.
type withoutDead struct{ dataflow.Sink }

func (withoutDead) Dead(*dataflow.Batch, int, string, string) {}

// changes says when rows of open windows are emitted.
type changes struct {
	plan       *plan.Plan
	clock      Clock
	consistent func() bool // see CatchUp.IsConsistent
	pending    bool        // rows have been used since changes were emitted
	last       time.Time   // time at which changes were last emitted
	// backoff is the minimum interval between emissions. It keeps changes that read a whole group from disk from taking
	// more than half of the job's time.
	backoff time.Duration
}

// noteEmitted records that all changes have been emitted, starting at began. rescanned comes from flow.takeRescanned.
func (c *changes) noteEmitted(began time.Time, rescanned bool) {
	c.pending, c.last, c.backoff = false, c.clock.Now(), 0
	if rescanned && !c.plan.FollowsCuts() { // the readers of such a query wait for the changes of each cut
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
