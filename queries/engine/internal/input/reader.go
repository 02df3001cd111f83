package input

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/feeds"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// Reader reads one partition of a job's input. Only one goroutine may use it at a time.
//
// Other packages may write only these fields: package cuts sets Limit and Gap, package eventtime sets Marker and
// Guided, and the job sets Until, Handover, NeedsOwnStep, Unreadable and Postponed. Both may set Stop if it is -1.
type Reader struct {
	Source     *plan.Source
	Input      int // index of Source in Plan.Sources
	Topic      string
	Partition  int32
	Next       log.Offset  // offset of the next record to process
	Stop       log.Offset  // the offset at which a bounded run ends; -1 for a continuous run
	Limit      log.Offset  // the offset of the current cut; -1 if reading is not limited by cuts
	Until      *log.Offset // the offset at which replay for state recovery ends; nil if not replaying
	Handover   *log.Offset // the offset at which one version of the query passes to the next; may be nil
	Compacted  bool        // whether the partition is compacted, as of the last Refresh
	Withheld   bool        // whether an open transaction kept records from being read, as of the last Refresh
	Gap        bool        // whether records before the current cut may be missing, for example due to compaction
	First      log.Offset  // first offset of the partition at the last Refresh
	End        log.Offset  // end offset of the partition at the last Refresh
	cursor     log.Cursor  // iterates over the records that have been read from the log but not yet processed
	headers    bool        // whether the query uses record headers
	keys       bool        // whether the query uses record keys
	buf        []byte
	chunk      *feeds.Chunk  // the decoded records from the feed that are being processed; may be nil
	feed       *feeds.Reader // reads the partition's feed; nil if no feed is used
	sharesFrom int           // the minimum number of unread records at which the partition is read through its feed
	Misfits    []string      // schema mismatch warnings about records decoded by a feed or prefetched

	// These fields are the inputs to UnreadBytes. They hold the partition's size at the last Refresh, its growth between
	// the last two calls to Refresh, and the average record size in the last batch.
	size, grown, recordBytes int64

	// The next checkpoint stores these fields.
	processed log.Offset    // the offset after the last record of the epoch
	highest   dataflow.Time // the maximum event time of the processed records
	// aheadSince is the append time of the first record in the current run of records whose event times are too far in
	// the future. It is MinTime if the latest record's event time is not too far ahead.
	aheadSince dataflow.Time

	// from is PartitionProgress.From, and start the offset at which the job began or to which the start has moved.
	// floating is PartitionProgress.Floating, and counts only while Next is start.
	from, start log.Offset
	floating    *log.Offset

	// RereadUntil is nonzero while a table's partition is being reread from the start (see PlanRereads). It is the offset
	// that r had reached before the reread, and at which the reread ends.
	RereadUntil log.Offset
	// deletions is the offset below which compaction may have removed tombstone records. checkDeletions updates it.
	deletions log.Offset

	Marker *checkpoint.IdleMarker // the latest idle marker; nil if there is none
	Guided bool                   // whether the watermark follows only idle markers, and ignores event times

	gaps    bus.Gaps   // see GapsBefore
	gapsEnd log.Offset // gaps is final for the records before this offset

	AppendedMs int64 // append time of the last record that this job has processed

	// Unreadable is the error of the last read if the object store has not delivered the records, and otherwise nil.
	Unreadable error

	// For the scheduler.
	Postponed bool // whether the job leaves the partition alone for now, because it is Unreadable
	Ready     bool // whether the partition has unread records
	// HeldBack is true if the scheduler skips the partition's unread records, because the partition's watermark is
	// ahead of the query's.
	HeldBack     bool
	chosen       bool // whether the scheduler has picked the partition for the job's next step
	NeedsOwnStep bool // whether the next record is so large that the job must read no other partition in the same step
	skipped      int  // how many times in a row the scheduler has chosen other partitions over this one
}

// NewReader returns a Reader that starts at the given offset and has no stop offset.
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

// Backlog returns the number of records that can be read, as of the last Refresh.
func (r *Reader) Backlog() int {
	return max(0, int(min(r.End, r.Bound())-r.Next))
}

// RecordOverhead estimates the memory of a decoded record in bytes, excluding its text.
const RecordOverhead = 128

// UnreadBytes estimates the memory needed for the records that the job may read now. It considers the size of recent
// records as well as the average size on disk. The average alone would underestimate records that are compressed or
// have recently grown.
func (r *Reader) UnreadBytes() int64 {
	if !r.Ready || r.HeldBack || r.Postponed {
		return 0
	}
	average := max(r.recordBytes, r.size/max(1, int64(r.End-r.First)))
	return max(r.grown, int64(r.Backlog())*(average+RecordOverhead))
}

// Bound returns the offset at which reading currently stops (exclusive): the lowest of Stop, Limit, Until and
// Handover.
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
	if r.Handover != nil {
		bound = min(bound, *r.Handover)
	}
	return bound
}

// AwaitsHandover reports whether r has reached Handover.
func (r *Reader) AwaitsHandover() bool { return r.Handover != nil && r.Next >= *r.Handover }

// skipTo advances r to the given offset, past records that are aborted or that compaction has removed.
func (r *Reader) skipTo(next log.Offset) {
	if next > r.Next {
		r.Next, r.Gap = next, true
	}
}

// Refresh fetches the current bounds of the partition, and reports whether there are records to read.
func (r *Reader) Refresh(topics bus.Topics) (bool, error) {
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
	size := p.Bytes + p.TieredBytes
	r.size, r.grown = size, size-cmp.Or(r.size, size)
	r.First, r.End, r.Compacted, r.Withheld = p.First, p.Next, p.Compacted, p.Withheld > 0
	return r.Backlog() > 0, nil
}

// GapsBefore returns the gaps in log time for the records before an offset, if "max_delay" needs them. The node must
// have shown that these records exist, by a read or by Refresh.
func (r *Reader) GapsBefore(topics bus.Topics, end log.Offset) (bus.Gaps, error) {
	if r.Source.MaxDelay > 0 && end > r.gapsEnd {
		gaps, err := r.Source.Gaps(topics, r.Partition)
		if err != nil {
			return nil, fmt.Errorf("look at %s: %w", r, err)
		}
		r.gaps, r.gapsEnd = gaps, max(end, r.End)
	}
	return r.gaps, nil
}

// Read fills b with the next records, up to the given number of rows and bytes. It reads at least one record if any is
// available. When r's buffer is empty, Read fetches up to readBytes from the log. The caller must then pass b to
// Advance or Unread.
func (r *Reader) Read(b *Batch, topics bus.Topics, readBytes, rows, bytes int) error {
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

// BufferBytes returns the capacity of the read buffer.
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
