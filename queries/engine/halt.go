package engine

import (
	"context"
	"errors"
	"time"
)

// ErrHalted ends the run of a job that has halted, see Config.Halt.
var ErrHalted = errors.New("the job has halted")

// flushAtOnce is like flush, but does not wait for the interval between two emissions of changes.
func (j *Job) flushAtOnce(ctx context.Context) error {
	j.changes.last = time.Time{}
	return j.flush(ctx)
}

// commitDurably commits the epoch with the state, and waits for that.
func (j *Job) commitDurably(ctx context.Context) error {
	if err := j.commits.commitState(ctx); err != nil {
		return err
	}
	return j.commits.finish(0)
}

func (j *Job) isAskedToHalt() bool {
	select {
	case <-j.halts:
		return !j.handover.isActive()
	default:
		return false
	}
}

// haltSignal returns Config.Halt, or nil while the job would ignore it.
func (j *Job) haltSignal() <-chan struct{} {
	if j.handover.isActive() {
		return nil
	}
	return j.halts
}

// halt emits the rows that the watermark has released, and the changes if the inputs are consistent. It commits them
// and returns ErrHalted. The last checkpoint is therefore not in the middle of any output.
func (j *Job) halt(ctx context.Context) error {
	if err := j.watermarks.advanceAll(ctx); err != nil {
		return err
	}
	if err := j.flushAtOnce(ctx); err != nil {
		return err
	}
	if err := j.commitDurably(ctx); err != nil {
		return err
	}
	return ErrHalted
}
