package engine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/operators"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/input"
	"leat/queries/plan"
	"leat/queries/results/output"
)

// outputBuffer is the sink of the graph. It collects the output of some batches of a source, or
// of a watermark, until the epoch takes it.
//
// Everything between begin and end is one operation: a batch, or one call with a watermark. It
// can be undone. Its rejected rows are written at the end, in the order of the rows, so that
// neither the order of the operators nor the size of batches affects the logs.
type outputBuffer struct {
	results, late, dead log.Block
	rows                checkpoint.RowCounts // of the operations that have ended
	before              int                  // bytes in the epoch that takes the buffer
	full                int                  // bytes at which the epoch should be committed
	encoder             rejectEncoder
	routed              map[output.Log]bool // logs whose records have a route in their key
	origins             []plan.Origin       // by step
	branches            bool                // see plan.Plan.Branches
	key                 []byte
	stamper             stamper
	steps               stepWork // of the operations that have ended
	timer               stepClock
	atOnce              int // buffers that are being filled at the same time

	// Of the current operation.
	records     int
	pending     checkpoint.RowCounts
	passed      []passedRows // by step
	rejects     []rejectedRow
	encoded     []byte // the records of rejects
	rejectBytes int    // approximate encoded size of the rejected rows
	undoBytes   int    // bytes of the results of the current operation
	undoCount   int
}

// rejectOverhead is roughly the size of a rejected row without its value and the reason.
const rejectOverhead = 192

// maxRejectBytes estimates the size of the output if all rows of a batch are rejected. bytes is
// the size of their records.
func maxRejectBytes(rows, bytes int) int {
	return rows*(rejectOverhead+output.MaxReasonBytes) + bytes*4/3
}

// rejectedRow is a row for the late or the dead-letter log. It is encoded at once, because the batch may be reused
// within the operation.
type rejectedRow struct {
	source, row      int
	offset           log.Offset // of its record; 0 after an exchange
	late             bool
	operator, reason string // of a dead row
	from, to         int    // its record in outputBuffer.encoded
}

// compare orders source rows by the position of their records.
func (r rejectedRow) compare(other rejectedRow) int {
	if r.source >= 0 && other.source >= 0 {
		return cmp.Or(cmp.Compare(r.offset, other.offset), r.row-other.row)
	}
	return r.row - other.row
}

// bufferConfig is what the buffers of a job have in common.
type bufferConfig struct {
	plan      *plan.Plan
	origins   map[string]plan.Origin // see plan.Pipeline
	readers   []*input.Reader
	clock     Clock
	fullBytes int  // output at which an epoch should be committed
	branches  bool // see plan.Plan.Branches
}

// newBuffer returns an empty buffer for the output of a graph.
func newBuffer(c bufferConfig, of *dataflow.Graph) outputBuffer {
	routed := map[output.Log]bool{}
	for _, s := range c.plan.Sinks {
		routed[s.Log] = true
	}
	var origins []plan.Origin
	for _, step := range of.Steps() {
		origins = append(origins, c.origins[step.Name])
	}
	steps := newStepWork(len(origins))
	return outputBuffer{
		steps: steps, timer: stepClock{clock: c.clock, busy: steps.busy}, atOnce: 1,
		passed: make([]passedRows, len(steps.passed)),
		full:   c.fullBytes, routed: routed, branches: c.branches, origins: origins,
		encoder: rejectEncoder{readers: c.readers, once: c.plan.IsOnce()},
	}
}

// setRoom sets the bytes that the epoch has already, and the total at which Full returns true.
func (o *outputBuffer) setRoom(used, full int) { o.before, o.full = used, full }

// setConcurrency says how many buffers are filled at the same time. The epoch divides their busy time by n.
func (o *outputBuffer) setConcurrency(n int) { o.atOnce = n }

// divideTime divides the busy time that has been measured so far by n.
func (o *outputBuffer) divideTime(n int) {
	for step := range o.steps.busy {
		o.steps.busy[step] /= time.Duration(n)
	}
}

// rowsIn returns the number of input rows of the operations that have ended.
func (o *outputBuffer) rowsIn() int { return int(o.rows.In) }

