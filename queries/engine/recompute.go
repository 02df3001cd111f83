package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
)

// A job whose checkpoint is ahead of the saved state brings the operators up to that checkpoint before it commits
// anything, in two phases:
//
//  1. It reads each partition from the offset of the save to that of the checkpoint, and lets the watermark rise to
//     Checkpoint.Advanced. All output of that has been committed, and is dropped.
//  2. The checkpoint may be from the middle of the output of the next watermark. So the job passes that watermark too,
//     and drops as many results as are still missing from the count of the checkpoint. No row was rejected among them.
//
// Then it saves the state, so that a series of crashes makes progress.
//
// If records since the save have been deleted, the results cannot be matched by their number. Then phase 1 drops the
// output of the whole watermark of the checkpoint. So rows may be missing or incomplete, but none is written twice.

// recomputation is the progress of these phases.
type recomputation struct {
	target   checkpoint.Checkpoint // that the operators have to reach
	ceiling  dataflow.Time         // of the watermark
	reading  bool                  // phase 1
	dropped  int64                 // results since the save
	checksum uint32                // of these
	differs  bool                  // other rows were rejected than in the first run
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
	for i, step := range j.flow.graph.Steps() { // the steps count these rows a second time
		then, now := target.Deferred.Steps[step.Name], target.Steps[step.Name]
		j.epoch.steps.passed[i] = passedRows{In: then.RowsIn - now.RowsIn, Out: then.RowsOut - now.RowsOut}
	}
	if err := j.readAgainTo(ctx, &target); err != nil {
		return err
	}
	if target.Deferred.Incomplete {
		if err := j.skipToWatermark(ctx, &target); err != nil {
			return err
		}
	}
	rows := &j.epoch.rows
	r.differs = rows.Late != target.Rows.Late || rows.DeadLettered != target.Rows.DeadLettered ||
		rows.FailedPanes != target.Rows.FailedPanes
	r.reading, r.ceiling = false, dataflow.MaxTime
	if r.missing() > 0 {
		if err := j.watermarks.advanceAll(ctx); err != nil {
			return err
		}
	}
	j.endRecomputation()
	if j.deferral.isActive() && j.deferral.owed { // otherwise phase 2 has saved the state
		return j.commits.commit(ctx, false)
	}
	return nil
}

// readAgainTo is phase 1.
func (j *Job) readAgainTo(ctx context.Context, target *checkpoint.Checkpoint) error {
	readers := j.flow.sources.readers
	for _, r := range readers {
		r.until = new(target.Sources[r.input].Partitions[r.partition].Offset)
	}
	// If there is nothing to read, it does not advance: the saved state may be partway through a higher watermark.
	isBehind := func(r *partitionReader) bool { return r.next < *r.until }
	for more := slices.ContainsFunc(readers, isBehind); more; {
		if err := j.watermarks.advanceAll(ctx); err != nil {
			return err
		}
		sources, err := j.schedule.pick(1, false)
		if more = len(sources) > 0; more && err == nil {
			err = j.process(ctx, sources)
		}
		if err == nil {
			err = j.limits.check()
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

// skipToWatermark completes phase 1 if records are missing. It takes the event times and the counters from the
// checkpoint, because they cannot be computed.
func (j *Job) skipToWatermark(ctx context.Context, target *checkpoint.Checkpoint) error {
	for source, r := range j.flow.sources.readers {
		j.flow.sources.setTimes(source, &target.Sources[r.input].Partitions[r.partition])
	}
	r := j.recomputation
	r.ceiling = dataflow.MaxTime
	if err := j.watermarks.advanceAll(ctx); err != nil {
		return err
	}
	waiting := j.epoch.rows.Waiting
	j.epoch.rows, r.dropped = target.Rows, r.dropped+r.missing()
	j.epoch.rows.Waiting = waiting
	j.epoch.steps.reset()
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
	j.epoch.take(o)
	if !r.reading && r.missing() <= 0 {
		j.endRecomputation()
	}
}

// endRecomputation lets the job commit again. It adds a warning if the results were not the committed ones. That
// happens if records or schemas were deleted meanwhile, or if another release computes other rows.
func (j *Job) endRecomputation() {
	r := j.recomputation
	if r == nil {
		return
	}
	j.recomputation = nil
	j.deferral.unsaved.Store(true)
	switch d, end := r.target.Deferred, r.target.Rows.Out; {
	case d.Incomplete:
		j.warnings.notices = append(j.warnings.notices, fmt.Sprintf("%s because records had been deleted, so the results from offset %d on "+
			"lack what these records had added", RecomputedWarning, end))
	case r.differs || r.missing() != 0 || r.checksum != d.Checksum:
		j.warnings.notices = append(j.warnings.notices, fmt.Sprintf("%s exactly, so results near offset %d may be missing or repeated; "+
			"a rebuild corrects that", RecomputedWarning, end))
	}
	j.epoch.rows.Out += r.missing() // it is the end of the log of results
	j.report(activity.Working)
}

// RecomputedWarning begins the warning that a recomputation has not given the committed results.
const RecomputedWarning = "the query was interrupted before it had saved its state, and could not compute it again"
