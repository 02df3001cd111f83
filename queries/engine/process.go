package engine

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/engine/admission"
	"leat/queries/engine/epochoutput"
)

// pick chooses the sources of the next step. Above a soft limit on the state that watermarks
// release, only sources at the watermark of the query are read.
//
// A query that has results without a watermark does not wait for a partition that has nothing to read, as long as its
// state is far enough from its limits.
func (j *Job) pick() ([]int, error) {
	if j.turn.isAwaited() {
		return nil, nil
	}
	large, most := j.flow.isLarge(), j.parallel
	if len(j.readAhead.active) > 0 {
		most = 1
	}
	sources, err := j.schedule.Pick(most, large)
	if err == nil && len(sources) == 0 && large && j.emitsEarly() && j.limits.HasRoom() {
		return j.schedule.Pick(most, false)
	}
	return sources, err
}

// emitsEarly reports whether rows lead to results before the watermark has passed them: a join pairs them on
// arrival, or the query emits changes and its rows do not wait in any step.
func (j *Job) emitsEarly() bool {
	return j.plan.PairsOnArrival || j.plan.EmitsEarly() && j.epoch.Rows.Waiting == 0
}

// step processes some batches of each source, and then the watermark that all sources have reached.
func (j *Job) step(ctx context.Context, sources []int) error {
	if interrupted, err := j.lease.beforeStep(ctx); interrupted {
		return err
	}
	// Partitions may have been added while the job waited. They must be added before the watermark moves.
	if j.topicWatch.HasNewPartitions() {
		return nil
	}
	before := j.epoch.Rows.In
	if err := j.process(ctx, sources); err != nil {
		return err
	}
	j.watermarks.coalesced.add(j.epoch.Rows.In - before)
	j.watermarks.noteRows()
	if err := j.watermarks.advanceIfDue(ctx); err != nil {
		return err
	}
	if err := j.passEager(ctx); err != nil {
		return err
	}
	if err := j.limits.Check(); err != nil {
		return err
	}
	caughtUp, err := j.catchUp.Update(ctx)
	if err != nil {
		return err
	}
	if caughtUp {
		err = j.flushCaughtUp(ctx)
	} else if j.pace.isDue() {
		err = j.flush(ctx)
	}
	if err != nil {
		return err
	}
	return j.keyed.Fill()
}

// process passes some batches of each source to the operators, and adds their output to the epoch.
func (j *Job) process(ctx context.Context, sources []int) error {
	j.readAhead.start()
	if err := j.meterInput(); err != nil {
		return err
	}
	defer j.meterOutput()
	if len(j.readAhead.active) > 0 {
		sources = sources[:1]
	}
	if err := j.runWorkers(ctx, sources); err != nil {
		return cmp.Or(j.saveBeforeLoss(ctx, sources), err)
	}
	return j.takeAll(ctx, sources)
}

// readNext processes some batches of one source, and leaves the watermark and the end of the epoch to the caller. It
// returns false if there is nothing to read.
func (j *Job) readNext(ctx context.Context) (more bool, err error) {
	sources, err := j.schedule.Pick(1, false)
	if more = len(sources) > 0; more && err == nil {
		err = j.process(ctx, sources)
	}
	if err != nil {
		return more, err
	}
	j.keyed.UpdateAllowance() // a recomputation cannot move state to disk, but the other queries can
	return more, j.limits.Check()
}

// quotaFor divides a step among n sources. The epoch must have room for the rejected rows of all
// batches that are processed at the same time, so more sources mean smaller batches.
func (j *Job) quotaFor(n int) stepQuota {
	s := stepQuota{alone: n == 1}
	parts := n
	if j.flow.lease.IsCrowded() {
		parts = max(n, crowdedDivisor)
	}
	s.batch.rows, s.batch.bytes = max(1, j.options.BatchRows/parts), max(1, j.options.BatchBytes/parts)
	s.rows = max(1, min(batchesPerStep*j.options.BatchRows, (j.options.EpochRows-j.epoch.Read)/n))
	if j.schedule.Waiting {
		s.rows = 1
	}
	s.bytes, s.wide = max(1, j.keyed.StepBytes()/n), max(1, j.keyed.RowsOfWideState()/n)
	s.rows, s.bytes = min(s.rows, s.wide), min(s.bytes, j.meteredStepBytes()/n)
	if !j.flow.lease.IsHeld() { // the records may be larger than expected
		s.bytes = admission.SmallBytes
	}
	return s
}