// fanOut returns the number of records of the current operation, and of the rows that unnest has made of them.
func (o *outputBuffer) fanOut() (records, rows int) { return o.records, int(o.pending.In) }

// hasResults reports whether the current operation has written a result.
func (o *outputBuffer) hasResults() bool { return o.pending.Out > 0 }

// hasRejects reports whether the current operation has a late row or a dead letter.
func (o *outputBuffer) hasRejects() bool { return len(o.rejects) > 0 }

// firstDeadLetter describes the place and the cause of the current operation's first dead letter, if it has one.
func (o *outputBuffer) firstDeadLetter() (text string, found bool) {
	for i := range o.rejects {
		if r := &o.rejects[i]; !r.late {
			place := "a grouped row"
			if r.source >= 0 {
				place = fmt.Sprintf("%s, offset %d", o.encoder.readers[r.source], r.offset)
			}
			return fmt.Sprintf("%s: %s: %s", place, r.operator, output.Truncate(r.reason, output.MaxReasonBytes)), true
		}
	}
	return "", false
}

// resultBlock returns the results in the buffer. The caller must not change them.
func (o *outputBuffer) resultBlock() log.Block { return o.results }

// dropResults removes the first n results. No operation may be in progress.
func (o *outputBuffer) dropResults(n int) {
	rest, _ := o.results.After(n) // the block was encoded just now
	o.results = log.Block{Bytes: append(o.results.Bytes[:0], rest.Bytes...), Count: rest.Count, Headers: rest.Headers}
}

// dropRejects removes the late rows and the dead letters of the operations that have ended. They stay in the counts.
func (o *outputBuffer) dropRejects() {
	o.late.Reset()
	o.dead.Reset()
}

// capacity returns the memory of the record buffers, in bytes.
func (o *outputBuffer) capacity() int { return capacityOf(o.results, o.late, o.dead) }

func (o *outputBuffer) bytes() int {
	return len(o.results.Bytes) + len(o.late.Bytes) + len(o.dead.Bytes)
}

func (o *outputBuffer) begin(rows int) {
	o.records, o.pending = rows, checkpoint.RowCounts{In: int64(rows)}
	clear(o.passed)
	clear(o.rejects)
	o.rejects, o.encoded, o.rejectBytes = o.rejects[:0], operators.Reusable(o.encoded), 0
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
			o.late.Add(o.route(output.Late, r.source), o.encoded[r.from:r.to])
		} else {
			o.dead.Add(o.route(output.Dead, r.source), o.encoded[r.from:r.to])
		}
	}
	if o.branches {
		o.countRecordsOnce()
	}
	o.rows.Add(o.pending)
	for i, p := range o.passed {
		o.steps.passed[i].add(p)
	}
}

// countRecordsOnce corrects the counts of an operation in which several stages may each have counted the same record. A
// record counts as used unless it has been rejected. Each further rejection of it counts as another row that came in.
func (o *outputBuffer) countRecordsOnce() {
	var rejected int64
	last := log.Offset(-1)
	for _, r := range o.rejects { // in the order of their offsets, if the operation has records
		if r.source >= 0 && r.offset != last && o.records > 0 {
			rejected, last = rejected+1, r.offset
		}
	}
	c := &o.pending
	c.Used, c.Filtered = int64(o.records)-rejected, 0
	c.In = c.Used + c.Late + c.DeadLettered
}

// mayHaveUsedRows reports whether the operations that have ended may have changed a group. With branches, a record that
// one stage has rejected does not count as used, although another stage may have used it.
func (o *outputBuffer) mayHaveUsedRows() bool { return o.rows.Used > 0 || o.branches && o.rows.In > 0 }

// Savepoint implements dataflow.Undoer.
func (o *outputBuffer) Savepoint() (undo func()) {
	pending, rejects, bytes, passed := o.pending, len(o.rejects), o.rejectBytes, slices.Clone(o.passed)
	return func() {
		o.pending, o.rejects, o.rejectBytes = pending, o.rejects[:rejects], bytes
		copy(o.passed, passed)
	}
}

