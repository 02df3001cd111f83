package checkpoint

import (
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/log"
	"leat/queries/spec"
)

// SourceProgress is how far a topic has been read.
type SourceProgress struct {
	TopicID    uint64              `json:"topic_id"`
	Partitions []PartitionProgress `json:"partitions"` // by number
	// Began is how many partitions there were before any were added; absent if none were.
	Began int `json:"began_with,omitempty"`
	// LogTime tells the status that the partitions follow the log time. It is absent if no row can wait for them.
	LogTime bool `json:"log_time,omitempty"`
	// Delay is the one from which the watermarks of the partitions follow. It is absent until an edit has changed one.
	Delay *spec.Delay `json:"delay,omitempty"`
	// KeySchemas are those that the records of a table have had. Releases up to 0.8 do not write it.
	KeySchemas recordkey.Schemas `json:"key_schemas,omitzero"`
}

// PartitionProgress is how far a source partition has been read.
type PartitionProgress struct {
	Offset log.Offset `json:"offset"` // of the next record
	// From is the offset at which the query began. Release 0.5 and older ones do not write it.
	From    log.Offset  `json:"from,omitempty"`
	Stop    *log.Offset `json:"stop,omitempty"`     // end of a bounded run
	Highest *int64      `json:"max_time,omitempty"` // highest event time, absent before the first
	Idle    *IdleMarker `json:"idle,omitempty"`     // absent if it never was
	// Floating is present while the query has read nothing of the partition, and begins with whatever record is then
	// the oldest. Records before this offset may be deleted meanwhile, see Checkpoint.MayBeginAt. Releases up to 0.8 do
	// not write it.
	Floating *log.Offset `json:"floating_until,omitempty"`
	// Seeded is the offset up to which a table has got its rows from the state of the predecessor, see
	// Checkpoint.Seeding.
	Seeded log.Offset `json:"seeded,omitempty"`
	// Guided means that only idle markers move the watermark, see eventtime.Writers.
	Guided bool `json:"guided,omitempty"`
	// AheadSince is the result of operators.EventTime.AheadSince; absent for MinTime.
	AheadSince *int64 `json:"ahead_since,omitempty"`
	// Emitted is present while the job holds back changes. The results then follow from the records before it.
	Emitted *log.Offset `json:"emitted,omitempty"`
	// Again is the offset up to which the partition of a table is being read again; absent if it is not.
	Again *log.Offset `json:"again_until,omitempty"`
}

// HasReadNothing reports whether the query has read no record, and does not continue another version.
func (c *Checkpoint) HasReadNothing() bool { return c.Rows.In == 0 && c.TookOver == nil }

// MayBeginAt reports whether the query may begin at a later offset of one of its partitions without having missed a
// record. That is so if it has read nothing at all, or if the records before first are older than its first read.
func (c *Checkpoint) MayBeginAt(p *PartitionProgress, first log.Offset) bool {
	return p.Floating != nil && (c.HasReadNothing() || first <= *p.Floating)
}

// Finished reports whether a bounded run has read the whole partition.
func (p *PartitionProgress) Finished() bool { return p.Stop != nil && p.Offset >= *p.Stop }

// Watermark returns the watermark of the partition. delayMs is the WatermarkDelay of its source
// in the plan.
func (p *PartitionProgress) Watermark(delayMs int64) dataflow.Time {
	w := dataflow.MinTime
	if p.Highest != nil && !p.Guided {
		w = dataflow.Time(*p.Highest).Minus(delayMs)
	}
	if p.Idle != nil {
		w = max(w, p.Idle.Watermark)
	}
	return w
}

// IdleMarker is the last idle marker of a partition.
type IdleMarker struct {
	Offset    log.Offset    `json:"offset"` // of the first record that is judged against it
	Watermark dataflow.Time `json:"watermark"`
}

// CatchUp says how far a query over tables is with the records that it reads before it writes anything.
type CatchUp struct {
	// Records is the size of the backlog, by offsets. It grows if new records arrive.
	Records int64 `json:"records"`
	// Left is the part of Records that has not been read. It is 0 while the first rows are being written.
	Left int64 `json:"left"`
}

// NowProgress is the value of now() in a checkpoint, see dataflow.Now.
type NowProgress struct {
	Time    dataflow.Time `json:"time"`
	Settled dataflow.Time `json:"settled"`
	// Due is the time at which the next row enters or leaves; absent if there is none.
	Due *int64 `json:"due,omitempty"`
}

// LogTimeProgress lets a reader derive the watermark of the results from the log time of the query's sources. So the
// query need not commit checkpoints only to keep its watermark moving.
type LogTimeProgress struct {
	Follows bool `json:"follows"` // all sources follow the log time or have ended; otherwise the rest is unset
	// Due is the watermark of the sources below which the records that have been read give no further row.
	Due dataflow.Time `json:"due"`
	// HoldMs is how far the watermark of the results can be behind that of the sources.
	HoldMs int64 `json:"hold_ms,omitempty"`
}

// KeyedProgress is the part of a checkpoint that describes the keyed state.
type KeyedProgress struct {
	// From is the first offset of the keyed log, and Begin the offset at which its last epoch begins.
	From  log.Offset `json:"from"`
	Begin log.Offset `json:"begin"`
	// LogBytes is the size of the log.
	LogBytes int64 `json:"log_bytes"`
	// Bytes is the part of Checkpoint.StateBytes that is keyed, and EncodedBytes the size of its keys and values.
	Bytes        int64 `json:"bytes"`
	EncodedBytes int64 `json:"encoded_bytes"`
	// MemoryBytes is the memory that the job uses for it. Partial means that some entries are only on disk.
	MemoryBytes int64 `json:"memory_bytes"`
	Partial     bool  `json:"partial,omitempty"`
	// Misses counts the reads from disk, over all jobs of the query.
	Misses int64 `json:"misses,omitempty"`
	// Backlog means that the job is catching up and has memory to spare. Local copies should then leave the processors
	// to it.
	Backlog bool `json:"backlog,omitempty"`
}
