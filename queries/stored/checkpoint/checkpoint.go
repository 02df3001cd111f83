// Package checkpoint defines the document in which a query stores its progress, and what follows from it. The jobs of
// package engine write checkpoints. Views, sinks, retention and the status of a query read them.
package checkpoint

import (
	"math"
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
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
	// PartlyEmitted means that the results have some, but not all, of the changes after PartitionProgress.Emitted.
	// Releases up to 0.7 do not write it.
	PartlyEmitted bool `json:"partly_emitted,omitempty"`
	// Rewrite is absent until an edit has changed the rows of the view. Releases up to 0.8 do not write it.
	Rewrite Rewrite `json:"rewrite,omitzero"`
	// Halted means that the job has ended here for a handover. The claim of the next job resets it.
	Halted bool `json:"halted,omitempty"`
	// Whole is the offset in the results at which the last whole round of changes ends: the results before it show a
	// state that the inputs had together. It is absent if the query follows no cuts. It never decreases, and it is 0
	// before the first round has ended.
	Whole *log.Offset `json:"whole,omitempty"`
	// EmptyRound means that a round has ended with Whole at 0, before the present job began to catch up.
	EmptyRound bool `json:"empty_round,omitempty"`
	// WithoutSource means that the query has Whole although it reads no table of a source, directly or through another
	// query. Releases up to 0.5 write neither it nor the next three.
	WithoutSource bool `json:"without_source,omitempty"`
	// Inputs has the topics of Sources if the query is in step: its results at the end of a round follow from the offsets
	// of its inputs alone.
	Inputs []string `json:"inputs,omitempty"`
	// Moments has the rounds that such a query has ended for moments that are pinned, in ascending order.
	Moments []MomentEnd `json:"moments,omitempty"`
	// WholeFrom is for the other queries. Each epoch whose results end between it and Whole has ended with a whole round.
	WholeFrom log.Offset `json:"whole_from,omitempty"`
	// WholeMs is the time of the database at that round, see bus.Cut.ClockMs. It is absent if the query also reads topics
	// that have no cuts.
	WholeMs int64 `json:"whole_ms,omitempty"`
	// WholeTables is engine.Config.Tables of the job that has ended that round. Release 0.4 does not write it.
	WholeTables string `json:"whole_tables,omitempty"`
	// Advanced is the watermark up to which all windows have been emitted; absent before the first. While closing
	// windows takes several epochs, the watermark of the sources is ahead of it.
	Advanced *int64 `json:"advanced,omitempty"`
	// OldestSession is the start of the oldest open session, for queries that read the topic of a sink and for the
	// difference after a replacement; absent if there is no such session, or neither such a sink nor "emit": "changes".
	OldestSession *int64 `json:"oldest_session,omitempty"`
	// Now is absent if the query does not use now().
	Now *NowProgress `json:"now,omitempty"`
	// LogTime is absent unless another query reads the results, and their watermark follows the log time.
	LogTime LogTimeProgress `json:"log_time,omitzero"`
	// Steps has the progress of the plan's steps at MeasuredMs, by their names in the plan.
	Steps      map[string]StepProgress `json:"steps,omitempty"`
	MeasuredMs int64                   `json:"measured_ms,omitempty"`
	// Warnings describe records that could not be read with the schemas of the query.
	Warnings spec.Warnings `json:"warnings,omitempty"`
	// Pending are those of Warnings that the next checkpoint drops. It is only read.
	Pending spec.Warnings `json:"pending_warnings,omitempty"`
	// Ends are the ends of the logs after a rebuild has replaced this run, which is then Completed.
	Ends map[output.Log]log.Offset `json:"ends,omitempty"`
	// Seeding means that the run has yet to copy the rows of some tables from the state of its predecessor.
	Seeding bool `json:"seeding,omitempty"`
	// TookOver has the ends of the logs when this run took over from its predecessor. The rows before them repeat the
	// work of the predecessor. It is absent unless the version has a handover, and until that is complete.
	TookOver map[output.Log]log.Offset `json:"took_over,omitempty"`
	// OpenAtTakeover is the start of the oldest window that was open then; absent if no window had closed.
	OpenAtTakeover *int64 `json:"open_at_takeover,omitempty"`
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

// Key returns the key of the checkpoint's document.
func Key(id string) string { return "checkpoint/" + id }

// Load reads the checkpoint of a query. version is the version of its document, 0 if
// there is none yet.
func Load(docs bus.DocReader, shard uint64, id string) (c Checkpoint, version uint64, err error) {
	return bus.LoadDoc[Checkpoint](docs, shard, Key(id))
}

// HasPartition reports whether a condition is true of any source partition.
func (c *Checkpoint) HasPartition(is func(PartitionProgress) bool) bool {
	return slices.ContainsFunc(c.Sources, func(s SourceProgress) bool { return slices.ContainsFunc(s.Partitions, is) })
}
