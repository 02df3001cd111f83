package engine

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
)

// outputBuffer is the sink of the graph. It collects the output of some batches of a source, or
// of a watermark, until the epoch takes it.
//
// Everything between begin and end is one operation: a batch, or one call with a watermark. It
// can be undone. Its rejected rows are written at the end, in the order of the rows, so that
// neither the order of the operators nor the size of batches affects the logs.
type outputBuffer struct {
	results, late, dead log.Block
	rows                RowCounts // of the operations that have ended
	before              int       // bytes in the epoch that takes the buffer
	full                int       // bytes at which the epoch should be committed
	encoder             rejectEncoder
	routed              map[output.Log]bool // logs whose records have a route in their key
	key                 []byte
	steps               stepWork // of the operations that have ended
	timer               stepClock
	atOnce              int // buffers that are being filled at the same time

	// Of the current operation.
	pending     RowCounts
	passed      []passedRows // by step
	rejects     []rejectedRow
	rejectBytes int // approximate encoded size of the rejected rows
	undoBytes   int // bytes of the results of the current operation
	undoCount   int
}

// rejectOverhead is roughly the size of a rejected row without its value and the reason.
const rejectOverhead = 192

// maxRejectBytes estimates the size of the output if all rows of a batch are rejected. bytes is
// the size of their records.
func maxRejectBytes(rows, bytes int) int {
	return rows*(rejectOverhead+output.MaxReasonBytes) + bytes*4/3
}

// rejectedRow is a row for the late or the dead-letter log.
type rejectedRow struct {
	batch            *dataflow.Batch
	row              int
	late             bool
	start, end       dataflow.Time // window of a late row
	operator, reason string        // operator and reason of a dead row
}

// compare orders source rows by the position of their records.
func (r rejectedRow) compare(other rejectedRow) int {
	if r.batch != other.batch && r.batch.Source >= 0 && other.batch.Source >= 0 {
		return cmp.Or(cmp.Compare(r.batch.Offsets[r.row], other.batch.Offsets[other.row]), r.row-other.row)
	}
	return r.row - other.row
}

func (j *Job) newOutputBuffer(of *dataflow.Graph) outputBuffer {
	routed := map[output.Log]bool{}
	for _, s := range j.plan.Sinks {
		routed[s.Log] = true
	}
	steps := newStepWork(len(of.Steps()))
	return outputBuffer{
		steps: steps, timer: stepClock{clock: j.clock, busy: steps.busy}, atOnce: 1,
		passed: make([]passedRows, len(steps.passed)),
		full:   j.options.EpochBytes, routed: routed,
		encoder: rejectEncoder{readers: j.sources.readers, grouped: j.plan.GroupedNames()},
	}
}

func (o *outputBuffer) bytes() int {
	return len(o.results.Bytes) + len(o.late.Bytes) + len(o.dead.Bytes)
}

func (o *outputBuffer) begin(rows int) {
	o.pending = RowCounts{In: int64(rows)}
	clear(o.passed)
	clear(o.rejects)
	o.rejects, o.rejectBytes = o.rejects[:0], 0
	o.undoBytes, o.undoCount = len(o.results.Bytes), o.results.Count
}

// overflows reports whether the epoch has no room for the current operation.
func (o *outputBuffer) overflows() bool { return o.before+o.bytes()+o.rejectBytes > maxOutputBytes }

func (o *outputBuffer) undo() {
	o.results.Bytes, o.results.Count = o.results.Bytes[:o.undoBytes], o.undoCount
	o.begin(0)
}

func (o *outputBuffer) end() {
	slices.SortStableFunc(o.rejects, rejectedRow.compare)
	for i := range o.rejects {
		r := &o.rejects[i]
		if r.late {
			o.late.Add(o.route(output.Late, r.batch.Source), o.encoder.late(r.batch, r.row, r.start, r.end))
		} else {
			o.dead.Add(o.route(output.Dead, r.batch.Source), o.encoder.dead(r.batch, r.row, r.operator, r.reason))
		}
	}
	o.rows.add(o.pending)
	for i, p := range o.passed {
		o.steps.passed[i].In += p.In
		o.steps.passed[i].Out += p.Out
	}
}

// route returns the key of a record that is not a grouped row; nil if the log has no sink.
func (o *outputBuffer) route(of output.Log, source int) []byte {
	if !o.routed[of] {
		return nil
	}
	partition := -1
	if source >= 0 {
		partition = int(o.encoder.readers[source].partition)
	}
	o.key = output.AppendRoute(o.key[:0], partition)
	return o.key
}

func (o *outputBuffer) reset() {
	for _, b := range []*log.Block{&o.results, &o.late, &o.dead} {
		b.Reset()
	}
	o.rows = RowCounts{}
	o.begin(0)
}

// Rows implements dataflow.Sink.
func (o *outputBuffer) Rows(b *dataflow.Batch) error {
	if len(b.Selected) == 0 {
		return nil
	}
	size := o.before + o.bytes() + o.rejectBytes
	for _, row := range b.Selected {
		size += len(b.Values[row]) + 8
		if len(b.Keys) > 0 {
			size += len(b.Keys[row]) + 1
		}
	}
	if size > maxEpochBytes {
		return dataflow.ErrFull
	}
	key := o.route(output.Results, b.Source)
	for _, row := range b.Selected {
		if len(b.Keys) > 0 {
			o.key = append(output.AppendRoute(o.key[:0], -1), b.Keys[row]...)
			key = o.key
		}
		o.results.Add(key, b.Values[row])
	}
	o.pending.Out += int64(len(b.Selected))
	return nil
}

// Full implements dataflow.Sink.
func (o *outputBuffer) Full() bool { return o.before+o.bytes() >= o.full }

// Enter implements dataflow.Sink.
func (o *outputBuffer) Enter(step int) (before int) { return o.timer.enter(step) }

// Passed implements dataflow.Sink.
func (o *outputBuffer) Passed(from, to, rows int) {
	o.passed[from].Out += int64(rows)
	o.passed[to].In += int64(rows)
}

// Filtered implements dataflow.Sink.
func (o *outputBuffer) Filtered(rows int) { o.pending.Filtered += int64(rows) }

// Used implements dataflow.Sink.
func (o *outputBuffer) Used(rows int) { o.pending.Used += int64(rows) }

// Unnested implements dataflow.Sink.
func (o *outputBuffer) Unnested(rows int) { o.pending.In += int64(rows) }

// Waiting implements dataflow.Sink.
func (o *outputBuffer) Waiting(rows int) {
	o.pending.Used += int64(rows)
	o.pending.Waiting += int64(rows)
}

// LateWindows implements dataflow.Sink.
func (o *outputBuffer) LateWindows(windows int64) { o.pending.LateWindows += windows }

// Late implements dataflow.Sink.
func (o *outputBuffer) Late(b *dataflow.Batch, row int, start, end dataflow.Time) {
	o.pending.Late++
	o.rejectBytes += rejectOverhead + len(b.Values[row])*4/3
	o.rejects = append(o.rejects, rejectedRow{batch: b, row: row, late: true, start: start, end: end})
}

// Dead implements dataflow.Sink.
func (o *outputBuffer) Dead(b *dataflow.Batch, row int, operator, reason string) {
	o.rejectBytes += rejectOverhead + min(len(reason), output.MaxReasonBytes)
	if b.Source < 0 {
		o.pending.FailedPanes++
	} else {
		o.pending.DeadLettered++
		o.rejectBytes += len(b.Values[row]) * 4 / 3
	}
	o.rejects = append(o.rejects, rejectedRow{batch: b, row: row, operator: operator, reason: reason})
}
