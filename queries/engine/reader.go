package engine

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/feeds"
	"leat/queries/plan"
)

// partitionReader reads one source partition.
type partitionReader struct {
	source     *plan.Source
	input      int // index of source in Plan.Sources
	topic      string
	partition  int32
	next       log.Offset  // offset of the next record to process
	stop       log.Offset  // where a bounded run ends, -1 for a continuous one
	limit      log.Offset  // where the current round ends, -1 if the reader follows no cuts
	until      *log.Offset // where a recomputation ends; nil if there is none
	compacted  bool        // bus.Partition.Compacted at the last check
	withheld   bool        // an open transaction withheld records at the last check
	gap        bool        // it has passed offsets without records since limit was set, or may have: see cuts
	first      log.Offset  // first offset of the partition at the last check
	end        log.Offset  // end of the partition at the last check
	cursor     log.Cursor  // unprocessed records that have been read, from next on
	headers    bool        // record headers are needed, too
	keys       bool        // record keys are needed, too
	buf        []byte
	chunk      *feeds.Chunk  // the shared chunk that is being processed; nil for none
	feed       *feeds.Reader // nil if nothing is shared
	sharesFrom int           // Options.SharedBacklog
	misfits    []string      // reported by decoders other than those of the job

	ahead      *ahead     // nil unless the partition is being read ahead; cursor and buf are then empty
	aloneUntil log.Offset // it is not read ahead before this offset

	// For unreadBytes: the size of the partition at the last check, its growth since the check before, and the average
	// size of the records of the last batch.
	size, grown, recordBytes int64

	fitting int // records of a batch after dataflow.ErrLargeBatch; 0 = there is no such limit
	fanOut  int // rows that unnest has recently made of a record, see noteFanOut; 0 = not known

	// Progress of the current epoch: the offset after the last record, and what operators.EventTime knows there.
	covered    log.Offset
	highest    dataflow.Time
	aheadSince dataflow.Time

	again     log.Offset // the partition of a table is being read again up to here, see readAgain; 0 = it is not
	deletions log.Offset // Partition.Deletions when that was last checked

	marker *checkpoint.IdleMarker // the last one, nil for none
	guided bool                   // see PartitionProgress

	appendedMs int64 // append time of the last record that this job has processed

	// For the scheduler.
	ready    bool // there are rows to read
	heldBack bool // but they have to wait: see scheduler.findReady
	chosen   bool // for the next step
	alone    bool // the next record is too large for a share of a step
	skipped  int  // steps of other readers while this one was ready
}

// newReader returns a reader that begins at offset from, and has no end.
func newReader(source *plan.Source, partition int32, from log.Offset) *partitionReader {
	return &partitionReader{
		source: source, topic: source.Topic, partition: partition, next: from, covered: from, stop: -1, limit: -1,
		highest: dataflow.MinTime, headers: source.ReadsHeaders(), keys: source.ReadsKeys(),
	}
}

// String returns the name of the partition for messages.
func (r *partitionReader) String() string {
	if r.source != nil && r.source.Writer != nil {
		return fmt.Sprintf("the results of query %q", r.source.Writer.Name)
	}
	return fmt.Sprintf("%s/%d", r.topic, r.partition)
}

// finished reports whether a bounded run has read the whole partition.
func (r *partitionReader) finished() bool { return r.stop >= 0 && r.next >= r.stop }

// stopHere ends a bounded run at the current offset.
func (r *partitionReader) stopHere() {
	r.stop = r.next
	r.releaseChunk()
}

// backlog is how many records there were to read when the partition was last looked at.
func (r *partitionReader) backlog() int {
	return max(0, int(min(r.end, r.bound())-r.next))
}

// unreadBytes estimates the memory for the records that the job may read now. The average on disk alone would
// underestimate compressed records, and large records after small ones.
func (r *partitionReader) unreadBytes() int64 {
	if !r.ready || r.heldBack {
		return 0
	}
	average := max(r.recordBytes, r.size/max(1, int64(r.end-r.first)))
	return max(r.grown, int64(r.backlog())*(average+recordOverhead))
}

// bound returns the offset from which records must not be read, at least for now.
func (r *partitionReader) bound() log.Offset {
	bound := log.Offset(math.MaxInt64)
	if r.stop >= 0 {
		bound = r.stop
	}
	if r.limit >= 0 {
		bound = min(bound, r.limit)
	}
	if r.until != nil {
		bound = min(bound, *r.until)
	}
	return bound
}

// skipTo moves past offsets whose records are hidden, or have been removed by compaction.
func (r *partitionReader) skipTo(next log.Offset) {
	if next > r.next {
		r.next, r.gap = next, true
	}
}

// hasRows reports whether there is something to read.
func (r *partitionReader) hasRows(topics Topics) (bool, error) {
	if r.finished() {
		return false, nil
	}
	p, err := topics.Partition(r.topic, r.partition)
	if err != nil {
		return false, fmt.Errorf("look at %s: %w", r, err)
	}
	if p.Sealed {
		r.stop = p.Next
	}
	r.size, r.grown = p.Bytes, p.Bytes-cmp.Or(r.size, p.Bytes)
	r.first, r.end, r.compacted, r.withheld = p.First, p.Next, p.Compacted, p.Withheld > 0
	return r.backlog() > 0, nil
}

