package engine

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"leat/internal/fault"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/state"
	"leat/queries/node/admission"
)

// processor picks the partitions of a step, has the workers process them, and moves their output to the epoch.
type processor struct {
	flow          *flow
	epoch         *epochoutput.Output
	store         *epochstore.Store
	keyed         *state.Keyed
	limits        *state.Limits
	catchUp       *cuts.CatchUp
	changes       *changes
	workers       *workers
	meter         *jobMeter
	turn          *turn
	recomputation *recomputation
	commits       *committer
	handover      *handover
	outage        *outage
	beginning     *beginning
	transient     bool       // no job continues from this job's checkpoints
	random        *rand.Rand // picks partitions at random; if nil, they are read by watermark

	schedule input.Scheduler
	parallel int // maximum number of partitions processed concurrently
}

// reset prepares p for newly built operators and readers.
func (p *processor) reset() {
	f := p.flow
	p.parallel = min(f.options.Workers, len(f.sources.Readers))
	if f.graph.Shares() {
		p.parallel = 1
	}
	p.schedule = input.NewScheduler(f.sources, f.topics, p.random, f.options.BatchRows, f.options.SharedRows)
}

// pick chooses the partitions to read in the job's next step. While the state that waits for the watermark exceeds its
// soft limit, only the partitions with the lowest watermark are read.
//
// There is one exception. If those partitions have nothing to read and the query emits results without waiting for the
// watermark, other partitions are read, as long as the state is far enough from its limits. They are also read during
// a handover, which cannot end without them.
func (p *processor) pick() ([]int, error) {
	if p.turn.isAwaited() {
		return nil, nil
	}
	p.outage.update()
	large, most := p.flow.isLarge(), p.parallel
	if p.workers.areReadingAhead() {
		most = 1
	}
	sources, err := p.schedule.Pick(most, large)
	if err != nil || len(sources) > 0 || !large || len(p.flow.sources.Readers) == 0 {
		return sources, err
	}
	if p.changes.emitsEarly() && p.limits.HasRoom() || p.flow.sources.Readers[0].Handover != nil {
		return p.schedule.Pick(most, false)
	}
	return nil, nil
}

// process passes some batches of each source to the operators, and adds their output to the epoch.
func (p *processor) process(ctx context.Context, sources []int) error {
	moved, err := p.beginning.beforeRead()
	if err == nil {
		err = p.noteStarts(moved)
	}
	if err != nil {
		return err
	}
	p.workers.readAhead.start()
	if err := p.meter.noteInput(); err != nil {
		return err
	}
	defer p.meter.noteOutput()
	if p.workers.areReadingAhead() {
		sources = sources[:1]
	}
	if err = p.workers.run(ctx, sources, p.quotaFor(len(sources))); err != nil {
		err = p.passDeletedStarts(sources)
	}
	if errors.Is(err, errStartDeleted) {
		return err
	} else if err != nil {
		return cmp.Or(p.saveBeforeLoss(ctx, sources), err)
	}
	p.outage.noteStep(sources)
	return p.takeAll(ctx, sources)
}

// passDeletedStarts moves the starts whose deletion has failed workers. It returns the failure that remains.
func (p *processor) passDeletedStarts(sources []int) error {
	workers := p.workers.list[:len(sources)]
	var moved []int
	for _, w := range workers {
		if fault.KindOf(w.err) != fault.OutOfRange || p.recomputation.active {
			continue
		}
		r := p.flow.lanes[w.source]
		if !slices.Contains(moved, w.source) {
			moved = append(moved, p.beginning.afterLoss(r)...)
		}
		switch {
		case slices.Contains(moved, w.source):
			w.err = nil
		case !p.transient && !p.handover.isActive() && p.beginning.movesAfterRestart(r, &p.store.Saved):
			return errStartDeleted
		}
	}
	if err := p.noteStarts(moved); err != nil {
		return err
	}
	return failureOf(workers)
}

// noteStarts adds the new starts of some partitions to the epoch.
func (p *processor) noteStarts(moved []int) error {
	for _, source := range moved {
		if err := p.noteRead(source); err != nil {
			return err
		}
	}
	return nil
}

