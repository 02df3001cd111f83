package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log"
	"leat/log/tiered"
	"leat/operators"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/input"
)

// worker processes one source partition during a step of the job: it reads, decodes and processes a few batches, and
// buffers their output until the job moves it to the epoch. It touches only the partition's reader, its own memory, and
// the state that operators keep for that partition.
type worker struct {
	flow    *flow
	source  int
	quota   stepQuota
	retries bool // the partition is retrying a record that was too large for a step shared with other partitions
	records input.Batch
	output  epochoutput.Buffer

	err   error
	panic any
}

// stepQuota limits how much of one partition is processed in a step of the job.
type stepQuota struct {
	rows  int // maximum rows to process
	bytes int // maximum bytes of records; the last batch may exceed both limits
	wide  int // maximum rows in a batch, given the size of the state entries on disk
	batch struct{ rows, bytes int }
	alone bool // no other partition is processed in this step
}

// batchesPerStep is how many full batches of a partition are processed in a step of the job. With more, workers wait
// less for each other; with fewer, the watermark moves more often. Only one batch is processed while other partitions
// are waiting, because the further a partition gets ahead of them, the more windows are open.
const batchesPerStep = 4

// workers holds what runs on other goroutines than the job's: the workers of a step, and the read-ahead.
type workers struct {
	flow *flow

	list      []*worker  // grows on demand, one per concurrently processed partition
	readAhead *readAhead // replaced together with the operators; nil until they have been built
}

// run processes the sources concurrently. It returns when all are done, with the error that failureOf chooses.
func (s *workers) run(ctx context.Context, sources []int, quota stepQuota) error {
	for len(s.list) < len(sources) {
		s.list = append(s.list, &worker{flow: s.flow, output: s.flow.newOutputBuffer(s.flow.graph)})
	}
	var others sync.WaitGroup
	for i, source := range sources {
		w := s.list[i]
		w.source, w.quota = source, quota
		w.output.SetConcurrency(len(sources))
		if i > 0 {
			others.Go(func() { w.run(ctx) })
		}
	}
	s.list[0].run(ctx)
	others.Wait()
	return failureOf(s.list[:len(sources)])
}

// areReadingAhead reports whether any partition is being read ahead.
func (s *workers) areReadingAhead() bool { return len(s.readAhead.active) > 0 }

// stop returns when no other goroutine works with the operators or the readers.
func (s *workers) stop() {
	if s.readAhead != nil {
		s.readAhead.stop()
	}
}

// failureOf returns the error of the first worker that has failed by itself, rather than been interrupted by another.
// The caller decides from that error whether the job can be retried.
func failureOf(workers []*worker) (err error) {
	for _, w := range workers {
		if headroom.IsShortage(w.panic) { // rethrow this first: it can corrupt an operator and so fail other workers
			panic(w.panic)
		}
	}
	for _, w := range workers {
		if w.panic != nil {
			panic(w.panic) // re-panic on the job's goroutine, whose caller can recover
		}
		if w.err != nil && !errors.Is(w.err, dataflow.ErrInterrupted) {
			return w.err
		}
		err = cmp.Or(err, w.err)
	}
	return err
}

func (w *worker) run(ctx context.Context) {
	defer func() {
		if w.panic = recover(); !headroom.IsShortage(w.panic) {
			fault.LogPanic(w.flow.options.Logger, "processing a partition", w.panic)
		}
	}()
	w.err = w.process(ctx)
}

