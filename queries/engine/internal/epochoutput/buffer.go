package epochoutput

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/engine/internal/input"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// Buffer collects the output of a dataflow graph (it is the graph's dataflow.Sink) until Output.Take moves that output
// to the current epoch. The output comes from a few batches of one input partition, or from a watermark.
//
// The calls between Begin and End form one operation, in which the graph processes one batch or one watermark. Undo
// reverts the current operation. End writes the rejected rows (late rows and dead letters) in input order, so that
// their logs depend neither on the order of the operators nor on the size of batches.
type Buffer struct {
	results, late, dead log.Block
	rows                checkpoint.RowCounts // row counts of the batches and watermarks processed so far
	before              int                  // bytes already in the epoch, excluding this buffer
	full                int                  // the size in bytes of the epoch plus this buffer at which Full reports true
	encoder             rejectEncoder
	// routed is the set of output logs that a sink reads. In these logs, a record's key encodes its input partition.
	routed      map[output.Log]bool
	origins     []plan.Origin // the stage that each plan step belongs to
	branches    bool          // true if several stages of the plan read the same rows
	key         []byte
	stamper     stamper
	steps       stepWork // statistics of each plan step, excluding the batch or watermark in progress
	timer       stepClock
	concurrency int // the number of buffers that are being filled concurrently

	// These fields describe the batch or watermark that is being processed, between Begin and End.
	records     int
	pending     checkpoint.RowCounts
	passed      []passedRows // row counts, by plan step
	rejects     []rejectedRow
	encoded     []byte // the encoded late rows and dead letters, concatenated
	rejectBytes int    // approximate encoded size of the rejected rows
	undoBytes   int    // the size of the results when Begin was called; Undo truncates them to this size
	undoCount   int
}

// rejectOverhead is the approximate size of the record for a late row or a dead letter, excluding the row's value and
// the error message.
const rejectOverhead = 192

// MaxRejectBytes estimates the size of the output if every row of a batch becomes a late row or a dead letter. The
// parameter bytes is the total size of the batch's records.
func MaxRejectBytes(rows, bytes int) int {
	return rows*(rejectOverhead+output.MaxReasonBytes) + bytes*4/3
}

// rejectedRow is a late row or a dead letter that has yet to be written to its log. The row is encoded as soon as it is
// rejected, because the operators may reuse its batch before Buffer.End.
type rejectedRow struct {
	source, row      int
	offset           log.Offset // offset of the input record; 0 for a grouped or joined row
	late             bool
	behindMs         int64  // how far a late row is behind its watermark
	operator, reason string // the operator that failed and its error message; empty for a late row
	grouped          bool   // see DeadLetter
	from, to         int    // the encoded row is Buffer.encoded[from:to]
}

// compare orders rejected rows by input offset, then by index in the batch. Grouped and joined rows have no offset, and
// are ordered by index only.
func (r rejectedRow) compare(other rejectedRow) int {
	if r.source >= 0 && other.source >= 0 {
		return cmp.Or(cmp.Compare(r.offset, other.offset), r.row-other.row)
	}
	return r.row - other.row
}

// BufferConfig is what the buffers of a job have in common.
type BufferConfig struct {
	Plan      *plan.Plan
	Origins   map[string]plan.Origin // the stage of each plan step, by step ID
	Readers   []*input.Reader
	Clock     bus.Clock
	FullBytes int  // output size at which an epoch should be committed
	Branches  bool // true if several stages of the plan read the same rows
}

// NewBuffer returns an empty buffer for the output of the given graph.
func NewBuffer(c BufferConfig, graph *dataflow.Graph) Buffer {
	routed := map[output.Log]bool{}
	for _, s := range c.Plan.Sinks {
		routed[s.Log] = true
	}
	var origins []plan.Origin
	for _, step := range graph.Steps() {
		origins = append(origins, c.Origins[step.Name])
	}
	steps := newStepWork(len(origins))
	return Buffer{
		steps: steps, timer: stepClock{clock: c.Clock, busy: steps.busy}, concurrency: 1,
		passed: make([]passedRows, len(steps.passed)),
		full:   c.FullBytes, routed: routed, branches: c.Branches, origins: origins,
		encoder: rejectEncoder{readers: c.Readers, once: c.Plan.IsOnce()},
	}
}

