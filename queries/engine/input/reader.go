package input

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

// Reader reads one source partition.
type Reader struct {
	Source     *plan.Source
	Input      int // index of source in Plan.Sources
	Topic      string
	Partition  int32
	Next       log.Offset  // offset of the next record to process
	Stop       log.Offset  // where a bounded run ends, -1 for a continuous one
	Limit      log.Offset  // where the current round ends, -1 if the reader follows no cuts
	Until      *log.Offset // where a recomputation ends; nil if there is none
	Compacted  bool        // bus.Partition.Compacted at the last check
	Withheld   bool        // an open transaction withheld records at the last check
	Gap        bool        // it has passed offsets without records since limit was set, or may have: see cuts
	First      log.Offset  // first offset of the partition at the last check
	End        log.Offset  // end of the partition at the last check
	cursor     log.Cursor  // unprocessed records that have been read, from next on
	headers    bool        // record headers are needed, too
	keys       bool        // record keys are needed, too
	buf        []byte
	chunk      *feeds.Chunk  // the shared chunk that is being processed; nil for none
	feed       *feeds.Reader // nil if nothing is shared
	sharesFrom int           // Options.SharedBacklog
	Misfits    []string      // reported by decoders other than those of the job

	// For unreadBytes: the size of the partition at the last check, its growth since the check before, and the average
	// size of the records of the last batch.
	size, grown, recordBytes int64

	// Progress of the current epoch: the offset after the last record, and what operators.EventTime knows there.
	processed  log.Offset
	highest    dataflow.Time
	aheadSince dataflow.Time

	RereadUntil log.Offset // the partition of a table is being read again up to here, see PlanRereads; 0 = it is not
	deletions   log.Offset // Partition.Deletions when that was last checked

	Marker *checkpoint.IdleMarker // the last one, nil for none
	Guided bool                   // see PartitionProgress

	AppendedMs int64 // append time of the last record that this job has processed

	// For the scheduler.
	Ready        bool // there are rows to read
	HeldBack     bool // but they have to wait: see Scheduler.findReady
	chosen       bool // for the next step
	NeedsOwnStep bool // the next record is too large for a share of a step
	skipped      int  // steps of other readers while this one was ready
}

// NewReader returns a reader that begins at offset from, and has no end.
func NewReader(source *plan.Source, partition int32, from log.Offset) *Reader {
	return &Reader{
		Source: source, Topic: source.Topic, Partition: partition, Next: from, processed: from, Stop: -1, Limit: -1,
		highest: dataflow.MinTime, headers: source.ReadsHeaders(), keys: source.ReadsKeys(),
	}
}

// String returns the name of the partition for messages.
func (r *Reader) String() string {
	if r.Source != nil && r.Source.Writer != nil {
		return fmt.Sprintf("the results of query %q", r.Source.Writer.Name)
	}
	return fmt.Sprintf("%s/%d", r.Topic, r.Partition)
}

// Finished reports whether a bounded run has read the whole partition.
func (r *Reader) Finished() bool { return r.Stop >= 0 && r.Next >= r.Stop }

// StopHere ends a bounded run at the current offset.
func (r *Reader) StopHere() {
	r.Stop = r.Next
	r.releaseChunk()
}

// Backlog is how many records there were to read when the partition was last looked at.
func (r *Reader) Backlog() int {
	return max(0, int(min(r.End, r.Bound())-r.Next))
}

// RecordOverhead estimates the memory of a decoded record besides its text.
const RecordOverhead = 128

// UnreadBytes estimates the memory for the records that the job may read now. The average on disk alone would
// underestimate compressed records, and large records after small ones.
func (r *Reader) UnreadBytes() int64 {
	if !r.Ready || r.HeldBack {
		return 0
	}
	average := max(r.recordBytes, r.size/max(1, int64(r.End-r.First)))
	return max(r.grown, int64(r.Backlog())*(average+RecordOverhead))
}

// Bound returns the offset from which records must not be read, at least for now.
func (r *Reader) Bound() log.Offset {
	bound := log.Offset(math.MaxInt64)
	if r.Stop >= 0 {
		bound = r.Stop
	}
	if r.Limit >= 0 {
		bound = min(bound, r.Limit)
	}
	if r.Until != nil {
		bound = min(bound, *r.Until)
	}
	return bound
}

