package engine

import (
	"math"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/results/output"
	"leat/queries/spec"
)

// Checkpoint is the document "checkpoint/{id}" in the shard of the query: everything that a job
// needs to continue, except the state log. It is written in the same transaction as the output
// that it covers. Its version fences the next epoch: a job that has not read the latest
// checkpoint cannot write one.
type Checkpoint struct {
	Query      string           `json:"query"`
	Sources    []SourceProgress `json:"sources"`    // in the order of the plan
	Generation uint64           `json:"generation"` // grows with every start of a job
	Owner      string           `json:"owner"`      // of the job; different for jobs of one generation
	Epoch      uint64           `json:"epoch"`
	Rows       RowCounts        `json:"rows"`
	// StateFrom is the offset in the state log where the last complete rewrite or full snapshot begins.
	StateFrom log.Offset `json:"state_from"`
	// StateLogBytes is the size of the state log from there on.
	StateLogBytes int64 `json:"state_log_bytes"`
	// Keyed is absent if the query has no keyed state, or has it in the state log.
	Keyed *KeyedProgress `json:"keyed,omitempty"`
	// Deferred is present if the logs of the state are those of an earlier epoch. Release 0.4 would ignore a new member,
	// and continue with the old state. So its name differs from that of StateFrom only in case: that release tries to
	// decode it as an offset, and refuses the query.
	Deferred *DeferredState `json:"STATE_FROM,omitempty"`
	// StateBytes is the memory that the state takes if none of it is on disk.
	StateBytes int64 `json:"state_bytes"`
	Completed  bool  `json:"completed,omitempty"` // a bounded run has ended
	// CatchUp is absent once the query has caught up and has emitted the changes until then.
	CatchUp *CatchUp `json:"catch_up,omitempty"`
	// Draining means that the watermark has released rows which only later epochs have. Release 0.4 does not write it.
	Draining bool `json:"draining,omitempty"`
	// Whole is the offset in the results at which the last whole round of changes ends: the results before it show a
	// state that the database of a source had. It is absent if the query does not read a source, directly or through
	// another query. It never decreases, and it is 0 before the first round has ended.
	Whole *log.Offset `json:"whole,omitempty"`
	// WholeMs is the time of the database at that round, see bus.Cut.ClockMs. It is absent if the query also reads topics
	// that have no cuts.
	WholeMs int64 `json:"whole_ms,omitempty"`
	// WholeTables is Config.Tables of the job that has ended that round. Release 0.4 does not write it.
	WholeTables string `json:"whole_tables,omitempty"`
	// Advanced is the watermark up to which all windows have been emitted; absent before the first. While closing
	// windows takes several epochs, the watermark of the sources is ahead of it.
	Advanced *int64 `json:"advanced,omitempty"`
	// OldestSession is the start of the oldest open session, for queries that read the topic of a sink; absent if there is
	// no such session or sink.
	OldestSession *int64 `json:"oldest_session,omitempty"`
	// Now is absent if the query does not use now().
	Now *NowProgress `json:"now,omitempty"`
	// Steps has the progress of the plan's steps at MeasuredMs, by their names in the plan.
	Steps      map[string]StepProgress `json:"steps,omitempty"`
	MeasuredMs int64                   `json:"measured_ms,omitempty"`
	// Warnings describe records that could not be read with the schemas of the query.
	Warnings spec.Warnings `json:"warnings,omitempty"`
	// Pending are those of Warnings that end when a record comes for which an operator waits.
	Pending spec.Warnings `json:"pending_warnings,omitempty"`
	// Ends are the ends of the logs after a rebuild has replaced this run, which is then Completed, see Retire.
	Ends map[output.Log]log.Offset `json:"ends,omitempty"`
}

// SourceProgress is how far a topic has been read.
type SourceProgress struct {
	TopicID    uint64              `json:"topic_id"`
	Partitions []PartitionProgress `json:"partitions"` // by number
	// Began is how many partitions there were before any were added; absent if none were.
	Began int `json:"began_with,omitempty"`
}

// PartitionProgress is how far a source partition has been read.
type PartitionProgress struct {
	Offset  log.Offset  `json:"offset"`             // of the next record
	Stop    *log.Offset `json:"stop,omitempty"`     // end of a bounded run
	Highest *int64      `json:"max_time,omitempty"` // highest event time, absent before the first
	Idle    *IdleMarker `json:"idle,omitempty"`     // absent if it never was
	// Guided means that only idle markers move the watermark, see upstream.
	Guided bool `json:"guided,omitempty"`
	// AheadSince is the result of operators.EventTime.AheadSince; absent for MinTime.
	AheadSince *int64 `json:"ahead_since,omitempty"`
	// Emitted is present while the job holds back changes. The results then follow from the records before it.
	Emitted *log.Offset `json:"emitted,omitempty"`
	// Again is the offset up to which the partition of a table is being read again, see readAgain; absent if it is not.
	Again *log.Offset `json:"again_until,omitempty"`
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

// ClosedBefore returns the time such that all windows of the given length that start before it are closed.
func (c *Checkpoint) ClosedBefore(lengthMs int64) (start int64) {
	if c.Advanced == nil {
		return math.MinInt64
	}
	return int64(dataflow.Time(*c.Advanced).Minus(lengthMs))
}

// TrimmedSince reports whether a log with state has been trimmed since an earlier checkpoint.
func (c *Checkpoint) TrimmedSince(earlier *Checkpoint) bool {
	return c.StateFrom != earlier.StateFrom || c.Keyed != nil && earlier.Keyed != nil && c.Keyed.From != earlier.Keyed.From
}

// CheckpointKey returns the key of the checkpoint's document.
func CheckpointKey(id string) string { return "checkpoint/" + id }

// LoadCheckpoint reads the checkpoint of a query. version is the version of its document, 0 if
// there is none yet.
func LoadCheckpoint(docs interface {
	Doc(shard uint64, key string) (bus.Doc, error)
}, shard uint64, id string) (c Checkpoint, version uint64, err error) {
	doc, err := docs.Doc(shard, CheckpointKey(id))
	if err != nil || doc.Version == 0 {
		return c, 0, err
	}
	c, err = bus.DecodeDoc[Checkpoint](doc)
	return c, doc.Version, err
}
