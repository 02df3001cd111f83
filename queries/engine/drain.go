package engine

import (
	"context"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/state"
)

// A watermark, or a request for changes, may release more rows than an epoch has room for. The operators then return
// when the buffer is full, and are called again.
//
// Invariants:
//
//  1. An epoch ends only between two such calls, after the buffer has been moved to the epoch.
//  2. A call that makes no progress is retried with an empty epoch. If it still makes no progress, the query fails.

// drainer collects the operators' pending output into epochs.
type drainer struct {
	flow          *flow
	epoch         *epochoutput.Output
	keyed         *state.Keyed
	limits        *state.Limits
	progress      *progress
	buffers       *buffers
	deferral      *deferral
	pace          *pacer
	recomputation *recomputation
	commits       *committer
	lease         *leaseHolder
	safepoint     *safepoint
}

// drain calls emit until the operators hold no more output, over as many epochs as that takes.
func (d *drainer) drain(ctx context.Context, emit func(dataflow.Sink) (done, moved bool, err error)) error {
	if !d.flow.lease.IsHeld() && d.flow.graph.SpilledBytes() > 0 {
		if err := d.lease.beforeDisk(ctx); err != nil {
			return err
		}
	}
	d.progress.draining = true
	defer func() { d.progress.draining = false }()
	out := &d.buffers.drained
	for {
		if len(d.flow.plan.Sources) > 1 || d.flow.plan.HasStages() {
			if err := d.flow.refreshValues(ctx); err != nil {
				return err
			}
		}
		if len(d.flow.plan.Sources) > 2 || d.flow.plan.HasStages() { // a second join stores the first one's output
			if err := d.limits.Check(); err != nil {
				return err
			}
		}
		out.SetRoom(d.epoch.Bytes(), d.lease.outputLimit())
		out.Begin(0)
		changed := d.keyed.ChangedBytes()
		done, moved, err := emit(out)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err == nil {
			err = d.flow.stopOnError(out)
		}
		if err != nil {
			return err
		}
		progress := moved || out.HasRejects() || out.HasResults() || d.keyed.ChangedBytes() != changed
		d.deferral.mustSave = d.deferral.mustSave || out.HasRejects() // their order depends on epoch boundaries
		out.End()
		d.recomputation.takeOutput(out)
		switch {
		case done:
			return nil
		case d.epoch.Bytes() >= d.drainedBytes() || !progress && d.epoch.Bytes() > 0,
			d.keyed.ChangedBytes() >= 2*d.pace.mostKeyedBytes() && !d.recomputation.active && !d.deferral.isAllowed():
			if err := d.commits.commit(ctx, false); err != nil {
				return err
			}
		case !progress:
			return fault.New(fault.Unprocessable, "row_failed",
				"query %q cannot write a row: the rows of one change take too much memory", d.flow.plan.Name)
		}
		if err := d.safepoint.pause(ctx); err != nil {
			return err
		}
	}
}

// drainedBytes returns the output size at which an epoch ends while the operators have more to emit. It exceeds the
// usual size of an epoch, because a longer epoch need not save the state of the windows that it has emitted.
func (d *drainer) drainedBytes() int { return d.flow.options.EpochBytes * 3 / 2 }
