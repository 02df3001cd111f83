package engine

import (
	"context"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/input"
	"leat/queries/stored/checkpoint"
)

// A job whose checkpoint is ahead of the saved state brings the operators up to that checkpoint before it commits
// anything, in two phases:
//
//  1. It rereads each partition from the offset of the saved state to the offset in the checkpoint, and lets the
//     watermark rise to Checkpoint.Advanced. The resulting output has already been committed, and is dropped.
//  2. The checkpoint may have been written partway through the output of the next watermark. So the job applies that
//     watermark too, and drops results until their count matches the checkpoint. That part has no rejected rows.
//
// Then the job saves the state, so that it makes progress even if it crashes repeatedly.
//
// If records after the saved state have been deleted, counting cannot tell which results were committed. Phase 1 then
// drops all output up to the checkpoint's watermark. Rows may be missing or incomplete, but none is written twice.

// recomputation drops the output that has been committed already, while Job.recompute replays the records.
type recomputation struct {
	epoch    *epochoutput.Output
	deferral *deferral
	warnings *warnings
	status   *status

	active bool // the operators are behind the checkpoint; otherwise the following fields mean nothing

	target   checkpoint.Checkpoint // the checkpoint that the operators have to reach
	ceiling  dataflow.Time         // the highest watermark that the operators may get
	reading  bool                  // phase 1 is in progress
	dropped  int64                 // the number of recomputed results that have been dropped
	checksum uint32                // the checksum of those results
	differs  bool                  // the counts of rejected rows differ from the checkpoint
}

// recompute brings the state up to the query's checkpoint, if the saved state is older. It is called after the saved
// state has been restored.
func (j *Job) recompute(ctx context.Context) error {
	r, target := &j.recomputation, j.store.Saved
	if target.Deferred == nil {
		return nil
	}
	r.begin(target)
	j.epoch.RewindSteps(j.flow.graph.Steps(), &target) // the plan steps will count these rows again
	if err := j.readAgainTo(ctx, &target); err != nil {
		return err
	}
	if target.Deferred.Incomplete {
		if err := j.skipToWatermark(ctx, &target); err != nil {
			return err
		}
	}
	r.endReading()
	if r.missing() > 0 {
		if err := j.watermarks.advanceAll(ctx); err != nil {
			return err
		}
	}
	r.end()
	if j.deferral.isActive() && j.deferral.mustSave { // otherwise phase 2 has saved the state
		return j.commits.commit(ctx, false)
	}
	return nil
}

// readAgainTo rereads all partitions up to their offsets in target (phase 1).
func (j *Job) readAgainTo(ctx context.Context, target *checkpoint.Checkpoint) error {
	j.flow.repeats = true
	defer func() { j.flow.repeats = false }()
	readers := j.flow.sources.Readers
	for _, p := range readers {
		p.Until = new(target.Sources[p.Input].Partitions[p.Partition].Offset)
	}
	// Do not advance the watermark if there is nothing to read: the saved state may be partway through a higher one.
	isBehind := func(p *input.Reader) bool { return p.Next < *p.Until }
	for more := slices.ContainsFunc(readers, isBehind); more; {
		if err := j.watermarks.advanceAll(ctx); err != nil {
			return err
		}
		var err error
		if more, err = j.processor.readNext(ctx); err != nil {
			return err
		}
		if !more && j.outage.isAwaited() {
			if err := j.awaitStoreToRecompute(ctx); err != nil {
				return err
			}
			more = true
		}
	}
	for _, p := range readers {
		if isBehind(p) {
			return fault.New(fault.Unavailable, "not_ready", "%s ends at offset %d, before the checkpoint", p, p.Next)
		}
		p.Until = nil
	}
	return nil
}

// skipToWatermark completes phase 1 if records have been deleted. It copies the event times and the counters from the
// checkpoint, because they cannot be recomputed.
func (j *Job) skipToWatermark(ctx context.Context, target *checkpoint.Checkpoint) error {
	for source, p := range j.flow.sources.Readers {
		j.flow.sources.SetTimes(source, &target.Sources[p.Input].Partitions[p.Partition])
	}
	j.recomputation.ceiling = dataflow.MaxTime
	if err := j.watermarks.advanceAll(ctx); err != nil {
		return err
	}
	j.recomputation.copyCounts()
	return nil
}

// begin starts phase 1.
func (r *recomputation) begin(target checkpoint.Checkpoint) {
	r.active, r.target, r.ceiling, r.reading = true, target, dataflow.MinTime, true
	r.dropped, r.checksum, r.differs = 0, 0, false
	if target.Advanced != nil {
		r.ceiling = dataflow.Time(*target.Advanced)
	}
	r.deferral.mustSave = true
}

// copyCounts takes the row counts from the checkpoint, and treats all committed results as recomputed.
func (r *recomputation) copyCounts() {
	waiting := r.epoch.Rows.Waiting
	r.epoch.Rows, r.dropped = r.target.Rows, r.dropped+r.missing()
	r.epoch.Rows.Waiting = waiting
	r.epoch.ResetSteps()
}

// endReading ends phase 1.
func (r *recomputation) endReading() {
	got, want := &r.epoch.Rows, &r.target.Rows
	r.differs = got.Late != want.Late || got.DeadLettered != want.DeadLettered || got.FailedPanes != want.FailedPanes
	r.reading, r.ceiling = false, dataflow.MaxTime
}

// missing returns how many of the committed results have yet to be recomputed.
func (r *recomputation) missing() int64 {
	return r.target.Rows.Out - r.target.Deferred.Rows.Out - r.dropped
}

// watermarkCeiling returns the highest watermark that the operators may get.
func (r *recomputation) watermarkCeiling() dataflow.Time {
	if !r.active {
		return dataflow.MaxTime
	}
	return r.ceiling
}

// takeOutput moves the contents of a buffer to the epoch, without the output that has already been committed.
func (r *recomputation) takeOutput(o *epochoutput.Buffer) {
	if !r.active {
		r.epoch.Take(o)
		return
	}
	results := o.ResultBlock()
	drop := results.Count
	if r.reading {
		o.DropRejects()
	} else {
		drop = int(min(int64(drop), r.missing()))
	}
	r.checksum, r.dropped = addValues(r.checksum, results, drop), r.dropped+int64(drop)
	o.DropResults(drop)
	r.epoch.Take(o)
	if !r.reading && r.missing() <= 0 {
		r.end()
	}
}

// end finishes the recomputation, so that the job can commit again. It adds a warning if the recomputed results differ
// from the committed ones. That happens if records or schemas were deleted meanwhile, or if another release computes
// different rows.
func (r *recomputation) end() {
	if !r.active {
		return
	}
	r.active = false
	r.deferral.unsaved.Store(true)
	switch d, end := r.target.Deferred, r.target.Rows.Out; {
	case d.Incomplete:
		r.warnings.notice(fmt.Sprintf("%s because records had been deleted, so the results from offset %d on "+
			"lack what these records had added", RecomputedWarning, end))
	case r.differs || r.missing() != 0 || r.checksum != d.Checksum:
		r.warnings.notice(fmt.Sprintf("%s exactly, so results near offset %d may be missing or repeated; "+
			"a rebuild corrects that", RecomputedWarning, end))
	}
	r.epoch.Rows.Out += r.missing() // Rows.Out must equal the end offset of the results
	r.status.report(activity.Working)
}

// RecomputedWarning is the prefix of the warning that recomputed results may differ from the committed ones.
const RecomputedWarning = "the query was interrupted before it had saved its state, and could not compute it again"
