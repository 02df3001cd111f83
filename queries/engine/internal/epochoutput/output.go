package epochoutput

import (
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
)

const (
	// MaxResultBytes is the output size above which an epoch refuses results. It exceeds the size that triggers an epoch
	// commit by enough to hold one row of the maximum size.
	MaxResultBytes = 2 << 20
	// maxOutputBytes limits the total size of an epoch's results, late rows and dead letters. A stateful query cannot
	// undo a batch, so it may exceed the limit by one batch of late rows and dead letters.
	maxOutputBytes = 3 << 20
)

// Output holds the records that the current epoch will append to the logs of the query.
type Output struct {
	Results, Late, Dead log.Block
	// committed holds the record buffers of earlier epochs, oldest first. A buffer can be reused once its epoch commit is
	// no longer in flight.
	committed [][3]log.Block
	Rows      checkpoint.RowCounts // the query's total row counts, including the current epoch
	Read      int                  // the number of input rows read in the current epoch
	// Counted is a dirty flag: it is set when the row counts or input offsets change. It is cleared when an epoch begins,
	// and when the job postpones the epoch commit (see Extended).
	Counted bool
	// Extended is true if the job has read all input, but has postponed the epoch commit to wait for more records.
	Extended bool
	// steps holds the statistics of each plan step. They cover the current epoch, or all epochs for a one-shot query.
	steps stepWork
	// summed lists the plan steps of a one-shot query (see plan.Plan.IsOnce), and is nil for a continuous query. The
	// statistics of these steps are summed over all epochs instead of being stored in checkpoints.
	summed []dataflow.Step
}

// NewOutput returns an empty Output for a job's first epoch, with rows as the initial row counts. Set oneShot for a
// one-shot query. The Output then sums the statistics of each plan step over all epochs; see StepTotals.
func NewOutput(rows checkpoint.RowCounts, steps []dataflow.Step, oneShot bool) Output {
	e := Output{Rows: rows, steps: newStepWork(len(steps))}
	if oneShot {
		e.summed = steps
	}
	return e
}

// Capacity returns the memory of the record buffers of this epoch and earlier ones, in bytes.
func (e *Output) Capacity() int {
	bytes := capacityOf(e.Results, e.Late, e.Dead)
	for _, blocks := range e.committed {
		bytes += capacityOf(blocks[:]...)
	}
	return bytes
}

func capacityOf(blocks ...log.Block) (bytes int) {
	for _, b := range blocks {
		bytes += cap(b.Bytes)
	}
	return bytes
}

func (e *Output) Bytes() int {
	return len(e.Results.Bytes) + len(e.Late.Bytes) + len(e.Dead.Bytes)
}

func (e *Output) Empty() bool { return !e.HasGrown() && !e.Extended }

// HasGrown reports whether the epoch holds any records, or its row counts or input offsets have changed (see Counted).
func (e *Output) HasGrown() bool { return e.Bytes() > 0 || e.Counted }

// add moves results, late rows and dead letters to the epoch.
func (e *Output) add(from [3]*log.Block) {
	for i, to := range [...]*log.Block{&e.Results, &e.Late, &e.Dead} {
		// If the destination is empty and too small, swap the buffers to avoid a copy. Keep a destination that is large
		// enough, because a smaller replacement would have to grow again in every epoch.
		if to.Count == 0 && cap(to.Bytes) < len(from[i].Bytes) {
			*to, *from[i] = *from[i], *to
			continue
		}
		if full := len(to.Bytes) + len(from[i].Bytes); full > cap(to.Bytes) {
			// Roughly double the buffer: this epoch will probably get as large as the previous one.
			to.Bytes = slices.Grow(to.Bytes, full)
		}
		to.Append(from[i])
	}
}

// Take moves the contents of a buffer to the epoch.
func (e *Output) Take(o *Buffer) {
	e.add([3]*log.Block{&o.results, &o.late, &o.dead})
	e.Read += int(o.rows.In)
	e.Counted = e.Counted || o.rows != checkpoint.RowCounts{} || o.steps.changesUnmatched()
	e.Rows.Add(o.rows)
	e.steps.take(&o.steps, o.concurrency)
	o.reset()
}

// Appends returns the append requests that write the epoch's records to the query's logs. id is the query's ID.
func (e *Output) Appends(id string) (list []bus.Append) {
	add := func(to output.Log, block log.Block) {
		if block.Count > 0 {
			list = append(list, bus.Append{Topic: to.Topic(id), Block: block})
		}
	}
	add(output.Results, e.Results)
	add(output.Late, e.Late)
	add(output.Dead, e.Dead)
	return list
}

// Next resets e for the next epoch. The parameter pending is the number of epoch commits in flight, whose record
// buffers must not be overwritten yet. Next reuses the buffers of an older epoch if there is one.
func (e *Output) Next(pending int) {
	e.committed = append(e.committed, [3]log.Block{e.Results, e.Late, e.Dead})
	var free [3]log.Block
	if len(e.committed) > pending {
		free = e.committed[0]
		e.committed = slices.Delete(e.committed, 0, 1)
	}
	for i, b := range []*log.Block{&e.Results, &e.Late, &e.Dead} {
		*b = free[i]
		b.Reset()
	}
	e.Read, e.Counted, e.Extended = 0, false, false
	if e.summed == nil {
		e.steps.reset()
	}
}

// Shrink frees the spare record buffers, but keeps one set for the next epoch. Further sets are needed only while
// several epoch commits are in flight. Shrink must not be called while an epoch commit is in flight.
func (e *Output) Shrink() {
	e.committed = slices.Delete(e.committed, min(1, len(e.committed)), len(e.committed))
}

// Free frees all buffers that hold no records of the current epoch. It must not be called while an epoch commit is in
// flight.
func (e *Output) Free() {
	e.committed = nil
	for _, b := range []*log.Block{&e.Results, &e.Late, &e.Dead} {
		if b.Count == 0 {
			*b = log.Block{}
		}
	}
}