// read fills a batch with at most rows records and, after the first one, at most bytes bytes. It
// reads from the partition if nothing is left in memory.
func (r *partitionReader) read(b *recordBatch, topics Topics, readBytes, rows, bytes int) error {
	b.reset()
	if f := r.head(); f != nil {
		f.cut(b, rows, bytes)
		return nil
	}
	if err := r.fill(b, rows, bytes); err != nil || len(b.values) > 0 || r.next >= r.bound() {
		return err
	}
	frames, err := topics.Read(r.topic, r.partition, r.next, readBytes, r.buf)
	if fault.KindOf(err) == fault.OutOfRange {
		return fault.New(fault.OutOfRange, "offset_out_of_range", "the records of %s from offset %d on were deleted before "+
			"the query read them: pause and resume it to continue without them (%w)", r, r.next, err)
	}
	if err != nil {
		return fmt.Errorf("read %s from offset %d: %w", r, r.next, err)
	}
	r.buf = frames.Bytes()
	r.cursor = frames.Records(r.next)
	if frames.Empty() {
		r.skipTo(min(frames.Next(), r.bound()))
	}
	return r.fill(b, rows, bytes)
}

func (r *partitionReader) fill(b *recordBatch, rows, bytes int) error {
	b.from = r.cursor
	b.batch.Decoded = false
	for bound := r.bound(); len(b.values) < rows; {
		before := r.cursor
		offset, timeMs, value, ok := r.cursor.NextValue()
		if !ok {
			if err := r.cursor.Err(); err != nil {
				return fmt.Errorf("read %s: %w", r, err)
			}
			break
		}
		if offset >= bound {
			r.cursor = log.Cursor{}
			if len(b.values) == 0 {
				r.skipTo(bound)
			}
			break
		}
		if len(b.values) > 0 && b.bytes+len(value) > bytes {
			r.cursor = before
			break
		}
		b.values = append(b.values, value)
		b.offsets = append(b.offsets, offset)
		b.times = append(b.times, dataflow.Time(timeMs))
		if r.headers {
			b.headers = append(b.headers, r.cursor.Headers())
		}
		if r.keys {
			record, _ := before.Next()
			b.keys = append(b.keys, record.Key)
		}
		b.bytes += len(value)
		if !r.headers && !r.keys {
			b.extend(&r.cursor, int(min(log.Offset(rows-len(b.values)), bound-offset-1)), bytes-b.bytes)
		}
	}
	return nil
}

// unread puts back the rows of a batch, to be read again.
func (r *partitionReader) unread(b *recordBatch) {
	if r.ahead == nil && r.chunk == nil {
		r.cursor = b.from
	}
	b.reset()
}

// advance moves past the rows of a batch that has been processed.
func (r *partitionReader) advance(b *recordBatch) {
	if n := len(b.offsets); n > 0 {
		next := b.offsets[n-1] + 1
		r.next, r.gap = next, r.gap || next-r.next > log.Offset(n)
		r.recordBytes, r.appendedMs = int64(b.bytes/n), int64(b.times[n-1])
	}
	if r.ahead != nil {
		r.pass(len(b.offsets))
	}
	r.releaseReadChunk()
}

// noteFanOut is called with the size of a batch before and after unnest. The estimate rises at once and falls slowly,
// because a front with too many rows is of no use.
func (r *partitionReader) noteFanOut(records, rows int) {
	r.fanOut = max(1, rows/max(1, records), r.fanOut*7/8)
}

func (r *partitionReader) noteMisfits(of []string) {
	for _, m := range of {
		if !slices.Contains(r.misfits, m) {
			r.misfits = append(r.misfits, m)
		}
	}
}

// recordBatch is some records of a partition, in the buffer of its reader.
type recordBatch struct {
	from    log.Cursor // position before the batch
	values  [][]byte
	offsets []log.Offset
	times   []dataflow.Time // append times
	headers []log.Headers   // nil if the plan reads none
	keys    [][]byte        // the same
	bytes   int
	shared  bool // the slices belong to a chunk
	batch   dataflow.Batch
}

func (b *recordBatch) reset() {
	if b.shared {
		*b = recordBatch{batch: b.batch}
	}
	b.values, b.offsets, b.times, b.bytes = b.values[:0], b.offsets[:0], b.times[:0], 0
	b.headers, b.keys = b.headers[:0], b.keys[:0]
}

// extend adds records that directly follow the last one of the batch, see log.Cursor.AppendValues.
func (b *recordBatch) extend(c *log.Cursor, count, maxBytes int) {
	last := len(b.values) - 1
	values, bytes := c.AppendValues(b.values, count, maxBytes)
	offsets, times := b.offsets, b.times
	offset, appended := offsets[last], times[last]
	for range values[last+1:] {
		offset++
		offsets, times = append(offsets, offset), append(times, appended)
	}
	b.values, b.offsets, b.times = values, offsets, times
	b.bytes += bytes
}

// ofSource returns the batch for the operators.
func (b *recordBatch) ofSource(source, maxRows int) *dataflow.Batch {
	rows := &b.batch
	rows.Source, rows.Rows, rows.Indivisible = source, len(b.values), len(b.values) == 1
	rows.Values, rows.Offsets, rows.Order, rows.MaxRows = b.values, b.offsets, b.offsets, maxRows
	rows.Times, rows.Headers, rows.RecordKeys = append(rows.Times[:0], b.times...), b.headers, b.keys
	return rows
}
