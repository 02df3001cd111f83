package dataflow

import "errors"

// MaxRowWork is how many steps the expressions of one operator may take for one row. A step is
// about the time to copy one byte of text. Steps are counted instead of timed, so that a row that
// is read again has the same result.
const MaxRowWork = 1 << 29

var (
	// ErrTooMuchWork is the error of an expression that would exceed MaxRowWork.
	ErrTooMuchWork = errors.New("more work than one row may take")
	// ErrStopped ends work whose result is no longer needed: see Batch.StopAt.
	ErrStopped = errors.New("the work was stopped")
)

// stopSteps is the number of steps between two checks of done.
const stopSteps = 1 << 20

// Yielder is an Account that may suspend long expressions, so that other work gets the processor.
type Yielder interface{ Yield() }

// effort counts the steps of expressions over a batch.
type effort struct {
	row     int64 // steps spent on the current row
	unseen  int64 // steps since the last check of done
	memory  int   // bytes that are reserved for the current row
	done    <-chan struct{}
	stopped bool
}

// Foldable returns a batch without rows, for evaluating an expression that reads no row. The expression may take the
// given number of steps.
func Foldable(steps int64) *Batch { return &Batch{effort: effort{row: MaxRowWork - steps}} }

// BeginRow resets the counters. An operator calls it before the first expression of each row.
func (b *Batch) BeginRow() { b.effort.row, b.effort.memory = 0, 0 }

// ContinueWork continues the step count of another batch's current row.
func (b *Batch) ContinueWork(from *Batch) { b.effort = from.effort }

// StopAt makes expressions over the batch fail soon after done is closed. Their results must then
// be discarded.
func (b *Batch) StopAt(done <-chan struct{}) { b.effort.done = done }

// Spend counts steps that an expression has taken, or is about to take, for the current row.
// After an error the expression must stop.
func (b *Batch) Spend(steps int) error {
	e := &b.effort
	e.row += int64(steps)
	e.unseen += int64(steps)
	if e.unseen >= stopSteps && e.done != nil {
		e.unseen = 0
		if y, ok := b.account.(Yielder); ok {
			y.Yield()
		}
		select {
		case <-e.done:
			e.stopped = true
		default:
		}
	}
	switch {
	case e.stopped:
		return ErrStopped
	case e.row > MaxRowWork:
		return ErrTooMuchWork
	}
	return nil
}
