package engine

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/node/admission"
)

// pick chooses the partitions to read in the job's next step. While the state that waits for the watermark exceeds its
// soft limit, only the partitions with the lowest watermark are read.
//
// There is one exception. If those partitions have nothing to read and the query emits results without waiting for the
// watermark, other partitions are read, as long as the state is far enough from its limits.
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

// emitsEarly reports whether rows lead to results before the watermark has passed them. That is so if a join pairs rows
// on arrival, or if the query emits changes and no operator buffers rows for the watermark.
func (j *Job) emitsEarly() bool {
	return j.plan.PairsOnArrival || j.plan.EmitsEarly() && j.epoch.Rows.Waiting == 0
}

// step processes some batches of each source, and then the watermark that all sources have reached.
func (j *Job) step(ctx context.Context, sources []int) error {
	if interrupted, err := j.lease.beforeStep(ctx); interrupted {
		return err
	}
	// A topic may have gained partitions while the job waited. The job must pick them up before the watermark moves.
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

// readNext processes a few batches of one partition. The caller is responsible for advancing the watermark and ending
// the epoch. It returns false if there is nothing to read.
func (j *Job) readNext(ctx context.Context) (more bool, err error) {
	sources, err := j.schedule.Pick(1, false)
	if more = len(sources) > 0; more && err == nil {
		err = j.process(ctx, sources)
	}
	if err != nil {
		return more, err
	}
	j.keyed.UpdateAllowance() // let other queries make room: a recomputation cannot spill
	return more, j.limits.Check()
}

// quotaFor returns how much each of n partitions may process in one step of the job. The epoch must have room for the
// rejected rows of all batches that are processed at the same time, so more partitions mean smaller batches.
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
	if !j.flow.lease.IsHeld() { // without a lease, limit the bytes in case the records are unexpectedly large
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

// takeAll moves the output of the workers that have just run to the epoch.
func (j *Job) takeAll(ctx context.Context, sources []int) error {
	for i, source := range sources {
		if err := j.take(ctx, source, &j.workers[i].output); err != nil {
			return err
		}
	}
	return nil
}

// take moves the output of one partition to the epoch. In a stateless query, it may first commit the epoch to make
// room. In a stateful query, all partitions of a step go into the same epoch, which has room for them.
func (j *Job) take(ctx context.Context, source int, o *epochoutput.Buffer) error {
	if !j.flow.stateful && !j.epoch.Empty() && j.epoch.Bytes()+o.Bytes() > epochoutput.MaxResultBytes {
		if err := j.commits.commit(ctx, false); err != nil {
			return err
		}
	}
	j.changes.pending = j.changes.pending || o.MayHaveUsedRows()
	j.recomputation.takeOutput(o)
	if j.flow.sources.MarkProcessed(source) { // also if the reader has only skipped hidden records
		j.epoch.Counted = true
		j.catchUp.NoteRead()
		// Readers of a query that follows moments rely on its input offsets. After skipped offsets its results may lack
		// changes, so force an emission.
		j.changes.pending = j.changes.pending || j.flow.sources.Readers[source].Gap && j.store.Saved.Inputs != nil
	}
	ended, err := j.flow.sources.EndReread(source)
	j.changes.pending = ended || j.changes.pending
	return err
}

// saveBeforeLoss is called when a step of the job has failed. If the only cause is that the next records have been
// deleted, the operators are intact, but a later job could not recompute their state. saveBeforeLoss then commits the
// workers' output together with the state.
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

// passEager makes the operators that read streams as tables emit their changes now, unless the next flush will do so.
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
		// No results may be emitted yet, but joins and filters can already consume the pending rows.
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
	// If no commit is pending, the epoch may have had idle markers, which can close more windows. It is then not
	// settled.
	if j.store.NumPending() > 0 && !j.changes.held() {
		j.status.settled.expect(j.store.Latest().Epoch)
	}
	return err
}
