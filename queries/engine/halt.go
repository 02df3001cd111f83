package engine

import (
	"context"
	"errors"
	"time"

	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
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

func (j *Job) isAskedToHalt() bool { return tick.IsClosed(j.halts) && !j.handover.isActive() }

// haltSignal returns Config.Halt, or nil while the job would ignore it or has noticed it already.
func (j *Job) haltSignal() <-chan struct{} {
	if j.handover.isActive() || j.halting {
		return nil
	}
	return j.halts
}

// prepareHalt reports whether the job is at offsets at which another can take over, and otherwise leads it there:
//
//   - An emission that an earlier job has begun has to be completed, which takes consistent inputs.
//   - Sources that read the same partition have to be at the same offset, so that their order does not matter.
func (j *Job) prepareHalt() (isReady bool) {
	j.halting = true
	readers := j.flow.sources.Readers
	if j.changes.partial && !j.catchUp.IsConsistent() {
		for _, r := range readers {
			r.Handover = nil
		}
		return false
	}
	type partition struct {
		topic  string
		number int32
	}
	furthest := map[partition]log.Offset{}
	for _, r := range readers {
		if !r.Finished() {
			at := partition{r.Topic, r.Partition}
			furthest[at] = max(furthest[at], r.Next)
		}
	}
	isReady = true
	for _, r := range readers {
		r.Handover = new(max(r.Next, furthest[partition{r.Topic, r.Partition}]))
		isReady = isReady && r.Next >= r.Bound()
	}
	return isReady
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
	last := j.store.Saved
	last.Epoch, last.Halted = last.Epoch+1, true
	if err := j.store.Commit(ctx, last, bus.Txn{}); err != nil {
		return err
	}
	return ErrHalted
}