// process passes batches to the operators until the quota is used up, the source has no more rows, or the buffer is
// full.
func (w *worker) process(ctx context.Context) error {
	r := w.flow.lanes[w.source]
	w.retries, r.NeedsOwnStep = r.NeedsOwnStep, false
	r.Unreadable = nil
	defer w.output.Enter(w.output.Enter(w.flow.graph.EntryStep(w.source)))
	most, read := min(w.quota.batch.rows, w.quota.wide), 0
	for r.Next < r.Bound() && w.output.RowsIn() < w.quota.rows && read < w.quota.bytes {
		if f := w.usableFront(r); f != nil {
			if w.output.Bytes() > 0 { // the epoch has room for the output of only one batch
				return nil
			}
			read += f.Bytes
			if err := w.finishFront(ctx, r, f); err != nil || w.flow.account.EndsStep() {
				return err
			}
			continue
		}
		rows, bytes := w.nextBatchSize(most)
		if r.maxRecords > 0 {
			rows = min(rows, r.maxRecords)
		}
		if rows == 0 {
			return nil
		}
		if !r.readSharedBatch(ctx, &w.records, rows, bytes) {
			if err := r.readBatch(&w.records, w.flow.topics, w.flow.options.ReadBytes, rows, bytes); err != nil {
				return w.noteUnreadable(r, err)
			}
		}
		n := len(w.records.Values)
		if n == 0 {
			return nil
		}
		if w.records.Bytes > bytes && !w.quota.alone {
			r.putBack(&w.records)
			r.NeedsOwnStep = w.output.RowsIn() == 0
			return nil
		}
		if err := w.prepareBatch(ctx, r); err != nil {
			return err
		}
		err := r.InSlot(ctx, &w.records, w.processBatch)
		if err == nil {
			read += w.records.Bytes
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var ends bool
		if most, ends, err = w.conclude(ctx, r, most, err); ends || err != nil {
			return err
		}
	}
	return nil
}

// noteUnreadable returns the error of a read, unless the job can wait for the records, see outage.
func (w *worker) noteUnreadable(r *lane, err error) error {
	if !tiered.IsUnreadable(err) || w.flow.transient {
		return err
	}
	r.Unreadable = err
	return nil
}

// prepareBatch loads what the operators need for the records that have been read.
func (w *worker) prepareBatch(ctx context.Context, r *lane) error {
	if d := w.flow.built.Decoders[w.source]; d != nil && !w.records.Rows.Decoded {
		if err := d.Prepare(ctx, w.records.Values); err != nil {
			return fmt.Errorf("prepare to decode %s from offset %d: %w", r, r.Next, err)
		}
	}
	gaps, err := r.GapsBefore(w.flow.topics, w.records.Offsets[len(w.records.Offsets)-1]+1)
	if err != nil {
		return err
	}
	w.flow.sources.Times[w.source].SetGaps(w.source, gaps)
	return w.refreshValues(ctx)
}

// conclude moves the reader past a batch or puts the batch back, depending on result, the error from processing the
// batch. It returns the maximum number of records in the next batch, and whether the worker should stop for this step.
func (w *worker) conclude(ctx context.Context, r *lane, most int, result error) (int, bool, error) {
	n := len(w.records.Values)
	large, full := errors.Is(result, dataflow.ErrLargeBatch), errors.Is(result, dataflow.ErrFull)
	switch {
	case result == nil:
		r.consume(&w.records)
		runtime.Gosched() // let the goroutine that commits the previous epoch run
		// After a batch of large values, end the job's step so that the state is measured.
		ends := r.maxRecords > 0 || w.flow.account.EndsStep()
		if r.maxRecords += (r.maxRecords + 3) / 4; r.maxRecords >= w.flow.options.BatchRows {
			r.maxRecords = 0
		}
		return most, ends, nil
	case large && n > 1:
		r.putBack(&w.records)
		r.maxRecords = n / 2
		return most, false, nil
	case large:
		return most, false, w.rejectRecord(r, "the values that are computed for its rows take too much memory")
	case full && w.output.RowsIn() > 0:
		r.putBack(&w.records)
		return most, true, nil
	case full && n > 1:
		r.putBack(&w.records)
		return n / 2, false, nil
	case errors.Is(result, dataflow.ErrManyRows) && !w.retries:
		r.putBack(&w.records)
		r.NeedsOwnStep = true
		return most, true, nil
	case errors.Is(result, dataflow.ErrManyRows):
		return most, false, w.rejectRecord(r, fmt.Sprintf("its nested arrays give more than %d rows, or too many copies "+
			"of the whole record: filter the outer elements, and select the fields that are needed", operators.MaxElements))
	case full && w.flow.plan.Unnests:
		return most, false, w.rejectRecord(r, w.largeOutputReason())
	}
	return most, true, r.explain(result)
}

// largeOutputReason returns the dead-letter reason for a record whose unnested rows exceed MaxResultBytes.
func (w *worker) largeOutputReason() string {
	reason := fmt.Sprintf("its rows take more than %d MiB", epochoutput.MaxResultBytes>>20)
	const remedy = "filter the elements, or select fewer fields"
	for i := range w.flow.plan.Sinks {
		if w.flow.plan.Sinks[i].KeepsHeaders {
			return reason + `, including a copy of its headers for each: leave out "keep_headers", ` + remedy
		}
	}
	return reason + ": " + remedy
}

// usableFront returns the next read-ahead batch of r if its prepared results are still valid, and otherwise nil.
func (w *worker) usableFront(r *lane) *front {
	if r.ahead == nil {
		return nil
	}
	step := w.output.Enter(0) // stop the timer: read-ahead batches are timed separately
	f := r.head()
	w.output.Enter(step)
	if f == nil || f.taken > 0 {
		return nil
	}
	r.NoteMisfits(f.misfits)
	r.ReportPosition()
	times := w.flow.sources.Times[w.source]
	switch {
	case !f.usable || len(f.Values) > w.quota.wide || f.timed && f.before.progress != times.Progress(w.source):
		r.ahead.end()
		r.noAheadUntil = r.Next + log.Offset(retryAfterRows/max(1, r.fanOut))
		return nil
	case f.timed && f.rule != w.flow.timeRule(w.source):
		return nil
	}
	return f
}

// finishFront runs the remaining operators on a prepared batch. If there is no room for their output, it changes
// nothing except that it marks f as unusable.
func (w *worker) finishFront(ctx context.Context, r *lane, f *front) error {
	if err := w.refreshValues(ctx); err != nil {
		return err
	}
	step := w.output.Enter(0)
	err := w.operate(&f.output, func() error { return f.graph.Finish(&f.output) })
	w.output.Enter(step)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, dataflow.ErrFull):
		f.usable = false
		return nil
	case err != nil:
		return r.explain(err)
	}
	if f.timed {
		w.flow.sources.Times[w.source].SetProgress(w.source, f.after.progress)
	}
	w.output.TakeOver(&f.output)
	r.consume(&f.Batch)
	runtime.Gosched() // let the goroutine that commits the previous epoch run
	return nil
}

