package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
)

// A job whose checkpoint is ahead of the saved state brings the operators up to that checkpoint before it commits
// anything, in two phases:
//
//  1. It reads each partition from the offset of the save to that of the checkpoint, and lets the watermark rise to
//     Checkpoint.Advanced. All output of that has been committed, in whatever order, and is dropped.
//  2. The checkpoint may be from the middle of the output of the next watermark. So the job passes that watermark too,
//     and drops as many results as are still missing from the count of the checkpoint. No row was rejected among them.
//
// Then it saves the state, so that a series of crashes makes progress.

// recomputation is the progress of these phases.
type recomputation struct {
	target   Checkpoint    // that the operators have to reach
	ceiling  dataflow.Time // of the watermark
	reading  bool          // phase 1
	dropped  int64         // results since the save
	checksum uint32        // of these
	differs  bool          // other rows were rejected than in the first run
}

// savedEpoch returns the checkpoint at which the logs of the state are, as far as the operators depend on it.
func (c *Checkpoint) savedEpoch() *Checkpoint {
	d := c.Deferred
	if d == nil {
		return c
	}
	at := *c
	at.Sources, at.Rows, at.StateBytes, at.Steps, at.Deferred = d.Sources, d.Rows, d.StateBytes, d.Steps, nil
	return &at
}

// errSaved ends the run of Job.SaveDeferred.
var errSaved = errors.New("the deferred state has been saved")

// SaveDeferred is like Run, but returns as soon as the checkpoint of the query has no Deferred. It is for a job with
// the plan that Deferred.Origin describes, before one with an edited plan continues.
func (j *Job) SaveDeferred(ctx context.Context) error {
	if err := j.runUntil(ctx, func() error { return errSaved }); !errors.Is(err, errSaved) {
		return err
	}
	return nil
}

// checkOrigin returns an error if the state has been deferred with another plan. That can happen to a caller who has
// looked at the checkpoint while an earlier job was still committing, and who should then try again.
func (j *Job) checkOrigin() error {
	if d := j.store.saved.Deferred; d != nil && !j.transient && !bytes.Equal(d.Origin, j.deferral.origin) {
		return fault.New(fault.Unavailable, "not_ready", "the state of query %q from before its edit has not been saved yet",
			j.plan.Name)
	}
	return nil
}

// recompute is called when the saved state has been restored.
func (j *Job) recompute(ctx context.Context) error {
	target := j.store.saved
	if target.Deferred == nil {
		return nil
	}
	r := &recomputation{target: target, ceiling: dataflow.MinTime, reading: true}
	if target.Advanced != nil {
		r.ceiling = dataflow.Time(*target.Advanced)
	}
	j.recomputation, j.deferral.owed = r, true
	for i, step := range j.graph.Steps() { // the steps count these rows a second time
		then, now := target.Deferred.Steps[step.Name], target.Steps[step.Name]
		j.epoch.steps.passed[i] = passedRows{In: then.RowsIn - now.RowsIn, Out: then.RowsOut - now.RowsOut}
	}
	if err := j.readAgainTo(ctx, &target); err != nil {
		return err
	}
	rows := &j.epoch.rows
	r.differs = rows.Late != target.Rows.Late || rows.DeadLettered != target.Rows.DeadLettered ||
		rows.FailedPanes != target.Rows.FailedPanes
	if r.reading, r.ceiling = false, dataflow.MaxTime; r.missing() > 0 {
		if err := j.advanceAll(ctx); err != nil {
			return err
		}
	}
	if j.endRecomputation(); j.isDeferring() && j.deferral.owed {
		return j.commit(ctx, false)
	}
	return nil
}

// readAgainTo is phase 1.
func (j *Job) readAgainTo(ctx context.Context, target *Checkpoint) error {
	readers := j.sources.readers
	for _, r := range readers {
		at := &target.Sources[r.input].Partitions[r.partition]
		if r.until = new(at.Offset); at.Stop != nil {
			r.stop = *at.Stop
		}
	}
	// Without records, the operators may be in the middle of the output of a watermark that is above the ceiling.
	isBehind := func(r *partitionReader) bool { return r.next < *r.until }
	for more := slices.ContainsFunc(readers, isBehind); more; {
		if err := j.advanceAll(ctx); err != nil {
			return err
		}
		sources, err := j.schedule.pick(1, false)
		if more = len(sources) > 0; more && err == nil {
			err = j.process(ctx, sources)
		}
		if err == nil {
			err = j.checkStateLimit()
		}
		if err != nil {
			return err
		}
	}
	for _, r := range readers {
		if isBehind(r) {
			return fault.New(fault.Unavailable, "not_ready", "%s ends at offset %d, before the checkpoint", r, r.next)
		}
		r.until = nil
	}
	return nil
}

// missing returns how many results of the checkpoint have not been computed again.
func (r *recomputation) missing() int64 {
	return r.target.Rows.Out - r.target.Deferred.Rows.Out - r.dropped
}

// watermarkCeiling returns the highest watermark that the operators may get.
func (j *Job) watermarkCeiling() dataflow.Time {
	if j.recomputation == nil {
		return dataflow.MaxTime
	}
	return j.recomputation.ceiling
}

// takeOutput moves the contents of a buffer to the epoch, without the output that has already been committed.
func (j *Job) takeOutput(o *outputBuffer) {
	r := j.recomputation
	if r == nil {
		j.epoch.take(o)
		return
	}
	drop := o.results.Count
	if r.reading {
		o.late.Reset()
		o.dead.Reset()
	} else {
		drop = int(min(int64(drop), r.missing()))
	}
	r.checksum, r.dropped = addValues(r.checksum, o.results, drop), r.dropped+int64(drop)
	rest, _ := o.results.After(drop) // the block was encoded just now
	o.results = log.Block{Bytes: append(o.results.Bytes[:0], rest.Bytes...), Count: rest.Count, Headers: rest.Headers}
	if j.epoch.take(o); !r.reading && r.missing() <= 0 {
		j.endRecomputation()
	}
}

// endRecomputation lets the job commit again. If the results were not the committed ones, it adds a warning. That can
// only be if records or schemas were deleted meanwhile, or if another release computes other rows.
func (j *Job) endRecomputation() {
	r := j.recomputation
	if r == nil {
		return
	}
	j.recomputation = nil
	j.deferral.unsaved.Store(true)
	if r.differs || r.missing() != 0 || r.checksum != r.target.Deferred.Checksum {
		j.notices = append(j.notices, fmt.Sprintf("%s%d to %d were computed again after a crash, and came out "+
			"differently, so rows near them may be missing or repeated; a rebuild corrects that", RecomputedWarning,
			r.target.Deferred.Rows.Out, r.target.Rows.Out))
	}
	j.epoch.rows.Out += r.missing() // it is the end of the log of results
	j.report(Working)
}

// RecomputedWarning begins the warning that a query has not repeated its results.
const RecomputedWarning = "the results from offset "
