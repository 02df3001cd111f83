package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log"
	"leat/operators"
	"leat/queries/engine/epochoutput"
	"leat/queries/engine/input"
)

// worker processes one source during a step: it reads, decodes and processes some batches, and
// buffers their output until the epoch takes it. Meanwhile it only uses the reader of the source,
// its own memory, and the state that operators keep for the source.
type worker struct {
	flow    *flow
	source  int
	quota   stepQuota
	retries bool // the source has asked for a step of its own, because its next record needs all the room
	records input.Batch
	output  epochoutput.Buffer

	err   error
	panic any
}

// stepQuota is how much one source may do in a step.
type stepQuota struct {
	rows  int // maximum rows to process
	bytes int // maximum bytes of records; the last batch may exceed both limits
	wide  int // maximum rows in a batch, see state.Keyed.RowsOfWideState
	batch struct{ rows, bytes int }
	alone bool // no other source takes part
}

// batchesPerStep is how many full batches of a source are processed in a step. More make workers
// wait less for each other, fewer make the watermark move more often. It is one batch while other
// sources wait for their turn: the further a source gets ahead of them, the more windows are open.
const batchesPerStep = 4

// failureOf returns the error of the first worker that has failed by itself, rather than been interrupted by another.
// The caller decides from that error whether the job can be retried.
func failureOf(workers []*worker) (err error) {
	for _, w := range workers {
		if headroom.IsShortage(w.panic) { // it leaves an operator half changed, in which other workers may then fail
			panic(w.panic)
		}
	}
	for _, w := range workers {
		if w.panic != nil {
			panic(w.panic) // on the job's goroutine, where its caller can recover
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
	defer w.output.Enter(w.output.Enter(w.flow.graph.EntryStep(w.source)))
	most, read := min(w.quota.batch.rows, w.quota.wide), 0
	for r.Next < r.Bound() && w.output.RowsIn() < w.quota.rows && read < w.quota.bytes {
		if f := w.usableFront(r); f != nil {
			if w.output.Bytes() > 0 { // the epoch has room for the output of one batch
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
				return err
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
		if d := w.flow.decoders[w.source]; d != nil && !w.records.Rows.Decoded {
			if err := d.Prepare(ctx, w.records.Values); err != nil {
				return fmt.Errorf("prepare to decode %s from offset %d: %w", r, r.Next, err)
			}
		}
		if err := w.refreshValues(ctx); err != nil {
			return err
		}
		err := r.InSlot(ctx, w.processBatch)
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

// conclude moves the reader past a batch or puts the batch back, depending on result, the error from processing it. It
// returns the maximum number of records in the next batch, and whether the worker's part of the step ends.
func (w *worker) conclude(ctx context.Context, r *lane, most int, result error) (int, bool, error) {
	n := len(w.records.Values)
	large, full := errors.Is(result, dataflow.ErrLargeBatch), errors.Is(result, dataflow.ErrFull)
	switch {
	case result == nil:
		r.consume(&w.records)
		runtime.Gosched() // the epoch before is being committed
		// Batches of large values end the step, so that the state is measured.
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

// largeOutputReason returns the reason for a record whose unnested rows exceed MaxResultBytes.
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

// usableFront returns the next batch of the source if it has been prepared as the job would have done it, or nil.
func (w *worker) usableFront(r *lane) *front {
	if r.ahead == nil {
		return nil
	}
	step := w.output.Enter(0) // the fronts count their own time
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

// finishFront does the rest of the work for a prepared batch. If the operators have no room for it, nothing has
// changed, and the front is no longer usable.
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
	runtime.Gosched() // the epoch before is being committed
	return nil
}

// refreshValues calls flow.refreshValues if a source batch can reach a lookup.
func (w *worker) refreshValues(ctx context.Context) error {
	if len(w.flow.plan.Sources) == 1 || w.flow.plan.HasStages() {
		return w.flow.refreshValues(ctx)
	}
	return nil
}

// nextBatchSize returns the limits of the next batch, with no more than most rows. They are 0 if the buffer has no
// room.
func (w *worker) nextBatchSize(most int) (rows, bytes int) {
	rows, bytes = w.quota.batch.rows, w.quota.batch.bytes
	switch used := w.output.Bytes(); {
	case used == 0:
		return min(rows, most), bytes
	case w.output.Full():
		return 0, 0
	case w.flow.stateful:
		// State cannot be undone, so there must be room for all rows to be rejected.
		all := epochoutput.MaxRejectBytes(rows, bytes)
		left := all - used
		if 2*left < all {
			return 0, 0
		}
		return min(rows*left/all, w.quota.wide), bytes * left / all
	}
	return min(rows, most), bytes
}

// processBatch passes the records that have been read to the operators. After ErrFull nothing has
// changed, and they can be read again.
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

// operate calls process, which passes a batch to the operators, and ends the operation of its output. After ErrFull the
// operation has been undone.
func (w *worker) operate(o *epochoutput.Buffer, process func() error) error {
	times := w.flow.sources.Times[w.source]
	before := times.Progress(w.source)
	err := process()
	if err == nil && !w.flow.stateful && o.Overflows() {
		err = dataflow.ErrFull
	}
	if errors.Is(err, dataflow.ErrFull) {
		if w.flow.stateful && !errors.Is(err, dataflow.ErrManyRows) && !errors.Is(err, dataflow.ErrLargeBatch) {
			return fault.New(fault.Internal, "internal", "an operator with state found no room for its output")
		}
		o.Undo()
		times.SetProgress(w.source, before)
		return err
	}
	if err == nil {
		err = w.flow.stopOnError(o)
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

// rejectRecord turns the only record of the batch into a dead letter, because unnest makes too much of it.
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
