package tablewrite

import (
	"context"
	"errors"

	"leat/log"
)

// Condition returns an error if the records of a statement may not be stored. It reads the newest records of the table,
// up to ends, which is like Attempt.Ends. Its result may depend only on the rows with the keys of those records.
//
// It may be called several times, and by the goroutine of another statement while its own waits.
type Condition func(ctx context.Context, ends map[int32]log.Offset) error

// Require makes the write depend on a condition, which is checked after Compute. If Compute does not read the table,
// it is not called again after a refusal, and the statement can share its commit with others. The node must already
// have the records that were acknowledged before the statement began.
func (a *Attempt) Require(c Condition) { a.condition = c }

// errStored ends the attempts of a statement whose records another statement has committed.
var errStored = errors.New("the records have been stored")

// checkCondition checks the condition of a finished attempt, if it has one.
func (w *write) checkCondition(ctx context.Context, a *Attempt) error {
	if a.condition == nil {
		return nil
	}
	if !a.hasRead() {
		w.fixed = a
		if accepted, err := w.takeTurn(ctx, w.offer(ctx, a)); err != nil {
			return err
		} else if accepted {
			return errStored
		}
	}
	if err := a.beginRead(ctx, a.partitions()); err != nil {
		return err
	}
	return a.condition(ctx, a.locked)
}
