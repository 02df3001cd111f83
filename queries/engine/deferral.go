package engine

import (
	"context"
	"encoding/json"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"leat/log"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/state"
	"leat/queries/stored/checkpoint"
)

// During a backlog, most of the state that an epoch would write is deleted or replaced a few seconds later. A job with
// a repeatable plan therefore defers its state: epochs commit their results and offsets, but the state is saved only
// once per Options.SaveInterval. A job that starts from such a checkpoint restores the saved state, and processes the
// later records again, see recompute.go.
//
// Invariants:
//
//  1. Checkpoint.Deferred is set if and only if the saved state is older than the checkpoint.
//  2. Everything since the last save can be recomputed from the records alone. The state is therefore saved together
//     with new idle markers, and with rejected rows that a second run might order or classify differently.
//  3. The state is saved before the job rests, evicts keyed state or completes. It is also saved when the job is
//     stopped, and before it fails because records have been deleted. After other failures it is recomputed, see
//     Job.SaveDeferred.

// addValues updates a CRC-32C checksum with the values of the first records in a block. records is their number.
func addValues(checksum uint32, of log.Block, records int) uint32 {
	table, cursor := crc32.MakeTable(crc32.Castagnoli), of.Records(0, 0)
	for range records {
		_, _, value, _ := cursor.NextValue()
		checksum = crc32.Update(checksum, table, value)
	}
	return checksum
}

// deferral decides which epoch commits omit the operator state.
type deferral struct {
	flow      *flow
	epoch     *epochoutput.Output
	store     *epochstore.Store
	state     *state.State
	origin    json.RawMessage // what the plan was compiled from, see Config.Origin
	transient bool            // no job continues from this job's checkpoints

	enabled  bool
	since    time.Time // when the first epoch with unsaved state began
	mustSave bool      // the next commit has to save the state

	// unsaved is set before the first epoch commit that omits the state, and cleared when the next save is durable.
	// Another goroutine reads it when the job is stopped.
	unsaved atomic.Bool
	// stop ends when the job should save its state and return. Its cause is the error to return.
	stop context.Context
}

const (
	// The job starts to defer its state when an epoch's state changes and output reach Options.EpochBytes/deferShare.
	// Smaller epochs gain little from deferring, and a restart is quicker if their state is saved.
	deferShare = 4
	// maxSaveTime limits how long a job that is being stopped tries to save its state.
	maxSaveTime = 3 * time.Second
)

// isPossible reports whether the job may ever commit an epoch without saving its state.
func (d *deferral) isPossible() bool {
	// With "on_error": "stop", a row could fail during the recomputation, and editing the query could not fix that.
	return d.flow.options.SaveInterval > 0 && !d.transient && !d.flow.plan.StopOnError && d.flow.plan.Repeatable()
}

// enable decides whether the job may defer saving its state. It is called after the operators have been restored.
// overlaps says whether epoch commits may overlap.
func (d *deferral) enable(overlaps bool) {
	// A guided partition stops taking its watermark from the upstream query at an unpredictable time. That changes
	// which rows are late, so the state could not be recomputed.
	guided := d.store.Saved.HasPartition(func(p checkpoint.PartitionProgress) bool { return p.Guided })
	d.enabled = d.flow.stateful && overlaps && !guided && d.isPossible()
}

// isActive reports whether the last epoch commit omitted the operator state.
func (d *deferral) isActive() bool { return d.store.LastEpoch().Deferred != nil }

// isAllowed reports whether the job is working off a backlog, and need not save its state yet.
func (d *deferral) isAllowed() bool {
	switch {
	case !d.enabled || d.mustSave || d.stop.Err() != nil:
		return false
	case d.isActive() && d.flow.clock.Now().Sub(d.since) >= d.flow.options.SaveInterval:
		return false
	case d.epoch.Dead.Count > 0 && d.flow.hasUnstableDeadLetters():
		return false
	}
	from := d.flow.sources
	return (d.flow.hasBacklog() || from.Bounded()) && !slices.ContainsFunc(from.Readers, d.cannotReplay)
}

// cannotReplay reports whether a later job might be unable to reread the records that r has read since the state was
// last saved. Compaction removes different records on each replica, and retention may have deleted records already.
func (d *deferral) cannotReplay(r *input.Reader) bool {
	saved := d.store.LastEpoch().Sources
	if d.isActive() {
		saved = d.store.LastEpoch().Deferred.Sources
	}
	return r.Compacted || r.First > saved[r.Input].Partitions[r.Partition].Offset
}

// applies reports whether the commit of the current epoch should omit the operator state.
func (d *deferral) applies() bool {
	size := d.state.ChangedBytes() + int64(d.epoch.Bytes())
	return (d.isActive() || size*deferShare >= int64(d.flow.options.EpochBytes)) && d.isAllowed()
}

// next returns Checkpoint.Deferred for the current epoch. began is the time at which that epoch began.
func (d *deferral) next(began time.Time) *checkpoint.DeferredState {
	last := d.store.LastEpoch()
	next := checkpoint.DeferredState{
		Sources: last.Sources, Rows: last.Rows, StateBytes: last.StateBytes, Steps: last.Steps, Advanced: last.Advanced,
		Origin: d.origin, KeepsLate: len(d.flow.temporal) > 0,
	}
	if last.Deferred != nil {
		next = *last.Deferred
	} else {
		d.since = began
		d.unsaved.Store(true)
	}
	next.Checksum = addValues(next.Checksum, d.epoch.Results, d.epoch.Results.Count)
	return &next
}

// noteSaves updates d.unsaved. It is called when epoch commits have become durable.
func (d *deferral) noteSaves() { d.unsaved.Store(d.store.Saved.Deferred != nil || d.isActive()) }

// withTimeToSave returns the context for the job's work. It normally ends with ctx. But interrupted operators cannot be
// saved, so if the job has unsaved state, the context ends up to maxSaveTime later. During that grace period, d.stop
// tells the job to save its state and end. Call release once the job has ended.
func (d *deferral) withTimeToSave(ctx context.Context) (work context.Context, release func()) {
	work, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		if d.unsaved.Load() {
			saving, cancel := context.WithTimeout(work, maxSaveTime)
			<-saving.Done()
			cancel()
		}
		abort(context.Cause(ctx))
	})
	return work, func() {
		abort(nil)
		if !stop() {
			<-done
		}
	}
}
