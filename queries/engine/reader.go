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

	// For unreadBytes: the size of the partition at the last check, its growth since the check before, and the average
	// size of the records of the last batch.
	size, grown, recordBytes int64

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

// recordOverhead estimates the memory of a decoded record besides its text.
const recordOverhead = 128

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
	if r.chunk == nil {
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
	r.releaseReadChunk()
}

// bufferBytes returns the memory of the read buffer.
func (r *partitionReader) bufferBytes() int { return cap(r.buf) }

// freeBuffers frees the read buffer. Records that were read but not processed will be read again.
func (r *partitionReader) freeBuffers() {
	r.releaseChunk()
	r.cursor, r.buf = log.Cursor{}, nil
}

func (r *partitionReader) noteMisfits(of []string) {
	for _, m := range of {
		if !slices.Contains(r.misfits, m) {
			r.misfits = append(r.misfits, m)
		}
	}
}