// reject adds a rejected row with its record.
func (o *outputBuffer) reject(b *dataflow.Batch, r rejectedRow, record []byte) {
	if r.source = b.Source; r.source >= 0 {
		r.offset = b.Offsets[r.row]
	}
	r.from, o.encoded = len(o.encoded), append(o.encoded, record...)
	r.to = len(o.encoded)
	o.rejects = append(o.rejects, r)
}

// route returns the key of a record that is not a grouped row; nil if the log has no sink.
func (o *outputBuffer) route(of output.Log, source int) []byte {
	if !o.routed[of] {
		return nil
	}
	o.key = output.AppendRoute(o.key[:0], o.partition(source))
	return o.key
}

// partition returns the number of a source partition in its topic, -1 for rows after an exchange.
func (o *outputBuffer) partition(source int) int {
	if source < 0 {
		return -1
	}
	return int(o.encoder.readers[source].Partition)
}

func (o *outputBuffer) reset() {
	for _, b := range []*log.Block{&o.results, &o.late, &o.dead} {
		b.Reset()
	}
	o.rows = checkpoint.RowCounts{}
	o.begin(0)
}

// discard drops the output and the measurements of all operations, even of one that has panicked.
func (o *outputBuffer) discard() {
	o.reset()
	o.steps.reset()
	o.timer.step = 0
}

// free frees the memory of a buffer that has no records.
func (o *outputBuffer) free() {
	o.results, o.late, o.dead = log.Block{}, log.Block{}, log.Block{}
	o.rejects, o.encoded = nil, nil
}

// takeOver moves the operations of another buffer to o, which has no records. The two exchange their memory.
func (o *outputBuffer) takeOver(from *outputBuffer) {
	o.results, from.results = from.results, o.results
	o.late, from.late = from.late, o.late
	o.dead, from.dead = from.dead, o.dead
	o.rows.Add(from.rows)
	o.steps.take(&from.steps, 1)
}

// Rows implements dataflow.Sink.
func (o *outputBuffer) Rows(b *dataflow.Batch) error {
	if len(b.Selected) == 0 {
		return nil
	}
	size := len(b.Times) * usualStampBytes
	for _, row := range b.Selected {
		size += len(b.Values[row]) + len(b.HeadersAt(row)) + 8
		if len(b.Keys) > 0 {
			size += len(b.Keys[row]) + 1
		}
	}
	if o.before+o.bytes()+o.rejectBytes+size > maxEpochBytes {
		return dataflow.ErrFull
	}
	o.results.Bytes = slices.Grow(o.results.Bytes, size) // growing row by row would allocate five times as much
	o.pending.Out += int64(len(b.Selected))
	if len(b.Times) > 0 {
		o.stamper.add(&o.results, b, o.partition(b.Source))
		return nil
	}
	key := o.route(output.Results, b.Source)
	for _, row := range b.Selected {
		if len(b.Keys) > 0 {
			o.key = append(output.AppendRoute(o.key[:0], -1), b.Keys[row]...)
			key = o.key
		}
		o.results.AddWithHeaders(b.HeadersAt(row), key, b.Values[row])
	}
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

// Unmatched implements dataflow.Sink.
func (o *outputBuffer) Unmatched(step int, rows [2]int64) {
	o.passed[step].add(passedRows{unmatched: rows})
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
	o.rejectBytes += rejectOverhead + len(b.Value(row))*4/3
	o.reject(b, rejectedRow{row: row, late: true}, o.encoder.late(b, row, o.origins[o.timer.step], start, end))
}

// Dead implements dataflow.Sink.
func (o *outputBuffer) Dead(b *dataflow.Batch, row int, operator, reason string) {
	o.rejectBytes += rejectOverhead + min(len(reason), output.MaxReasonBytes)
	if b.Source < 0 {
		o.pending.FailedPanes++
	} else {
		o.pending.DeadLettered++
		o.rejectBytes += len(b.Value(row)) * 4 / 3
	}
	o.reject(b, rejectedRow{row: row, operator: operator, reason: reason},
		o.encoder.dead(b, row, o.origins[o.timer.step], operator, reason))
}
