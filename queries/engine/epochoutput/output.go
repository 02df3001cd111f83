package epochoutput

import (
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

const (
	// MaxResultBytes limits the results of an epoch, including the rows rejected so far. It is large enough that a row of
	// the maximum size still fits in an epoch that is due to be committed.
	MaxResultBytes = 2 << 20
	// maxOutputBytes limits all output of an epoch of a stateless query. A stateful query cannot undo a batch, so its
	// epoch has room for one more batch of rejected rows.
	maxOutputBytes = 3 << 20
)

// Output holds the records that the current epoch will append to the logs of the query.
type Output struct {
	Results, Late, Dead log.Block
	committed           [][3]log.Block       // buffers of earlier epochs, oldest first; pending commits use the newest
	Rows                checkpoint.RowCounts // totals of the query, including this epoch
	Read                int                  // input rows of this epoch
	Counted             bool                 // a count or an offset has changed since the epoch began or was extended
	Extended            bool                 // the job has caught up, but has left the epoch open for more records
	steps               stepWork             // per-step statistics of this epoch, or of all if summed is set
	// summed lists the plan steps if the plan runs only once, and is nil otherwise. Their statistics are then summed
	// over all epochs instead of being stored in checkpoints.
	summed []dataflow.Step
}

// NewOutput returns the empty first epoch of a graph with the given plan steps. rows are the query's totals so far. If
// once is true, the statistics of the steps are summed over all epochs, see StepTotals.
func NewOutput(rows checkpoint.RowCounts, steps []dataflow.Step, once bool) Output {
	e := Output{Rows: rows, steps: newStepWork(len(steps))}
	if once {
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

// HasGrown reports whether anything has been added since the epoch began or was extended.
func (e *Output) HasGrown() bool { return e.Bytes() > 0 || e.Counted }

// add moves results, late rows and dead letters to the epoch.
func (e *Output) add(from [3]*log.Block) {
	for i, to := range [...]*log.Block{&e.Results, &e.Late, &e.Dead} {
		// Swap the buffers only if the epoch's is too small. Swapping a large one out would force it to regrow each
		// time.
		if to.Count == 0 && cap(to.Bytes) < len(from[i].Bytes) {
			*to, *from[i] = *from[i], *to
			continue
		}
		if full := len(to.Bytes) + len(from[i].Bytes); full > cap(to.Bytes) {
			to.Bytes = slices.Grow(to.Bytes, full) // about doubles it; the previous epoch was probably as large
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
	e.steps.take(&o.steps, o.atOnce)
	o.reset()
}

// Appends returns the records of the epoch as appends to the logs of the query with the given ID.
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

// Next starts the next epoch. pending is the number of unfinished commits, which still use the buffers of the most
// recent epochs. Next reuses the buffers of an older epoch if there is one.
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

// Shrink frees the buffers that only overlapping commits need. No commit may be pending.
func (e *Output) Shrink() {
	e.committed = slices.Delete(e.committed, min(1, len(e.committed)), len(e.committed))
}

// Free frees all buffers that have no records of the current epoch. No commit may be pending.
func (e *Output) Free() {
	e.committed = nil
	for _, b := range []*log.Block{&e.Results, &e.Late, &e.Dead} {
		if b.Count == 0 {
			*b = log.Block{}
		}
	}
}