// readNext processes a few batches of one partition. The caller is responsible for advancing the watermark and ending
// the epoch. It returns false if there is nothing to read.
func (p *processor) readNext(ctx context.Context) (more bool, err error) {
	sources, err := p.schedule.Pick(1, false)
	if more = len(sources) > 0; more && err == nil {
		err = p.process(ctx, sources)
	}
	if err != nil {
		return more, err
	}
	p.keyed.UpdateAllowance() // let other queries make room: a recomputation cannot spill
	return more, p.limits.Check()
}

// quotaFor returns how much each of n partitions may process in one step of the job. The epoch must have room for the
// rejected rows of all batches that are processed at the same time, so more partitions mean smaller batches.
func (p *processor) quotaFor(n int) stepQuota {
	s := stepQuota{alone: n == 1}
	parts := n
	if p.flow.lease.IsCrowded() {
		parts = max(n, crowdedDivisor)
	}
	s.batch.rows, s.batch.bytes = max(1, p.flow.options.BatchRows/parts), max(1, p.flow.options.BatchBytes/parts)
	s.rows = max(1, min(batchesPerStep*p.flow.options.BatchRows, (p.flow.options.EpochRows-p.epoch.Read)/n))
	if p.schedule.Waiting {
		s.rows = 1
	}
	s.bytes, s.wide = max(1, p.keyed.StepBytes()/n), max(1, p.keyed.RowsOfWideState()/n)
	s.rows, s.bytes = min(s.rows, s.wide), min(s.bytes, p.meter.stepBytes()/n)
	if !p.flow.lease.IsHeld() { // without a lease, limit the bytes in case the records are unexpectedly large
		s.bytes = admission.SmallBytes
	}
	return s
}

// takeAll moves the output of the workers that have just run to the epoch.
func (p *processor) takeAll(ctx context.Context, sources []int) error {
	for i, source := range sources {
		if err := p.take(ctx, source, &p.workers.list[i].output); err != nil {
			return err
		}
	}
	return nil
}

// take moves the output of one partition to the epoch. In a stateless query, it may first commit the epoch to make
// room. In a stateful query, all partitions of a step go into the same epoch, which has room for them.
func (p *processor) take(ctx context.Context, source int, o *epochoutput.Buffer) error {
	if !p.flow.stateful && !p.epoch.Empty() && p.epoch.Bytes()+o.Bytes() > epochoutput.MaxResultBytes {
		if err := p.commits.commit(ctx, false); err != nil {
			return err
		}
	}
	p.changes.pending = p.changes.pending || o.MayHaveUsedRows()
	p.recomputation.takeOutput(o)
	return p.noteRead(source)
}

// noteRead adds the offset of a partition to the epoch, which has the output of all records before it.
func (p *processor) noteRead(source int) error {
	if p.flow.sources.MarkProcessed(source) { // also if the reader has only skipped hidden records
		p.epoch.Counted = true
		p.catchUp.NoteRead()
		// Readers of a query that follows moments rely on its input offsets. After skipped offsets its results may lack
		// changes, so force an emission.
		p.changes.pending = p.changes.pending || p.flow.sources.Readers[source].Gap && p.store.Saved.Inputs != nil
	}
	ended, err := p.flow.sources.EndReread(source)
	p.changes.pending = ended || p.changes.pending
	return err
}

// saveBeforeLoss is called when a step of the job has failed. If the only cause is that the next records have been
// deleted, the operators are intact, but a later job could not recompute their state. saveBeforeLoss then commits the
// workers' output together with the state.
func (p *processor) saveBeforeLoss(ctx context.Context, sources []int) error {
	isBroken := func(w *worker) bool { return w.err != nil && fault.KindOf(w.err) != fault.OutOfRange }
	if p.transient || p.recomputation.active || slices.ContainsFunc(p.workers.list[:len(sources)], isBroken) {
		return nil
	}
	if err := p.takeAll(ctx, sources); err != nil {
		return err
	}
	if err := p.commits.commitState(ctx); err != nil {
		return err
	}
	return p.commits.finish(0)
}