// SetRoom tells the buffer how many bytes the epoch already holds, and sets the threshold for Full. The buffer is full
// once usedBytes plus its own size reaches fullBytes.
func (o *Buffer) SetRoom(usedBytes, fullBytes int) { o.before, o.full = usedBytes, fullBytes }

// SetConcurrency records that n buffers are being filled in parallel. Output.Take divides this buffer's processing
// times by n, to approximate elapsed time.
func (o *Buffer) SetConcurrency(n int) { o.concurrency = n }

// DivideTime divides the processing time measured so far for each plan step by n.
func (o *Buffer) DivideTime(n int) {
	for step := range o.steps.busy {
		o.steps.busy[step] /= time.Duration(n)
	}
}

// RowsIn returns the number of input rows in the batches that have been completed with End.
func (o *Buffer) RowsIn() int { return int(o.rows.In) }

// FanOut returns the number of records in the current batch, and the number of rows after unnest has expanded their
// arrays.
func (o *Buffer) FanOut() (records, rows int) { return o.records, int(o.pending.In) }

// HasResults reports whether a result has been written since Begin.
func (o *Buffer) HasResults() bool { return o.pending.Out > 0 }

// HasRejects reports whether there has been a late row or a dead letter since Begin.
func (o *Buffer) HasRejects() bool { return len(o.rejects) > 0 }

// DeadLetter is a row that an operator has rejected.
type DeadLetter struct {
	Reason string
	// Grouped means that the row is that of a group, and is not just one of the states that tables pass through.
	Grouped bool

	buffer *Buffer
	row    *rejectedRow
}

// String returns the input position of the row, the operator that failed, and the reason.
func (d DeadLetter) String() string {
	place := "a grouped row"
	if r := d.row; r.source >= 0 {
		place = fmt.Sprintf("%s, offset %d", d.buffer.encoder.readers[r.source], r.offset)
	}
	return fmt.Sprintf("%s: %s: %s", place, d.row.operator, output.Truncate(d.Reason, output.MaxReasonBytes))
}

// DeadLetters yields the dead letters since Begin. They are valid until the buffer changes.
func (o *Buffer) DeadLetters(yield func(DeadLetter) bool) {
	for i := range o.rejects {
		if r := &o.rejects[i]; !r.late && !yield(DeadLetter{r.reason, r.grouped, o, r}) {
			return
		}
	}
}

// FirstLateRow returns the offset of the first late row since Begin, and how far it is behind its watermark.
func (o *Buffer) FirstLateRow() (offset log.Offset, behindMs int64, found bool) {
	for i := range o.rejects {
		if r := &o.rejects[i]; r.late && (!found || r.offset < offset) {
			offset, behindMs, found = r.offset, r.behindMs, true
		}
	}
	return offset, behindMs, found
}

// HasLateWindows reports whether a row has missed some of its windows since Begin.
func (o *Buffer) HasLateWindows() bool { return o.pending.LateWindows > 0 }

// ResultBlock returns the results in the buffer. The caller must not change them.
func (o *Buffer) ResultBlock() log.Block { return o.results }

// DropResults removes the first n results. It must not be called between Begin and End.
func (o *Buffer) DropResults(n int) {
	rest, _ := o.results.After(n) // cannot fail, because the block was just encoded
	o.results = log.Block{Bytes: append(o.results.Bytes[:0], rest.Bytes...), Count: rest.Count, Headers: rest.Headers}
}

// DropRejects discards the late rows and dead letters that End has written. The row counts still include them.
func (o *Buffer) DropRejects() {
	o.late.Reset()
	o.dead.Reset()
}