// runWorkers processes the sources concurrently. It returns when all are done, with the error of
// the first source that has one.
func (j *Job) runWorkers(ctx context.Context, sources []int) error {
	for len(j.workers) < len(sources) {
		j.workers = append(j.workers, &worker{flow: &j.flow, output: j.flow.newOutputBuffer(j.flow.graph)})
	}
	share := j.quotaFor(len(sources))
	var others sync.WaitGroup
	for i, source := range sources {
		w := j.workers[i]
		w.source, w.quota = source, share
		w.output.SetConcurrency(len(sources))
		if i > 0 {
			others.Go(func() { w.run(ctx) })
		}
	}
	j.workers[0].run(ctx)
	others.Wait()
	return failureOf(j.workers[:len(sources)])
}

// takeAll adds the output of the workers of a step to the epoch.
func (j *Job) takeAll(ctx context.Context, sources []int) error {
	for i, source := range sources {
		if err := j.take(ctx, source, &j.workers[i].output); err != nil {
			return err
		}
	}
	return nil
}

// take adds the output of a source to the epoch. Without state, sources may end up in different
// epochs; with state, all sources of a step are in the same epoch, which has room for them.
func (j *Job) take(ctx context.Context, source int, o *epochoutput.Buffer) error {
	if !j.flow.stateful && !j.epoch.Empty() && j.epoch.Bytes()+o.Bytes() > epochoutput.MaxResultBytes {
		if err := j.commits.commit(ctx, false); err != nil {
			return err
		}
	}
	j.changes.pending = j.changes.pending || o.MayHaveUsedRows()
	j.recomputation.takeOutput(o)
	if j.flow.sources.MarkProcessed(source) { // perhaps past hidden records only
		j.epoch.Counted = true
		j.catchUp.NoteRead()
		// Readers of a query that follows moments go by its offsets, but after a gap its results may lack changes.
		j.changes.pending = j.changes.pending || j.flow.sources.Readers[source].Gap && j.store.Saved.Inputs != nil
	}
	ended, err := j.flow.sources.EndReread(source)
	j.changes.pending = ended || j.changes.pending
	return err
}

// saveBeforeLoss is called when a step has failed. If the only cause is that the next records have been deleted, the
// operators are intact, but their state could not be recomputed. It therefore commits the workers' output together with
// the state.
func (j *Job) saveBeforeLoss(ctx context.Context, sources []int) error {
	isBroken := func(w *worker) bool { return w.err != nil && fault.KindOf(w.err) != fault.OutOfRange }
	if j.transient || j.recomputation.active || slices.ContainsFunc(j.workers[:len(sources)], isBroken) {
		return nil
	}
	if err := j.takeAll(ctx, sources); err != nil {
		return err
	}
	if err := j.commits.commitState(ctx); err != nil {
		return err
	}
	return j.commits.finish(0)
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

// flush commits the epoch, together with the changes if they are due.
func (j *Job) flush(ctx context.Context) error {
	if j.watermarks.hasPostponed() {
		if err := j.watermarks.advanceAll(ctx); err != nil {
			return err
		}
	}
	if err := j.time.Follow(ctx); err != nil {
		return err
	}
	if j.changes.due() {
		began := j.clock.Now()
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
		j.changes.noteEmitted(began, j.flow.takeRescanned())
		j.catchUp.NoteEmitted()
		j.time.Settle()
		j.rounds.End()
	} else if !j.catchUp.IsConsistent() && !j.scope.Stream || j.time.Fixed {
		// A join or a filter may get the rows of a stream meanwhile.
		if err := j.drainer.drain(ctx, j.flow.passEarly); err != nil {
			return err
		}
	}
	if j.catchUp.IsConsistent() {
		j.rounds.NoteMoment(j.cuts.MomentMs())
	}
	if j.epoch.Empty() && !j.needsRoundCommit() {
		return nil
	}
	j.turn.mustReserve = true
	err := j.quiet.endEpoch(ctx)
	// An epoch with idle markers is not pending, and may close windows.
	if j.store.NumPending() > 0 && !j.changes.held() {
		j.status.settled.expect(j.store.Latest().Epoch)
	}
	return err
}
