package engine

import (
	"context"
	"time"

	"leat/dataflow"
	"leat/queries/plan"
)

// With "emit": "changes", each epoch also emits the current row of every group that has changed in an open window. The
// last row of a group and window is the result; it is emitted when the window closes. Which rows are emitted before
// that depends on when epochs end. After a restart, the current rows of all open windows are emitted again.
// Running groups store which of them have changes to emit.

// flush commits the epoch, together with the changes if they are due.
func (j *Job) flush(ctx context.Context) error {
	if j.watermarks.hasPostponed() {
		if err := j.watermarks.advanceAll(ctx); err != nil {
			return err
		}
	}
	if err := j.time.follow(ctx); err != nil {
		return err
	}
	if j.changes.due() {
		err := j.drainer.drain(ctx, func(sink dataflow.Sink) (done, moved bool, err error) {
			if !j.plan.Tables {
				// Skip rows that fail in a later operator. They become dead letters when their window closes, if they still fail
				// then.
				sink = withoutDead{sink}
			}
			return j.flow.graph.Changes(sink)
		})
		if err != nil {
			return err
		}
		j.changes.pending, j.changes.last = false, j.clock.Now()
		j.catchUp.noteEmitted()
		j.time.settle()
		j.rounds.end()
	} else if !j.catchUp.isConsistent() || j.time.Fixed { // a join or a filter may get the rows of a stream meanwhile
		if err := j.drainer.drain(ctx, j.flow.passEarly); err != nil {
			return err
		}
	}
	if j.epoch.empty() && !j.owesWhole() {
		return nil
	}
	err := j.quiet.endEpoch(ctx)
	// An epoch with idle markers is not pending, and may close windows.
	if len(j.store.pending) > 0 && !j.changes.held() {
		j.status.settled.expect(j.store.latest().Epoch)
	}
	return err
}

// passEager passes on the rows of streams that are read as tables, unless the next flush will.
func (j *Job) passEager(ctx context.Context) error {
	if j.flow.eager == nil || j.changes.due() {
		return nil
	}
	return j.drainer.drain(ctx, func(sink dataflow.Sink) (done, moved bool, err error) {
		return j.flow.graph.Relieve(sink, j.flow.eager...)
	})
}

// withoutDead is a sink that drops dead rows.
type withoutDead struct{ dataflow.Sink }

func (withoutDead) Dead(*dataflow.Batch, int, string, string) {}

// changes says when rows of open windows are emitted.
type changes struct {
	plan       *plan.Plan
	clock      Clock
	consistent func() bool // see catchUp.isConsistent
	pending    bool        // rows have been used since changes were emitted
	last       time.Time   // time at which changes were last emitted
}

// held reports whether there may be changes that have not been emitted.
func (c *changes) held() bool { return c.plan.Changes && c.pending }

func (c *changes) due() bool { return c.held() && c.consistent() && c.left() <= 0 }

func (c *changes) left() time.Duration {
	every := time.Duration(c.plan.ChangesEveryMs) * time.Millisecond
	if every == 0 || c.last.IsZero() {
		return 0
	}
	return c.last.Add(every).Sub(c.clock.Now())
}

// timer fires when changes are due while there is nothing to read; nil if there are none.
func (c *changes) timer() <-chan time.Time {
	if !c.held() || !c.consistent() {
		return nil
	}
	return c.clock.After(max(0, c.left()))
}
