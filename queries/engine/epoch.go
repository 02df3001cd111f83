package engine

import (
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

const (
	// maxEpochBytes limits the results of an epoch, with the rejected rows known by then. It
	// leaves room for a row of the largest size in an epoch that is about to be committed.
	maxEpochBytes = 2 << 20
	// maxOutputBytes limits the whole output of a stateless epoch. A stateful one has room for
	// all rows of one more batch to be rejected.
	maxOutputBytes = 3 << 20
)

// epochOutput has the records that the current epoch will append to the logs of the query.
type epochOutput struct {
	results, late, dead log.Block
	committed           [][3]log.Block       // buffers of earlier epochs, the oldest first; the last ones may be in use
	rows                checkpoint.RowCounts // totals of the query, including this epoch
	read                int                  // rows since the last epoch
	counted             bool                 // rows or an offset has changed since the epoch began or was extended
	extended            bool                 // the job has caught up, and has left the epoch open; see quietEpochs
	steps               stepWork             // since the last epoch, unless summed is set
	// summed has the steps of a plan that runs once. No checkpoint gets their work, so it is kept over all epochs.
	summed []dataflow.Step
}

// newEpochOutput returns the empty first epoch of a graph with the given steps. rows are the query's totals so far. If
// once is true, the work of the steps is summed over all epochs, see stepTotals.
func newEpochOutput(rows checkpoint.RowCounts, steps []dataflow.Step, once bool) epochOutput {
	e := epochOutput{rows: rows, steps: newStepWork(len(steps))}
	if once {
		e.summed = steps
	}
	return e
}

// capacity returns the memory of the record buffers of this epoch and earlier ones, in bytes.
func (e *epochOutput) capacity() int {
	bytes := capacityOf(e.results, e.late, e.dead)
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

func (e *epochOutput) bytes() int {
	return len(e.results.Bytes) + len(e.late.Bytes) + len(e.dead.Bytes)
}

func (e *epochOutput) empty() bool { return !e.hasGrown() && !e.extended }

// hasGrown reports whether anything has been added since the epoch began or was extended.
func (e *epochOutput) hasGrown() bool { return e.bytes() > 0 || e.counted }

// add moves results, late rows and dead letters to the epoch.
func (e *epochOutput) add(from [3]*log.Block) {
	for i, to := range [...]*log.Block{&e.results, &e.late, &e.dead} {
		// A large buffer stays with the epochs, which would otherwise have to grow a small one again each time.
		if to.Count == 0 && cap(to.Bytes) < len(from[i].Bytes) {
			*to, *from[i] = *from[i], *to
			continue
		}
		if full := len(to.Bytes) + len(from[i].Bytes); full > cap(to.Bytes) {
			to.Bytes = slices.Grow(to.Bytes, full) // expect the size of the previous epoch
		}
		to.Append(from[i])
	}
}

// take moves the contents of a buffer to the epoch.
func (e *epochOutput) take(o *outputBuffer) {
	e.add([3]*log.Block{&o.results, &o.late, &o.dead})
	e.read += int(o.rows.In)
	e.counted = e.counted || o.rows != checkpoint.RowCounts{} || o.steps.changesUnmatched()
	e.rows.Add(o.rows)
	e.steps.take(&o.steps, o.atOnce)
	o.reset()
}

// appends returns the records of the epoch for the logs of a query.
func (e *epochOutput) appends(id string) (list []bus.Append) {
	add := func(to output.Log, block log.Block) {
		if block.Count > 0 {
			list = append(list, bus.Append{Topic: to.Topic(id), Block: block})
		}
	}
	add(output.Results, e.results)
	add(output.Late, e.late)
	add(output.Dead, e.dead)
	return list
}

// next starts the next epoch. The buffers of the last epochs, including the current one, are in use by so many pending
// commits. It reuses an older one if there is any.
func (e *epochOutput) next(pending int) {
	e.committed = append(e.committed, [3]log.Block{e.results, e.late, e.dead})
	var free [3]log.Block
	if len(e.committed) > pending {
		free = e.committed[0]
		e.committed = slices.Delete(e.committed, 0, 1)
	}
	for i, b := range []*log.Block{&e.results, &e.late, &e.dead} {
		*b = free[i]
		b.Reset()
	}
	e.read, e.counted, e.extended = 0, false, false
	if e.summed == nil {
		e.steps.reset()
	}
}

// shrink frees the buffers that only overlapping commits need. No commit may be pending.
func (e *epochOutput) shrink() {
	e.committed = slices.Delete(e.committed, min(1, len(e.committed)), len(e.committed))
}

// free frees all buffers that have no records of the current epoch. No commit may be pending.
func (e *epochOutput) free() {
	e.committed = nil
	for _, b := range []*log.Block{&e.results, &e.late, &e.dead} {
		if b.Count == 0 {
			*b = log.Block{}
		}
	}
}