// skipTo moves past offsets whose records are hidden, or have been removed by compaction.
func (r *Reader) skipTo(next log.Offset) {
	if next > r.Next {
		r.Next, r.Gap = next, true
	}
}

// Refresh reports whether there is something to read.
func (r *Reader) Refresh(topics Topics) (bool, error) {
	if r.Finished() {
		return false, nil
	}
	p, err := topics.Partition(r.Topic, r.Partition)
	if err != nil {
		return false, fmt.Errorf("look at %s: %w", r, err)
	}
	if p.Sealed {
		r.Stop = p.Next
	}
	r.size, r.grown = p.Bytes, p.Bytes-cmp.Or(r.size, p.Bytes)
	r.First, r.End, r.Compacted, r.Withheld = p.First, p.Next, p.Compacted, p.Withheld > 0
	return r.Backlog() > 0, nil
}

// Read fills a batch with at most rows records and, after the first one, at most bytes bytes. It
// reads from the partition if nothing is left in memory.
func (r *Reader) Read(b *Batch, topics Topics, readBytes, rows, bytes int) error {
	b.Reset()
	if err := r.fill(b, rows, bytes); err != nil || len(b.Values) > 0 || r.Next >= r.Bound() {
		return err
	}
	frames, err := topics.Read(r.Topic, r.Partition, r.Next, readBytes, r.buf)
	if fault.KindOf(err) == fault.OutOfRange {
		return fault.New(fault.OutOfRange, "offset_out_of_range", "the records of %s from offset %d on were deleted before "+
			"the query read them: pause and resume it to continue without them (%w)", r, r.Next, err)
	}
	if err != nil {
		return fmt.Errorf("read %s from offset %d: %w", r, r.Next, err)
	}
	r.buf = frames.Bytes()
	r.cursor = frames.Records(r.Next)
	if frames.Empty() {
		r.skipTo(min(frames.Next(), r.Bound()))
	}
	return r.fill(b, rows, bytes)
}

func (r *Reader) fill(b *Batch, rows, bytes int) error {
	b.from = r.cursor
	b.Rows.Decoded = false
	for bound := r.Bound(); len(b.Values) < rows; {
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
			if len(b.Values) == 0 {
				r.skipTo(bound)
			}
			break
		}
		if len(b.Values) > 0 && b.Bytes+len(value) > bytes {
			r.cursor = before
			break
		}
		b.Values = append(b.Values, value)
		b.Offsets = append(b.Offsets, offset)
		b.times = append(b.times, dataflow.Time(timeMs))
		if r.headers {
			b.headers = append(b.headers, r.cursor.Headers())
		}
		if r.keys {
			record, _ := before.Next()
			b.keys = append(b.keys, record.Key)
		}
		b.Bytes += len(value)
		if !r.headers && !r.keys {
			b.extend(&r.cursor, int(min(log.Offset(rows-len(b.Values)), bound-offset-1)), bytes-b.Bytes)
		}
	}
	return nil
}

// Unread puts back the rows of a batch, to be read again.
func (r *Reader) Unread(b *Batch) {
	if r.chunk == nil {
		r.cursor = b.from
	}
	b.Reset()
}

// Advance moves past the rows of a batch that has been processed.
func (r *Reader) Advance(b *Batch) {
	if n := len(b.Offsets); n > 0 {
		next := b.Offsets[n-1] + 1
		r.Next, r.Gap = next, r.Gap || next-r.Next > log.Offset(n)
		r.recordBytes, r.AppendedMs = int64(b.Bytes/n), int64(b.times[n-1])
	}
	r.releaseReadChunk()
}

// BufferBytes returns the memory of the read buffer.
func (r *Reader) BufferBytes() int { return cap(r.buf) }

// FreeBuffers frees the read buffer. Records that were read but not processed will be read again.
func (r *Reader) FreeBuffers() {
	r.releaseChunk()
	r.cursor, r.buf = log.Cursor{}, nil
}

func (r *Reader) NoteMisfits(of []string) {
	for _, m := range of {
		if !slices.Contains(r.Misfits, m) {
			r.Misfits = append(r.Misfits, m)
		}
	}
}