// Capacity returns the number of bytes allocated for results, late rows and dead letters.
func (o *Buffer) Capacity() int { return capacityOf(o.results, o.late, o.dead) }

func (o *Buffer) Bytes() int {
	return len(o.results.Bytes) + len(o.late.Bytes) + len(o.dead.Bytes)
}

func (o *Buffer) Begin(rows int) {
	o.records, o.pending = rows, checkpoint.RowCounts{In: int64(rows)}
	clear(o.passed)
	clear(o.rejects)
	o.rejects, o.encoded, o.rejectBytes = o.rejects[:0], operators.Reusable(o.encoded), 0
	o.undoBytes, o.undoCount = len(o.results.Bytes), o.results.Count
}

// Overflows reports whether the output since Begin would take the epoch over its size limit, maxOutputBytes.
func (o *Buffer) Overflows() bool { return o.before+o.Bytes()+o.rejectBytes > maxOutputBytes }

func (o *Buffer) Undo() {
	o.results.Bytes, o.results.Count = o.results.Bytes[:o.undoBytes], o.undoCount
	o.Begin(0)
}

func (o *Buffer) End() {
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

// countRecordsOnce corrects the current batch's row counts when several stages read, and count, the same records. A
// record adds 1 to Used if no stage rejected it. In is then recomputed as Used + Late + DeadLettered, so a record that
// two stages rejected still adds 2 to In.
func (o *Buffer) countRecordsOnce() {
	var rejected int64
	last := log.Offset(-1)
	// Rejected rows from input records are sorted by offset, so those of the same record are adjacent.
	for _, r := range o.rejects {
		if r.source >= 0 && r.offset != last && o.records > 0 {
			rejected, last = rejected+1, r.offset
		}
	}
	c := &o.pending
	c.Used, c.Filtered = int64(o.records)-rejected, 0
	c.In = c.Used + c.Late + c.DeadLettered
}

// MayHaveUsedRows reports whether the rows processed so far may have changed the state of an aggregation. It normally
// checks RowCounts.Used. That count omits a record that one stage rejected and another aggregated. So if several stages
// read the same rows, MayHaveUsedRows conservatively returns true after any input row.
func (o *Buffer) MayHaveUsedRows() bool { return o.rows.Used > 0 || o.branches && o.rows.In > 0 }

// Savepoint implements dataflow.Undoer.
func (o *Buffer) Savepoint() (undo func()) {
	pending, rejects, bytes, passed := o.pending, len(o.rejects), o.rejectBytes, slices.Clone(o.passed)
	return func() {
		o.pending, o.rejects, o.rejectBytes = pending, o.rejects[:rejects], bytes
		copy(o.passed, passed)
	}
}

// reject queues r, a late row or dead letter from batch b, for End to write. The parameter record is the encoded row.
func (o *Buffer) reject(b *dataflow.Batch, r rejectedRow, record []byte) {
	if r.source = b.Source; r.source >= 0 {
		r.offset = b.Offsets[r.row]
	}
	r.from, o.encoded = len(o.encoded), append(o.encoded, record...)
	r.to = len(o.encoded)
	o.rejects = append(o.rejects, r)
}

// route returns the record key that tells a sink which input partition a row came from. The parameter source is the
// index of that partition's reader, or -1 for a grouped or joined row. The key is nil if no sink reads the given log.
func (o *Buffer) route(outputLog output.Log, source int) []byte {
	if !o.routed[outputLog] {
		return nil
	}
	o.key = output.AppendRoute(o.key[:0], o.partition(source))
	return o.key
}

// partition converts source, the index of a partition reader, to the partition's number in its topic. It returns -1 if
// source is negative, as it is for grouped or joined rows.
func (o *Buffer) partition(source int) int {
	if source < 0 {
		return -1
	}
	return int(o.encoder.readers[source].Partition)
}

func (o *Buffer) reset() {
	for _, b := range []*log.Block{&o.results, &o.late, &o.dead} {
		b.Reset()
	}
	o.rows = checkpoint.RowCounts{}
	o.Begin(0)
}

// Discard drops all output and statistics in the buffer. It may be called after an operator has panicked mid-batch.
func (o *Buffer) Discard() {
	o.reset()
	o.steps.reset()
	o.timer.step = 0
}

// Free frees the memory of a buffer that has no records.
func (o *Buffer) Free() {
	o.results, o.late, o.dead = log.Block{}, log.Block{}, log.Block{}
	o.rejects, o.encoded = nil, nil
}

// TakeOver moves the output and counts of another buffer into o, which must have no records. The two buffers swap their
// memory.
func (o *Buffer) TakeOver(from *Buffer) {
	o.results, from.results = from.results, o.results
	o.late, from.late = from.late, o.late
	o.dead, from.dead = from.dead, o.dead
	o.rows.Add(from.rows)
	o.steps.take(&from.steps, 1)
}

// Rows implements dataflow.Sink.
func (o *Buffer) Rows(b *dataflow.Batch) error {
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
	if o.before+o.Bytes()+o.rejectBytes+size > MaxResultBytes {
		return dataflow.ErrFull
	}
	// Grow the buffer once for the whole batch. Growing it row by row would allocate five times as much memory.
	o.results.Bytes = slices.Grow(o.results.Bytes, size)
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
func (o *Buffer) Full() bool { return o.before+o.Bytes() >= o.full }

// Enter implements dataflow.Sink.
func (o *Buffer) Enter(step int) (before int) { return o.timer.enter(step) }

// Passed implements dataflow.Sink.
func (o *Buffer) Passed(from, to, rows int) {
	o.passed[from].Out += int64(rows)
	o.passed[to].In += int64(rows)
}

// Unmatched implements dataflow.Sink.
func (o *Buffer) Unmatched(step int, rows [2]int64) {
	o.passed[step].add(passedRows{unmatched: rows})
}

// Filtered implements dataflow.Sink.
func (o *Buffer) Filtered(rows int) { o.pending.Filtered += int64(rows) }

// Used implements dataflow.Sink.
func (o *Buffer) Used(rows int) { o.pending.Used += int64(rows) }

// Unnested implements dataflow.Sink.
func (o *Buffer) Unnested(rows int) { o.pending.In += int64(rows) }

// Waiting implements dataflow.Sink.
func (o *Buffer) Waiting(rows int) {
	o.pending.Used += int64(rows)
	o.pending.Waiting += int64(rows)
}

// LateWindows implements dataflow.Sink.
func (o *Buffer) LateWindows(windows int64) { o.pending.LateWindows += windows }

// Late implements dataflow.Sink.
func (o *Buffer) Late(b *dataflow.Batch, row int, start, end dataflow.Time) {
	o.pending.Late++
	o.rejectBytes += rejectOverhead + len(b.Value(row))*4/3
	late := rejectedRow{row: row, late: true, behindMs: int64(b.Watermarks[row] - b.Times[row])}
	o.reject(b, late, o.encoder.late(b, row, o.origins[o.timer.step], start, end))
}

// Dead implements dataflow.Sink.
func (o *Buffer) Dead(b *dataflow.Batch, row int, operator, reason string) {
	o.rejectBytes += rejectOverhead + min(len(reason), output.MaxReasonBytes)
	if b.Source < 0 {
		o.pending.FailedPanes++
	} else {
		o.pending.DeadLettered++
		o.rejectBytes += len(b.Value(row)) * 4 / 3
	}
	in := o.origins[o.timer.step]
	grouped := b.Source < 0 && b.Names == nil && in.Grouped != nil && !in.Interim
	o.reject(b, rejectedRow{row: row, operator: operator, reason: reason, grouped: grouped},
		o.encoder.dead(b, row, in, operator, reason))
}