// refreshValues brings the key-value namespaces up to date if a source batch can reach a lookup operator directly.
func (w *worker) refreshValues(ctx context.Context) error {
	if len(w.flow.plan.Sources) == 1 || w.flow.plan.HasStages() {
		return w.flow.refreshValues(ctx)
	}
	return nil
}

// nextBatchSize returns the row and byte limits of the next batch; the parameter most caps the rows. Both are 0 if the
// output buffer has no room.
func (w *worker) nextBatchSize(most int) (rows, bytes int) {
	rows, bytes = w.quota.batch.rows, w.quota.batch.bytes
	switch used := w.output.Bytes(); {
	case used == 0:
		return min(rows, most), bytes
	case w.output.Full():
		return 0, 0
	case w.flow.stateful:
		// State changes cannot be undone, so the buffer needs room for the case that every row is rejected.
		all := epochoutput.MaxRejectBytes(rows, bytes)
		left := all - used
		if 2*left < all {
			return 0, 0
		}
		return min(rows*left/all, w.quota.wide), bytes * left / all
	}
	return min(rows, most), bytes
}

// processBatch passes the records that have been read to the operators. If it returns ErrFull, nothing has changed, and
// the records can be read again.
func (w *worker) processBatch() error {
	w.output.Begin(len(w.records.Values))
	maxRows := w.quota.batch.rows
	if w.quota.alone {
		maxRows = operators.MaxElements
	}
	return w.operate(&w.output, func() error {
		return w.flow.graph.Process(w.records.ForOperators(w.source, maxRows), &w.output)
	})
}

// operate calls process, which passes a batch to the operators, and then ends the current operation of buffer o. If it
// returns ErrFull, the operation has been undone.
func (w *worker) operate(o *epochoutput.Buffer, process func() error) error {
	times := w.flow.sources.Times[w.source]
	before := times.Progress(w.source)
	err := process()
	if err == nil && !w.flow.stateful && o.Overflows() {
		err = dataflow.ErrFull
	}
	if errors.Is(err, dataflow.ErrFull) {
		if w.flow.stateful && !errors.Is(err, dataflow.ErrManyRows) && !errors.Is(err, dataflow.ErrLargeBatch) {
			return fault.New(fault.Internal, "internal", "an operator with state has overflowed the output buffer")
		}
		o.Undo()
		times.SetProgress(w.source, before)
		return err
	}
	if err == nil {
		err = cmp.Or(w.flow.stopOnError(o), w.flow.stopAtLateRow(o, w.flow.lanes[w.source].Reader))
	}
	if err != nil {
		return err
	}
	if w.flow.plan.Unnests {
		w.flow.lanes[w.source].noteFanOut(o.FanOut())
	}
	o.End()
	return nil
}

// rejectRecord turns the only record of the batch into a dead letter, because unnest expands it to too much data.
func (w *worker) rejectRecord(r *lane, reason string) error {
	w.output.Begin(1)
	w.output.Dead(w.records.ForOperators(w.source, 1), 0, "unnest", reason)
	if err := w.flow.stopOnError(&w.output); err != nil {
		return err
	}
	w.output.End()
	r.consume(&w.records)
	return nil
}
